package format

import "github.com/clinkctl/clinkctl/columnar"

// A value can fit a type that was inferred from a sample, and yet have led to another type had it been
// in the sample: 1.0 among integers, or a decimal that leaves too little room. The functions here find
// such values, for a columnar.Schema that is Strict.

// CanConfirm reports whether Confirms can judge the values of a type that is not nested.
func CanConfirm(t columnar.Type) bool {
	mayBecomeFloat := t.Kind == columnar.Decimal && t.Scale > rateScale
	return !mayBecomeFloat && !t.Kind.IsNanos()
}

// Confirms reports whether inference would still choose t, as Room has made it, after seeing one more
// JSON number or string that t can hold. It may be false although the type would stay.
func Confirms(t columnar.Type, text []byte) bool {
	if t.Kind.Temporal() {
		return guess(text).Type().Kind == t.Kind
	}

	var g Guess
	g.AddNumber(text)
	switch t.Kind {
	case columnar.Int64:
		return g.shapes == shapeInt64
	case columnar.Decimal:
		isDecimal := g.shapes != shapeText && !g.isFloat()
		return isDecimal && g.scale <= t.Scale && g.whole+t.Scale <= ConfirmedDigits(t)
	case columnar.Float64:
		return g.shapes != shapeText && g.traits&(padded|inexact) == 0
	}
	return true
}

// ConfirmedDigits returns the most digits that the unscaled values which confirm a decimal type have.
func ConfirmedDigits(t columnar.Type) int {
	if t.Precision <= columnar.Narrow {
		return t.Precision - room
	}
	return t.Precision
}
