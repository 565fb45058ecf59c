package transform

import (
	"math"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// hugeType holds the integers that neither BIGINT nor UBIGINT does.
var hugeType = decimalType(columnar.MaxPrecision, 0)

// decimalType returns a decimal type with at most the largest precision.
func decimalType(precision, scale int) columnar.Type {
	return columnar.Type{Kind: columnar.Decimal, Precision: min(precision, columnar.MaxPrecision), Scale: scale}
}

// precisionOf returns the digits of an integer or decimal type.
func precisionOf(t columnar.Type) int { return max(t.Precision, integerDigits[t.Kind]) }

func wholeDigits(t columnar.Type) int { return precisionOf(t) - t.Scale }

func isUnsigned(t columnar.Type) bool { return columnar.Uint8 <= t.Kind && t.Kind <= columnar.Uint64 }

// bitsOf returns the size of an integer type.
func bitsOf(t columnar.Type) int { return 8 << ((t.Kind - columnar.Int8) % 4) }

// boundsOf returns the least and greatest unscaled value of an integer or decimal type.
func boundsOf(t columnar.Type) (least, greatest int128) {
	switch {
	case t.Kind == columnar.Decimal:
		greatest, _ = subtract(powersOfTen()[t.Precision], one128)
		return greatest.Neg(), greatest
	case isUnsigned(t):
		return int128{}, int128{Lo: math.MaxUint64 >> (64 - bitsOf(t))}
	}
	return int128{Lo: 1 << (bitsOf(t) - 1)}.Neg(), int128{Lo: 1<<(bitsOf(t)-1) - 1}
}

// unscaled returns the values of an integer or decimal vector, in dst unless they already have 128 bits.
func unscaled(dst *[]int128, v *columnar.Vector, t columnar.Type) []int128 {
	if t.Width() == 16 {
		return v.I128
	}

	values := resize(*dst, len(v.Valid)-v.Nulls)
	switch {
	case t.Kind == columnar.Uint32:
		for i, x := range v.I32[:len(values)] {
			values[i] = int128{Lo: uint64(uint32(x))}
		}
	case t.Kind == columnar.Uint64:
		for i, x := range v.I64[:len(values)] {
			values[i] = int128{Lo: uint64(x)}
		}
	case t.Width() == 4:
		for i, x := range v.I32[:len(values)] {
			values[i] = columnar.Int128Of(int64(x))
		}
	default:
		for i, x := range v.I64[:len(values)] {
			values[i] = columnar.Int128Of(x)
		}
	}

	*dst = values
	return values
}

// An operation computes an unscaled value from one or two others. It reports false after an overflow
// or, if it divides, for a divisor of zero.
type operation func(a, b int128) (int128, bool)

// exactKernel applies an operation to integers or decimals, and checks that the result fits in t.
func exactKernel(t columnar.Type, operate operation, divides bool) kernel {
	least, greatest := boundsOf(t)
	width := t.Width()
	var first, second []int128

	return func(r *row) {
		a := unscaled(&first, r.args[0], r.types[0])
		b := a
		if len(r.args) > 1 {
			b = unscaled(&second, r.args[1], r.types[1])
		}

		for i := range a {
			x, ok := operate(a[i], b[i])
			r.at = i
			switch {
			case !ok && divides && b[i] == int128{}:
				r.fail("divides by zero; use nullif(divisor, 0) to get NULL")
			case !ok || x.Compare(least) < 0 || x.Compare(greatest) > 0:
				r.overflow()
			case width == 8:
				r.out.I64 = append(r.out.I64, int64(x.Lo))
			case width == 4:
				r.out.I32 = append(r.out.I32, int32(x.Lo))
			default:
				r.out.I128 = append(r.out.I128, x)
			}
		}
	}
}

// mapExact returns a function of one integer or decimal.
func (c *compiler) mapExact(e *sqlparse.Expr, t columnar.Type, v value, operate func(int128) (int128, bool)) value {
	return c.strict(e, t, []value{v}, exactKernel(t, func(a, _ int128) (int128, bool) { return operate(a) }, false))
}

// atScale returns an operation that first brings its operands, of the given scales, to the greater one.
func atScale(scaleA, scaleB int, operate operation) operation {
	power := powersOfTen()[max(scaleA-scaleB, scaleB-scaleA)]
	if scaleA == scaleB {
		return operate
	}
	return func(a, b int128) (_ int128, fits bool) {
		if scaleA < scaleB {
			a, fits = multiply(a, power)
		} else {
			b, fits = multiply(b, power)
		}
		x, ok := operate(a, b)
		return x, ok && fits
	}
}

// toFloat converts a number to a float type. As in DuckDB, a decimal with more digits than the float has
// is converted in two parts, so the last bit can differ from that of a CAST.
func (c *compiler) toFloat(e *sqlparse.Expr, v value, t columnar.Type) value {
	if v.Type.Scale == 0 || v.invalid() {
		return c.convert(e, v, t)
	}

	narrow := func(x float64) float64 { return x }
	exact := uint64(1) << 53 // the float holds every integer up to this
	if t.Kind == columnar.Float32 {
		narrow = func(x float64) float64 { return float64(float32(x)) }
		exact = 1 << 24
	}

	power := powersOfTen()[v.Type.Scale]
	divisor := narrow(math.Pow10(v.Type.Scale))
	var buffer []int128
	return c.strict(e, t, []value{v}, func(r *row) {
		for _, x := range unscaled(&buffer, r.args[0], v.Type) {
			if m := magnitude(x); m.Hi == 0 && m.Lo <= exact {
				r.putFloat(float64(int64(x.Lo)) / divisor)
			} else {
				whole, fraction := divide(x, power)
				r.putFloat(narrow(floatOf(whole)) + narrow(narrow(floatOf(fraction))/divisor))
			}
		}
	})
}

func floatOf(x int128) float64 {
	if x.Hi == -1 {
		return -float64(math.MaxUint64-x.Lo) - 1
	}
	return float64(x.Lo) + float64(float64(x.Hi)*(1<<64)) // the conversion prevents a fused multiply-add
}
