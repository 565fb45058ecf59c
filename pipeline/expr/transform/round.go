package transform

import (
	"bytes"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// roundHalfAway prepares v for a cast to t. SQL rounds ties away from zero, except from a float to
// an integer, but columnar.Caster rounds them to even. So the values pass through text, in which
// the final 5 of a tie becomes a 6.
func (c *compiler) roundHalfAway(e *sqlparse.Expr, v value, t columnar.Type) value {
	rounds := v.Type.Scale > t.Scale || v.Type.Kind == columnar.String || isFloat(v.Type) && t.Kind == columnar.Decimal
	if !rounds || !isExact(t) || v.isNull() {
		return v
	}

	v = c.convert(e, v, stringType)
	var out columnar.Vector
	eval := v.eval
	v.eval = func(f *frame) *columnar.Vector {
		in := eval(f)
		out.Valid = in.Valid
		out.Nulls = in.Nulls
		out.Str = append(out.Str[:0], in.Str...)
		for i, span := range in.Str {
			if at := tieDigit(f.Bytes(span), t.Scale); at >= 0 {
				out.Str[i].Off = uint32(len(f.Data))
				f.Data = append(f.Data, f.Bytes(span)...)
				f.Bytes(out.Str[i])[at] = '6'
			}
		}
		return &out
	}
	return v
}

// tieDigit returns the index of the 5 that puts a number halfway between two of a scale, or -1.
func tieDigit(number []byte, scale int) int {
	if e := bytes.IndexAny(number, "eE"); e >= 0 {
		exponent, _ := strconv.ParseInt(string(number[e+1:]), 10, 16) // the cast reports a bad one
		number = number[:e]
		scale += int(exponent)
	}

	whole, _, _ := bytes.Cut(number, []byte("."))
	at := len(whole) + scale
	if scale >= 0 {
		at++ // the point
	}

	if at < 0 || at >= len(number) {
		return -1
	}
	endsInFive := string(bytes.TrimRight(number[at:], "0.")) == "5"
	if !endsInFive || len(bytes.TrimLeft(number, "+-.0123456789")) > 0 {
		return -1
	}
	return at
}
