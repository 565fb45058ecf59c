package transform

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// integerDigits is the number of digits that holds every value of an integer type.
var integerDigits = map[columnar.Kind]int{
	columnar.Int8: 3, columnar.Int16: 5, columnar.Int32: 10, columnar.Int64: 19,
	columnar.Uint8: 3, columnar.Uint16: 5, columnar.Uint32: 10, columnar.Uint64: 20,
}

func isFloat(t columnar.Type) bool { return t.Kind == columnar.Float32 || t.Kind == columnar.Float64 }

func isExact(t columnar.Type) bool { return t.Kind == columnar.Decimal || integerDigits[t.Kind] > 0 }

func isInteger(t columnar.Type) bool { return integerDigits[t.Kind] > 0 }

func isNumber(t columnar.Type) bool { return isExact(t) || isFloat(t) }

func isText(t columnar.Type) bool { return t.Kind == columnar.String || t.Kind == columnar.JSON }

// dateTypes lists the types that have a date. Two of them are compared as the later one, in UTC.
var dateTypes = []columnar.Type{{Kind: columnar.Date}, {Kind: columnar.Timestamp}, {Kind: columnar.TimestampTZ},
	{Kind: columnar.TimestampNS}, {Kind: columnar.TimestampTZNS}}

// HasDate reports whether t is a date or timestamp.
func HasDate(t columnar.Type) bool { return dateRank(t) >= 0 }

func dateRank(t columnar.Type) int {
	for i, d := range dateTypes {
		if d.Equal(t) {
			return i
		}
	}
	return -1
}

// commonType returns the type in which two types are compared. Its Kind is 0 if there is none.
func commonType(a, b columnar.Type) columnar.Type {
	switch {
	case a.Kind.Nested() || b.Kind.Nested():
	case a.Equal(b):
		return a
	case isExact(a) && isExact(b):
		whole := max(integerDigits[a.Kind], integerDigits[b.Kind], a.Precision-a.Scale, b.Precision-b.Scale)
		scale := max(a.Scale, b.Scale)
		return columnar.Type{Kind: columnar.Decimal, Precision: min(whole+scale, columnar.MaxPrecision), Scale: scale}
	case isNumber(a) && isNumber(b) && (a.Kind == columnar.Float64 || b.Kind == columnar.Float64):
		return columnar.Type{Kind: columnar.Float64}
	case isNumber(a) && isNumber(b):
		return columnar.Type{Kind: columnar.Float32}
	case HasDate(a) && HasDate(b):
		return dateTypes[max(dateRank(a), dateRank(b))]
	case a.Kind.Micros() == columnar.Time && b.Kind.Micros() == columnar.Time:
		return columnar.Type{Kind: columnar.TimeNS}
	case isText(a) && isText(b):
		return stringType
	}
	return columnar.Type{}
}

// retype parses a string literal as t or, failing that, as a related type, so that '2026-01-01' can
// stand for a timestamp. It returns other values unchanged.
func (c *compiler) retype(e *sqlparse.Expr, v value, t columnar.Type) value {
	if !v.untyped || !v.isKnownConstant() {
		return v
	}

	candidates := []columnar.Type{t}
	if HasDate(t) {
		candidates = append(candidates, dateTypes...)
	} else if isExact(t) {
		candidates = append(candidates, numberType(v.text()))
	}

	for i, candidate := range candidates {
		if typed := new(compiler).parse(e, v, candidate); !typed.invalid() {
			if i > 0 {
				c.differs(e, "DuckDB cuts or rounds %.80s to %s", sqlparse.QuoteString(v.text()), sqlparse.TypeName(t))
			}
			return typed
		}
	}
	return v
}

// adapt gives an untyped value, or a constant that fits, the type of the other operand. That saves
// casting a column.
func (c *compiler) adapt(e *sqlparse.Expr, v, other value) value {
	t := other.Type
	if other.untyped || other.invalid() || isText(t) && isText(v.Type) {
		return v
	}

	v = c.retype(e, v, t)
	if v.untyped {
		if v.constant == nil && isExact(t) { // the column may hold numbers that t does not
			t = columnar.Type{Kind: columnar.Decimal, Precision: columnar.MaxPrecision, Scale: columnar.Narrow}
		}
		return c.parse(e, v, t)
	}

	mayFit := isExact(v.Type) && isNumber(t) || HasDate(v.Type) && HasDate(t)
	if v.constant != nil && mayFit {
		if fitted := tryConvert(v, t); !fitted.invalid() {
			return fitted
		}
	}
	return v
}

// widenRange drops v's nanoseconds if other is a constant that adapt could not convert, such as
// 9999-12-31. It lies outside their range, so they cannot affect the comparison.
func (c *compiler) widenRange(e *sqlparse.Expr, v, other value) value {
	if !v.Type.Kind.IsNanos() || other.constant == nil || !HasDate(other.Type) || other.Type.Kind.IsNanos() {
		return v
	}
	return c.cast(e, v, columnar.Column{Type: columnar.Type{Kind: v.Type.Kind.Micros()}, Cast: columnar.CastLossy}, false)
}

// unify converts the operands of a comparison to one type.
func (c *compiler) unify(e *sqlparse.Expr, a, b value) (_, _ value, ok bool) {
	b = c.adapt(e, b, a)
	a = c.adapt(e, a, b)
	if a.invalid() || b.invalid() {
		return a, b, false
	}

	a, b = c.widenRange(e, a, b), c.widenRange(e, b, a)
	t := commonType(a.Type, b.Type)
	if t.Kind == 0 {
		c.fail(e, "cannot compare %s with %s; add a CAST or declare the column's type, or quote the value to compare text", sqlparse.TypeName(a.Type), sqlparse.TypeName(b.Type))
		return a, b, false
	}

	a, b = c.convert(e, a, t), c.convert(e, b, t)
	return a, b, !a.invalid() && !b.invalid()
}
