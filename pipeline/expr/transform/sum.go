package transform

import (
	"math"
	"math/big"

	"github.com/clinkctl/clinkctl/columnar"
)

// sumUnscaled adds integers, or the unscaled values of decimals.
func sumUnscaled(values []int128) *big.Int {
	total := new(big.Int)
	var running int128
	for _, x := range values {
		next, fits := add(running, x)
		if !fits {
			total.Add(total, toBig(running))
			next = x
		}
		running = next
	}
	return total.Add(total, toBig(running))
}

// The layout of an IEEE 754 binary64.
const (
	fractionBits = 52
	maxExponent  = 1<<11 - 1 // that of the infinities and NaN
	floatScale   = 1074      // the smallest float is 2^-floatScale
)

// The bits of Partial.Infinities.
const (
	positiveInfinity = 1 << iota
	negativeInfinity
)

// floatSum adds floats without rounding, so that their order cannot change a check's result. It keeps
// an integer sum of the significands for each exponent.
type floatSum struct {
	byExponent []int128
	infinities int
}

// of returns the fields Sum and Infinities of a Partial that has the values of v.
func (s *floatSum) of(v *columnar.Vector) (sum *big.Int, infinities int) {
	s.byExponent = resize(s.byExponent, maxExponent)
	clear(s.byExponent)
	s.infinities = 0
	for _, x := range v.F32 {
		s.add(float64(x))
	}
	for _, x := range v.F64 {
		s.add(x)
	}

	sum = new(big.Int)
	for exponent, significands := range s.byExponent {
		if significands != (int128{}) {
			term := toBig(significands)
			sum.Add(sum, term.Lsh(term, uint(max(exponent-1, 0))))
		}
	}
	return sum, s.infinities
}

func (s *floatSum) add(x float64) {
	bits := math.Float64bits(x)
	exponent := int(bits >> fractionBits & maxExponent)
	if exponent == maxExponent {
		if !math.IsInf(x, -1) {
			s.infinities |= positiveInfinity
		}
		if !math.IsInf(x, 1) {
			s.infinities |= negativeInfinity
		}
		return
	}

	significand := int64(bits & (1<<fractionBits - 1))
	if exponent > 0 { // only a subnormal number lacks the leading 1
		significand |= 1 << fractionBits
	}
	if math.Signbit(x) {
		significand = -significand
	}
	s.byExponent[exponent], _ = add(s.byExponent[exponent], columnar.Int128Of(significand)) // a batch is too small to overflow
}

// quotient returns the float that is nearest to the sum of values of type t, divided by n.
func (p Partial) quotient(t columnar.Type, n int64) float64 {
	switch p.Infinities {
	case positiveInfinity:
		return math.Inf(1)
	case negativeInfinity:
		return math.Inf(-1)
	case positiveInfinity | negativeInfinity:
		return math.NaN()
	}

	divisor := big.NewInt(n)
	if isFloat(t) {
		divisor.Lsh(divisor, floatScale)
	} else {
		divisor.Mul(divisor, toBig(powersOfTen()[t.Scale]))
	}
	x, _ := new(big.Rat).SetFrac(p.Sum, divisor).Float64()
	return x
}
