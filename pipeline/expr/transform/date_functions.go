package transform

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-strftime"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

const (
	microsPerSecond = 1_000_000
	microsPerDay    = 86_400 * microsPerSecond
)

// unit is a length of time: months, or else microseconds.
type unit struct{ months, micros int64 }

var units = map[string]unit{
	"year": {months: 12}, "quarter": {months: 3}, "month": {months: 1}, "week": {micros: 7 * microsPerDay}, "day": {micros: microsPerDay},
	"hour": {micros: 3600 * microsPerSecond}, "minute": {micros: 60 * microsPerSecond}, "second": {micros: microsPerSecond},
	"millisecond": {micros: 1000}, "microsecond": {micros: 1},
}

// parts has the parts of a timestamp that are integers.
var parts = map[string]func(time.Time) int{
	"year": time.Time.Year, "day": time.Time.Day, "doy": time.Time.YearDay, "dayofyear": time.Time.YearDay,
	"hour": time.Time.Hour, "minute": time.Time.Minute, "second": time.Time.Second,
	"quarter":   func(t time.Time) int { return (int(t.Month()) + 2) / 3 },
	"month":     func(t time.Time) int { return int(t.Month()) },
	"dow":       func(t time.Time) int { return int(t.Weekday()) },
	"dayofweek": func(t time.Time) int { return int(t.Weekday()) },
	"isodow":    func(t time.Time) int { return int(t.Weekday()+6)%7 + 1 },
	"isoyear":   func(t time.Time) int { year, _ := t.ISOWeek(); return year },
	"week":      func(t time.Time) int { _, week := t.ISOWeek(); return week },
	"epoch":     nil,
}

// byName looks up a unit or part, which may be in the plural, and returns its name in the table.
func byName[V any](c *compiler, e *sqlparse.Expr, name string, table map[string]V) (string, bool) {
	known := strings.TrimSuffix(strings.ToLower(name), "s")
	_, ok := table[known]
	if !ok {
		c.fail(e, "unknown unit %.40q; use one of %s", name, strings.Join(slices.Sorted(maps.Keys(table)), ", "))
	}
	return known, ok
}

// unitArgument returns the unit that is a call's first argument.
func (c *compiler) unitArgument(e *sqlparse.Expr, args []value) (unit, bool) {
	if !c.isFixed(e.Args[0], args[0]) {
		return unit{}, false
	}
	name, ok := byName(c, e.Args[0], args[0].text(), units)
	return units[name], ok
}

// moment checks that the argument arg of e is a date, a timestamp or a time.
func (c *compiler) moment(e, arg *sqlparse.Expr, v value) value {
	switch {
	case v.untyped:
		return c.parse(e, v, microsType)
	case v.invalid() || v.Type.Kind.Temporal():
		return v
	}
	return c.wrongType(e, arg, v, "a date or timestamp")
}

// micros converts a date, timestamp or time to microseconds.
func (c *compiler) micros(e *sqlparse.Expr, v value) value {
	t := columnar.Type{Kind: v.Type.Kind.Micros()}
	if t.Kind == columnar.Date {
		t = microsType
	}
	return c.cast(e, v, columnar.Column{Type: t, Cast: columnar.CastLossy}, false)
}

// timestamp is micros for an argument that cannot be a time.
func (c *compiler) timestamp(e, arg *sqlparse.Expr, v value) value {
	if !v.invalid() && !HasDate(v.Type) {
		return c.wrongType(e, arg, v, "a date or timestamp")
	}
	return c.micros(e, v)
}

func (r *row) time(arg int) time.Time { return time.UnixMicro(r.integer(arg)).UTC() }

func floorMod(a, b int64) int64 { return (a%b + b) % b }

func floorDiv(a, b int64) int64 { return a/b + (a%b)>>63 }

func toDate(c *compiler, e *sqlparse.Expr, args []value) value {
	v := args[0]
	if !HasDate(v.Type) && v.Type.Kind != columnar.String {
		return c.wrongType(e, e.Args[0], v, "a timestamp or text")
	}
	return c.cast(e, c.respell(e, v, dateType, true), columnar.Column{Type: dateType, Cast: columnar.CastLossy}, false)
}

// part returns the function for a part of its last argument.
func part(name string) implementation {
	return func(c *compiler, e *sqlparse.Expr, args []value) value {
		last := len(args) - 1
		of := parts[name] // nil for epoch
		v := c.micros(e, args[last])
		acceptsTime := name == "hour" || name == "minute" || name == "second" || of == nil
		if !acceptsTime {
			v = c.timestamp(e, e.Args[last], v)
		}

		if of == nil {
			return c.strict(e, doubleType, []value{v}, rowwise(func(r *row) { r.putFloat(float64(r.integer(0)) / microsPerSecond) }))
		}
		return c.strict(e, bigintType, []value{v}, rowwise(func(r *row) { r.putInteger(int64(of(r.time(0)))) }))
	}
}

func datePart(c *compiler, e *sqlparse.Expr, args []value) value {
	if c.isFixed(e.Args[0], args[0]) {
		if name, ok := byName(c, e.Args[0], args[0].text(), parts); ok {
			return part(name)(c, e, args)
		}
	}
	return value{}
}

// monthsOf returns the months since the year 0, and the day of the month.
func monthsOf(micros int64) (months int64, day int) {
	year, month, day := columnar.CivilOf(int32(floorDiv(micros, microsPerDay)))
	return int64(year)*12 + int64(month) - 1, day
}

// firstDayOf is the inverse of monthsOf, in days since 1970.
func firstDayOf(months int64) int64 {
	return int64(columnar.DaysOf(int(floorDiv(months, 12)), int(floorMod(months, 12))+1, 1))
}

func dateTrunc(c *compiler, e *sqlparse.Expr, args []value) value {
	u, ok := c.unitArgument(e, args)
	v := c.timestamp(e, e.Args[1], args[1])
	if !ok {
		return value{}
	}

	// The first Monday after the epoch is 1970-01-05. Shorter units divide a day, so it aligns them
	// too.
	const monday = 4 * microsPerDay
	return c.strict(e, v.Type, []value{v}, rowwise(func(r *row) {
		x := r.integer(0)
		if u.months == 0 {
			r.putInteger(x - floorMod(x-monday, u.micros))
		} else {
			months, _ := monthsOf(x)
			r.putInteger(firstDayOf(months-floorMod(months, u.months)) * microsPerDay)
		}
	}))
}

func timeBucket(c *compiler, e *sqlparse.Expr, args []value) value {
	if e.Args[0].Op != sqlparse.Interval {
		return c.fail(e.Args[0], "time_bucket needs an INTERVAL, as in time_bucket(INTERVAL 15 MINUTES, created_at)")
	}
	times, u := c.interval(e.Args[0])
	n, ok := c.constantInteger(e.Args[0], times)
	if !ok {
		return value{}
	}

	length := float64(n) * float64(u.months*31*microsPerDay+u.micros)
	isMixed := u.months != 0 && u.micros != 0
	if length <= 0 || length > columnar.MaxTimestamp || isMixed {
		return c.fail(e.Args[0], "the width of a bucket must be positive, and either months or a shorter unit")
	}

	// Months count from 2000-01-01, and shorter units from 2000-01-03, which is a Monday.
	const originMonths, originMicros = 2000 * 12, 10959 * microsPerDay
	v := c.timestamp(e, e.Args[1], args[1])
	start := c.strict(e, v.Type, []value{v}, rowwise(func(r *row) {
		x := r.integer(0)
		if u.months == 0 {
			r.putTimestamp(x - floorMod(x-originMicros, n*u.micros))
		} else {
			months, _ := monthsOf(x)
			r.putTimestamp(firstDayOf(months-floorMod(months-originMonths, n*u.months)) * microsPerDay)
		}
	}))

	if args[1].Type.Kind == columnar.Date {
		return toDate(c, e, []value{start})
	}
	return start
}

func monthName(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.strict(e, stringType, []value{c.timestamp(e, e.Args[0], args[0])}, rowwise(func(r *row) {
		r.putText(append(r.Data, r.time(0).Month().String()...))
	}))
}

func dateDiff(c *compiler, e *sqlparse.Expr, args []value) value {
	u, ok := c.unitArgument(e, args)
	ends := []value{c.timestamp(e, e.Args[1], args[1]), c.timestamp(e, e.Args[2], args[2])}
	if !ok {
		return value{}
	}
	return c.strict(e, bigintType, ends, rowwise(func(r *row) {
		from, to := r.integer(0), r.integer(1)
		switch {
		case u == units["week"]:
			r.putInteger((floorDiv(to, microsPerDay) - floorDiv(from, microsPerDay)) / 7)
		case u.months == 0:
			r.putInteger(floorDiv(to, u.micros) - floorDiv(from, u.micros))
		default:
			first, _ := monthsOf(from)
			last, _ := monthsOf(to)
			r.putInteger(floorDiv(last, u.months) - floorDiv(first, u.months))
		}
	}))
}

var knownSpecifier = regexp.MustCompile(`%([YymdjGVHIMSfpaAbB%]|-[mdH])`)

func formatMoment(c *compiler, e *sqlparse.Expr, args []value) value {
	if !c.isFixed(e.Args[1], args[1]) {
		return value{}
	}

	layout := args[1].text()
	if _, rest, unknown := strings.Cut(knownSpecifier.ReplaceAllString(layout, ""), "%"); unknown {
		return c.fail(e.Args[1], "unsupported specifier %%%.1s; use %%Y %%y %%m %%d %%j %%G %%V %%H %%I %%M %%S %%f %%p %%a %%A %%b or %%B", rest)
	}

	return c.strict(e, stringType, []value{c.timestamp(e, e.Args[0], args[0])}, rowwise(func(r *row) {
		r.putText(strftime.AppendFormat(r.Data, layout, r.time(0)))
	}))
}
