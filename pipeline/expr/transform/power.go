package transform

import (
	"math"
)

// power returns the float nearest to x to the y. math.Pow rounds after each multiplication, so its last
// digits differ from those of the C library that DuckDB calls.
func power(x, y float64) float64 {
	estimate := math.Pow(x, y)
	ordinary := func(x float64) bool { return 1e-290 < math.Abs(x) && math.Abs(x) < 1e305 }
	if !ordinary(estimate) || !ordinary(x) || math.Abs(x) == 1 {
		return estimate
	}

	// Raise to the whole part of the exponent by repeated squaring.
	base, result := doubleDouble{hi: math.Abs(x)}, doubleDouble{hi: 1}
	whole, fraction := math.Modf(math.Abs(y))
	for n, square := uint64(whole), base; n > 0; n /= 2 {
		if n%2 == 1 {
			result = result.times(square)
		}
		square = square.times(square)
	}

	// Each binary digit of the exponent's fraction stands for one more square root.
	for fraction > 0 {
		base = base.sqrt()
		fraction *= 2
		if fraction >= 1 {
			result = result.times(base)
			fraction--
		}
	}

	if y < 0 {
		return math.Copysign(result.inverse(), estimate)
	}
	return math.Copysign(result.hi, estimate)
}

// logarithm returns the float nearest to the natural logarithm. Like math.Pow, math.Log is often one off.
func logarithm(x float64) float64 {
	if !(x > 0) || math.IsInf(x, 0) {
		return math.Log(x)
	}

	m, exponent := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m *= 2
		exponent--
	}

	// ln m = 2 (s + s³/3 + s⁵/5 + ...), where s = (m - 1) / (m + 1).
	s := doubleDouble{hi: m - 1}.times(exactSum(1, m).reciprocal())
	square, series := s.times(s), doubleDouble{}
	for n := 29.0; n > 9; n -= 2 { // these terms are too small for their rounding errors to matter
		series.hi = float64(series.hi*square.hi) + 2/n
	}
	for _, coefficient := range logSeries {
		series = series.times(square).plus(coefficient)
	}

	ln2 := doubleDouble{math.Ln2, 2.3190468138462996e-17}
	return ln2.times(doubleDouble{hi: float64(exponent)}).plus(series.times(s)).hi
}

// logSeries has 2/9, 2/7 and so on, down to 2/1.
var logSeries = func() (coefficients []doubleDouble) {
	for n := 9.0; n > 0; n -= 2 {
		coefficients = append(coefficients, doubleDouble{hi: n / 2}.reciprocal())
	}
	return coefficients
}()

// doubleDouble is the exact sum of a float and its rounding error. The conversions to float64 below keep
// the compiler from fusing operations.
type doubleDouble struct{ hi, lo float64 }

func exactSum(large, small float64) doubleDouble {
	sum := large + small
	return doubleDouble{sum, small - (sum - large)}
}

func (a doubleDouble) times(b doubleDouble) doubleDouble {
	product := float64(a.hi * b.hi)
	return exactSum(product, math.FMA(a.hi, b.hi, -product)+float64(a.hi*b.lo)+float64(a.lo*b.hi))
}

func (a doubleDouble) sqrt() doubleDouble {
	root := math.Sqrt(a.hi)
	return exactSum(root, (math.FMA(-root, root, a.hi)+a.lo)/(2*root))
}

func (a doubleDouble) plus(b doubleDouble) doubleDouble {
	if math.Abs(a.hi) < math.Abs(b.hi) {
		a, b = b, a
	}
	sum := exactSum(a.hi, b.hi)
	return exactSum(sum.hi, sum.lo+a.lo+b.lo)
}

func (a doubleDouble) inverse() float64 {
	q := 1 / a.hi
	return math.FMA(q, a.residue(q), q)
}

// reciprocal is inverse with its rounding error.
func (a doubleDouble) reciprocal() doubleDouble {
	q := 1 / a.hi
	return exactSum(q, float64(q*a.residue(q)))
}

// residue returns 1 - q times a.
func (a doubleDouble) residue(q float64) float64 { return math.FMA(-q, a.hi, 1) - float64(q*a.lo) }
