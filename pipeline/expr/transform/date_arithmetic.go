package transform

import (
	"math"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// dateArithmetic compiles + and - for a date and a number of days, the days between two dates, and a date plus a time.
func (c *compiler) dateArithmetic(e *sqlparse.Expr, a, b value) value {
	if e.Op == "+" && !HasDate(a.Type) {
		a, b = b, a
	}

	if e.Op == "-" && a.untyped {
		a = c.parse(e, a, dateType)
	}
	if b.untyped && e.Op == "+" {
		b = c.parse(e, b, bigintType)
	} else if b.untyped {
		b = c.parse(e, b, dateType)
	}

	switch {
	case anyInvalid(a, b):
		return value{}
	case e.Op == "-" && a.Type.Kind == columnar.Date && b.Type.Kind == columnar.Date:
		return c.strict(e, bigintType, []value{a, b}, exactKernel(bigintType, subtract, false))
	case e.Op == "+" && a.Type.Kind == columnar.Date && b.Type.Kind == columnar.Time:
		return c.strict(e, microsType, []value{c.micros(e, a), b}, rowwise(func(r *row) { r.putTimestamp(r.integer(0) + r.integer(1)) }))
	case (e.Op == "+" || e.Op == "-") && a.Type.Kind == columnar.Date && isInteger(b.Type):
		return c.strict(e, dateType, []value{a, b}, exactKernel(columnar.Type{Kind: columnar.Int32}, exactOperations[e.Op], false))
	}
	return c.fail(e, "%.80s is not defined for %.80s and %.80s; add or subtract an INTERVAL, or use date_diff('second', from, to)",
		e, sqlparse.TypeName(a.Type), sqlparse.TypeName(b.Type))
}

func dateAdd(c *compiler, e *sqlparse.Expr, _ []value) value {
	return c.binary(&sqlparse.Expr{Pos: e.Pos, Op: "+", Args: e.Args})
}

// addInterval compiles e, which adds an interval to a date or timestamp, or subtracts it.
func (c *compiler) addInterval(e, when, interval *sqlparse.Expr) value {
	v := c.moment(e, when, c.value(when))
	if !v.Type.Kind.IsNanos() || !HasDate(v.Type) {
		v = c.timestamp(e, when, v)
	}

	times, u := c.interval(interval)
	if e.Op == "-" {
		u = unit{-u.months, -u.micros}
	}
	if u.months != 0 && u.micros != 0 && v.Type.Kind.Micros() == columnar.TimestampTZ {
		c.differs(interval, "DuckDB adds the parts of this INTERVAL to a TIMESTAMPTZ in another order")
	}

	perMicro := int64(1)
	if v.Type.Kind.IsNanos() {
		perMicro = 1000
	}
	return c.strict(e, v.Type, []value{v, times}, rowwise(func(r *row) {
		x := r.integer(0)
		shift, ok := u.shift(floorDiv(x, perMicro), columnar.Int128Of(r.integer(1)))
		shift, fits := multiply(shift, columnar.Int128Of(perMicro))
		sum, _ := add(shift, columnar.Int128Of(x))
		if ok && fits && sum == columnar.Int128Of(int64(sum.Lo)) {
			r.putInteger(int64(sum.Lo))
		} else {
			r.overflow()
		}
	}))
}

// maxMonths exceeds the range of timestamps, and keeps the days within 32 bits.
const maxMonths = 12 * 1_000_000

// shift returns by how many microseconds n times u moves a timestamp. The months are added first, and
// lead to the last day of a month that is too short.
func (u unit) shift(micros int64, n int128) (int128, bool) {
	shift, _ := multiply(n, columnar.Int128Of(u.micros))
	if u.months == 0 {
		return shift, true
	}

	more, _ := multiply(n, columnar.Int128Of(u.months))
	if magnitude(more).Compare(columnar.Int128Of(maxMonths)) > 0 {
		return shift, false
	}

	months, day := monthsOf(micros)
	months += int64(more.Lo)
	days := min(firstDayOf(months)+int64(day), firstDayOf(months+1)) - 1 - floorDiv(micros, microsPerDay)
	byDays, _ := multiply(columnar.Int128Of(days), columnar.Int128Of(microsPerDay))
	return add(shift, byDays)
}

// interval returns an interval as a number of times a unit.
func (c *compiler) interval(e *sqlparse.Expr) (times value, u unit) {
	amount := c.operand(e.Args[0])
	if e.Text != "" {
		name, ok := byName(c, e, e.Text, units)
		if !ok {
			return value{}, u
		}
		return c.integer(e, e.Args[0], amount), units[name]
	}

	once := c.convert(e, literal("1"), bigintType)
	if amount.unbound || amount.invalid() {
		return c.convert(e, amount, bigintType), u
	}

	// Otherwise the amount is a text of numbers and units, such as '1 hour 30 minutes'.
	var words []string
	if e.Args[0].Op == sqlparse.String {
		words = strings.Fields(amount.text())
	}

	valid := len(words) > 0 && len(words)%2 == 0
	for ; valid && len(words) > 0; words = words[2:] {
		n, err := strconv.ParseInt(words[0], 10, 32)
		name, ok := byName(c, e, words[1], units)
		if !ok {
			return value{}, u
		}

		fits := math.Abs(float64(n)*float64(units[name].micros)+float64(u.micros)) < 1<<62
		valid = err == nil && fits
		u = unit{u.months + n*units[name].months, u.micros + n*units[name].micros}
	}
	if valid {
		return once, u
	}
	return c.fail(e, "an INTERVAL needs whole numbers and units, as in INTERVAL 1 DAY or INTERVAL '1 hour 30 minutes'"), u
}
