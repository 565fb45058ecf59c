package transform

import (
	"bytes"
	"cmp"
	"math/big"
	"regexp"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Trait is what the type of a column does not say about its values.
type Trait = string

// The traits. They are stored in journals.
const (
	Numeral      Trait = "numeral"       // text of a database's numbers, which no decimal type holds
	Padded       Trait = "padded"        // text whose trailing spaces mean nothing
	SampledScale Trait = "sampled_scale" // a decimal whose scale depends on the other rows of its text source
	// DeclaredPadded is Padded, except that functions in a select list see the spaces, as they did in
	// earlier releases. Their results may be keys.
	DeclaredPadded Trait = "declared_padded"
	Fallback       Trait = "fallback" // text by inference, which may hold numbers or times
)

// DynamicType is the native type of a database column whose values decide its type.
const DynamicType = "any"

// MayBeFallback reports whether a column that inference found in text can have the trait Fallback.
func MayBeFallback(c columnar.Column) bool { return c.Sample == nil || !c.Sample.Codes }

// SampledScalars reports whether a column's sample has numbers or times.
func SampledScalars(c columnar.Column) bool {
	return c.Sample != nil && (c.Sample.Numbers != nil || c.Sample.Others > 0 || c.Sample.Date != "")
}

var nativeTraits = regexp.MustCompile(`^(?:(numeric|decimal)|character\(|bpchar)`)

// TraitOf returns the trait of a string column that has the given type in its database, or "".
func TraitOf(native columnar.Native) Trait {
	switch m := nativeTraits.FindStringSubmatch(native.Type); {
	case native.Type == DynamicType:
		return Fallback
	case m == nil:
		return ""
	case m[1] != "":
		return Numeral
	}
	return Padded
}

// textOrder returns how texts compare if their bytes do not decide, or nil. ordered is false for a test of equality.
func textOrder(ordered bool, values ...value) func(x, y cell) int {
	has := func(t Trait) bool { return slices.ContainsFunc(values, func(v value) bool { return v.trait == t }) }
	switch {
	case has(Numeral), ordered && typeUnknown(values):
		return compareNumerals
	case has(Padded), has(DeclaredPadded):
		return func(x, y cell) int {
			return bytes.Compare(bytes.TrimRight(x.bytes(), " "), bytes.TrimRight(y.bytes(), " "))
		}
	}
	return nil
}

// orderOf is textOrder, or else the ordering of the values' common type.
func orderOf(t columnar.Type, ordered bool, values ...value) func(x, y cell) int {
	if order := textOrder(ordered, values...); order != nil && t.Kind == columnar.String {
		return order
	}
	return ordering(t)
}

// typeUnknown reports whether some values are columns, and none of them has a type to give the others.
func typeUnknown(values []value) bool {
	return !slices.ContainsFunc(values, func(v value) bool { return !v.untyped }) &&
		slices.ContainsFunc(values, func(v value) bool { return v.constant == nil })
}

// compareNumerals compares two numbers of any size exactly, and other texts by their bytes.
func compareNumerals(x, y cell) int { return compareNumberTexts(string(x.bytes()), string(y.bytes())) }

func compareNumberTexts(s, t string) int {
	a, errA := strconv.ParseFloat(s, 64)
	b, errB := strconv.ParseFloat(t, 64)
	if order := cmp.Compare(-b, -a); errA == nil && errB == nil && (order != 0 || s == t) {
		return order
	}

	// Different numbers can round to the same float, so compare their exact values.
	if exactA, ok := new(big.Rat).SetString(s); ok && errA == nil && errB == nil {
		if exactB, ok := new(big.Rat).SetString(t); ok {
			return exactA.Cmp(exactB)
		}
	}
	return cmp.Compare(s, t)
}

// asNumeral converts an exact number to text if other is a Numeral, so that comparing them cannot overflow.
func (c *compiler) asNumeral(e *sqlparse.Expr, v, other value) value {
	if other.trait != Numeral || !isExact(v.Type) {
		return v
	}
	v = c.convert(e, v, stringType)
	v.untyped = true
	return v
}

// unpadded removes the spaces that a Padded value has, as its database does for a function.
func (c *compiler) unpadded(e *sqlparse.Expr, v value) value {
	if v.trait != Padded && (v.trait != DeclaredPadded || !c.inFilter) {
		return v
	}
	v = c.strict(e, v.Type, []value{v}, rowwise(func(r *row) { r.putPart(bytes.TrimRight(r.text(0), " ")) }))
	v.expr = e
	return v
}

// sampledScale returns a column with the trait SampledScale that decides the scale of e, or "".
func (c *compiler) sampledScale(e *sqlparse.Expr) string {
	switch {
	case e.Op == sqlparse.Column && c.Traits[e.Text] == SampledScale:
		return e.Text
	case e.IsCast(), e.Op == sqlparse.Call && Rounds(e.Text):
		return ""
	}
	for _, arg := range e.Args {
		if name := c.sampledScale(arg); name != "" {
			return name
		}
	}
	return ""
}

// stableText is toText without the trailing zeros that a sampled scale gives arg, so that a row's text does
// not depend on the other rows.
func (c *compiler) stableText(e, arg *sqlparse.Expr, v value) value {
	if v.Type.Scale == 0 || c.sampledScale(arg) == "" {
		return c.toText(e, v)
	}
	return c.strict(e, stringType, []value{c.convert(e, v, stringType)}, rowwise(func(r *row) {
		r.putPart(bytes.TrimSuffix(bytes.TrimRight(r.text(0), "0"), []byte(".")))
	}))
}
