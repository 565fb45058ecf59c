package transform

import (
	"math"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/timezone"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

var instantType = columnar.Type{Kind: columnar.TimestampTZ}

const outsideYears = "is outside the years 1 to 9999"

func (r *row) putTimestamp(micros int64) {
	if micros < columnar.MinTimestamp || micros > columnar.MaxTimestamp {
		r.fail(outsideYears)
		return
	}
	r.putInteger(micros)
}

// inZone converts an instant to a local time, and a local time to an instant.
func inZone(c *compiler, e *sqlparse.Expr, args []value) value {
	name, v := args[0], args[1]
	switch {
	case v.untyped, v.Type.Kind.IsNanos(), !HasDate(v.Type): // the type decides the direction, so it is not guessed
		return c.wrongType(e, e.Args[1], v, "a DATE, TIMESTAMP or TIMESTAMPTZ")
	case name.isKnownConstant() && timezone.Load(name.text()) == nil:
		return c.fail(e.Args[0], "%.80q %s", name.text(), timezone.Unknown)
	}

	t := instantType
	offset := timezone.LocalOffset
	sign := int64(-1)
	if v.Type.Kind == columnar.TimestampTZ {
		t = microsType
		offset = timezone.Offset
		sign = 1
	}

	var zone *time.Location
	return c.strict(e, t, []value{name, c.micros(e, v)}, rowwise(func(r *row) {
		if zone == nil || zone.String() != string(r.text(0)) {
			zone = timezone.Load(string(r.text(0)))
		}
		if zone == nil {
			r.refuse(r.text(0), timezone.Unknown)
			return
		}

		micros := r.integer(1)
		r.putTimestamp(micros + sign*offset(zone, floorDiv(micros, microsPerSecond))*microsPerSecond)
	}))
}

func toTimestamp(r *row) {
	micros := math.RoundToEven(r.float(0) * microsPerSecond)
	if math.IsNaN(micros) || math.Abs(micros) > columnar.MaxTimestamp {
		r.fail(outsideYears + "; for milliseconds, use epoch_ms")
		return
	}
	r.putTimestamp(int64(micros))
}

// epochMillis converts in either direction.
func epochMillis(c *compiler, e *sqlparse.Expr, args []value) value {
	if !HasDate(args[0].Type) {
		return c.strict(e, microsType, []value{c.integer(e, e.Args[0], args[0])}, rowwise(func(r *row) {
			const limit = math.MaxInt64 / 1000
			r.putTimestamp(max(-limit, min(r.integer(0), limit)) * 1000)
		}))
	}

	if args[0].Type.Kind.IsNanos() {
		return c.wrongType(e, e.Args[0], args[0], "a TIMESTAMP")
	}
	return c.strict(e, bigintType, []value{c.micros(e, args[0])}, rowwise(func(r *row) {
		micros := r.integer(0)
		r.putInteger(micros/1000 + micros%1000/500) // ties away from zero
	}))
}

// civilDays returns a date in days since 1970, if it exists.
func civilDays(year, month, day int64) (int64, bool) {
	if year < 1 || year > 9999 || month < 1 || month > 12 || day < 1 || day > 31 {
		return 0, false
	}
	days := firstDayOf(year*12+month-1) + day - 1
	return days, days < firstDayOf(year*12+month)
}

func makeDate(r *row) {
	if days, ok := civilDays(r.integer(0), r.integer(1), r.integer(2)); ok {
		r.out.I32 = append(r.out.I32, int32(days))
	} else {
		r.fail("is not a date in the years 1 to 9999")
	}
}

func makeTimestamp(r *row) {
	days, ok := civilDays(r.integer(0), r.integer(1), r.integer(2))
	hour, minute, seconds := r.integer(3), r.integer(4), r.float(5)
	isClock := 0 <= hour && hour < 24 && 0 <= minute && minute < 60 && 0 <= seconds && seconds <= 60
	isMidnight := hour == 24 && minute == 0 && seconds == 0
	if !ok || !isClock && !isMidnight {
		r.fail("is not a valid date and time in the years 1 to 9999")
		return
	}

	whole, fraction := math.Modf(seconds)
	r.putTimestamp(days*microsPerDay + (hour*3600+minute*60+int64(whole))*microsPerSecond + int64(math.Round(fraction*microsPerSecond)))
}

func lastDay(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.strict(e, dateType, []value{c.timestamp(e, e.Args[0], args[0])}, rowwise(func(r *row) {
		months, _ := monthsOf(r.integer(0))
		r.out.I32 = append(r.out.I32, int32(firstDayOf(months+1)-1))
	}))
}
