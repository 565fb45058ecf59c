package transform

import (
	"math"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Rounds reports whether a function's result has no more digits than its caller asks for.
func Rounds(function string) bool {
	return slices.Contains([]string{"round", "floor", "ceil", "ceiling", "trunc"}, function)
}

func (c *compiler) mapFloat(e *sqlparse.Expr, v value, operate func(float64) float64) value {
	return c.strict(e, v.Type, []value{v}, rowwise(func(r *row) { r.putFloat(operate(r.float(0))) }))
}

func absolute(c *compiler, e *sqlparse.Expr, args []value) value {
	if isFloat(args[0].Type) {
		return c.mapFloat(e, args[0], math.Abs)
	}
	return c.mapExact(e, args[0].Type, args[0], func(x int128) (int128, bool) { return magnitude(x), true })
}

func remainder(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.arithmetic(e, "%", args[0], args[1])
}

// whole returns a function that rounds to a whole number.
func whole(ofFloat func(float64) float64, away rounding) implementation {
	return func(c *compiler, e *sqlparse.Expr, args []value) value {
		switch v := args[0]; {
		case v.Type.Kind == columnar.Decimal:
			return c.rescale(e, v, decimalType(v.Type.Precision, 0), 0, away)
		case isFloat(v.Type):
			return c.mapFloat(e, v, ofFloat)
		case e.Text == "trunc":
			return c.rescale(e, v, v.Type, 0, away)
		default:
			return c.toFloat(e, v, doubleType)
		}
	}
}

func round(c *compiler, e *sqlparse.Expr, args []value) value {
	v := args[0]
	digits := 0
	if len(args) > 1 {
		n, ok := c.constantInteger(e.Args[1], args[1])
		if !ok {
			return value{}
		}
		digits = int(max(-400, min(n, 400)))
	}

	// A sampled scale depends on the other rows, but the scale of the result must not.
	if t := v.Type; t.Kind == columnar.Decimal && digits > t.Scale && c.sampledScale(e.Args[0]) != "" {
		precision := min(t.Precision+digits-t.Scale, columnar.MaxPrecision)
		v = c.convert(e, v, decimalType(precision, t.Scale+precision-t.Precision))
	}

	t := v.Type
	switch {
	case isFloat(t):
		return c.mapFloat(e, v, func(x float64) float64 { return roundFloat(x, digits) })
	case t.Kind == columnar.Decimal:
		if t.Scale == 0 && digits < 0 && -digits <= t.Precision { // it has no room for a carry
			t = decimalType(t.Precision+1, 0)
		}
		t.Scale = max(0, min(digits, t.Scale))
	case t.Kind == columnar.Uint64:
		t = hugeType
	case isUnsigned(t):
		t = bigintType
	}
	return c.rescale(e, v, t, min(digits, t.Scale), halfAway)
}

// rescale rounds an integer or decimal to some digits after the point, which are the scale of t or negative.
func (c *compiler) rescale(e *sqlparse.Expr, v value, t columnar.Type, digits int, away rounding) value {
	dropped := v.Type.Scale - digits
	if dropped > columnar.MaxPrecision {
		return c.mapExact(e, t, v, func(int128) (int128, bool) { return int128{}, true })
	}

	divisor := powersOfTen()[dropped]
	factor := powersOfTen()[t.Scale-digits]
	return c.mapExact(e, t, v, func(x int128) (int128, bool) { return multiply(divideRounded(x, divisor, away), factor) })
}

// roundFloat rounds the exact value of x, so 2.675, which is slightly less, becomes 2.67.
func roundFloat(x float64, digits int) float64 {
	power := math.Pow10(max(digits, -digits))
	if digits < 0 {
		if rounded := math.Round(x/power) * power; !math.IsNaN(rounded) && !math.IsInf(rounded, 0) || math.IsNaN(x-x) && !math.IsInf(power, 0) {
			return rounded
		}
		return 0
	}

	scaled := float64(x * power)
	if !(math.Abs(scaled) < 1<<52) {
		return x
	}

	rounded := math.Round(scaled)
	if math.Abs(rounded-scaled) == 0.5 && math.FMA(x, power, -scaled)*scaled < 0 { // only the product is a tie
		rounded = math.Trunc(scaled)
	}
	return rounded / power
}

func floatFunction(operate func(float64) float64) implementation {
	return func(c *compiler, e *sqlparse.Expr, args []value) value { return c.mapFloat(e, args[0], operate) }
}

func sign(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.strict(e, columnar.Type{Kind: columnar.Int8}, []value{c.toFloat(e, args[0], doubleType)}, rowwise(func(r *row) {
		var n int32 // also for NaN
		if x := r.float(0); x > 0 {
			n = 1
		} else if x < 0 {
			n = -1
		}
		r.out.I32 = append(r.out.I32, n)
	}))
}
