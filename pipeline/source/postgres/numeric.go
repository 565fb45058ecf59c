package postgres

import (
	"encoding/binary"
	"math/bits"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// In the binary format, a numeric consists of 16-bit words: the digit count, the weight of the
// first digit, the sign, the display scale, and the digits in base 10000. The weight is a power of
// 10000, and trailing zero digits are not stored. For example, 12345.6 has the weight 1 and the
// digits 1, 2345 and 6000.

// negative is the sign word of a negative number. Larger words stand for NaN and the infinities.
const negative = 0x4000

var (
	powersOfTen  = [...]uint64{1, 10, 100, 1000, 10000}
	digitWeights = [...]uint64{1, 1e4, 1e8, 1e12, 1e16}
)

// decodeNumeric returns the decoder of a numeric column with the decimal type t. A decimal is held
// as an integer: the value times 10 to the power of t.Scale.
func decodeNumeric(t columnar.Type) sqldb.DecodeFunc {
	if t.Precision > columnar.Narrow {
		return decodeAnyNumeric(t)
	}
	return decodeNarrowNumeric(t, decodeAnyNumeric(t))
}

// decodeAnyNumeric returns a decoder that works for every precision, with 128-bit arithmetic. It
// rejects NaN and the values that t cannot hold exactly.
func decodeAnyNumeric(t columnar.Type) sqldb.DecodeFunc {
	unfit := "does not fit " + t.String()
	return func(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
		weight := int(int16(binary.BigEndian.Uint16(cell[2:])))
		sign := binary.BigEndian.Uint16(cell[4:])
		if sign > negative { // a numeric with a precision cannot be infinite
			return sqldb.Unfit("NaN", unfit)
		}

		// Accumulate the integer in hi and lo. lost becomes nonzero if the integer overflows, or if
		// a decimal digit beyond the scale is not zero.
		var hi, lo, lost uint64
		digits := cell[8:]
		for left := 4*(weight+1) + t.Scale; left > 0; left -= 4 { // decimal digits still to add
			digit, factor := uint64(0), uint64(10000)
			if len(digits) > 0 {
				digit = uint64(binary.BigEndian.Uint16(digits))
				digits = digits[2:]
			}

			// If the scale ends within this digit, use only its leading decimal digits.
			if left < 4 {
				lost |= digit % powersOfTen[4-left]
				digit /= powersOfTen[4-left]
				factor = powersOfTen[left]
			}

			// (hi, lo) = (hi, lo)*factor + digit
			overflow, upper := bits.Mul64(hi, factor)
			middle, lower := bits.Mul64(lo, factor)
			var carry uint64
			lo, carry = bits.Add64(lower, digit, 0)
			hi, carry = bits.Add64(upper, middle, carry)
			lost |= overflow | carry
		}

		x := columnar.Int128{Hi: int64(hi), Lo: lo}
		if lost != 0 || len(digits) > 0 || x.Hi < 0 || !x.Fits(t.Precision) {
			return sqldb.Unfit("", unfit)
		}
		if sign == negative {
			x = x.Neg()
		}

		if t.Precision > columnar.Narrow {
			v.I128 = append(v.I128, x)
		} else {
			v.I64 = append(v.I64, int64(x.Lo))
		}
		return valid(v)
	}
}

// decodeNarrowNumeric returns a faster decoder for a decimal type that is held in 64 bits. It
// handles values of at most four base-10000 digits at the type's scale, and passes all others,
// including the invalid ones, to general.
func decodeNarrowNumeric(t columnar.Type, general sqldb.DecodeFunc) sqldb.DecodeFunc {
	fraction := (t.Scale + 3) / 4   // base-10000 digits after the point
	padding := 4*fraction - t.Scale // decimal digits by which they exceed the scale
	limit := uint64(1)
	for range t.Precision {
		limit *= 10
	}

	return func(v *columnar.Vector, cell []byte, at uint32) *sqldb.BadValue {
		header := binary.BigEndian.Uint64(cell)
		weight := int(int16(header >> 32))
		sign := uint16(header >> 16)
		stored := (len(cell) - 8) / 2   // base-10000 digits in the cell
		needed := weight + 1 + fraction // base-10000 digits up to the type's scale
		if sign > negative || needed > 4 || stored > needed {
			return general(v, cell, at)
		}

		var padded uint64
		for i := range stored {
			padded = padded*10000 + uint64(binary.BigEndian.Uint16(cell[8+2*i:]))
		}
		padded *= digitWeights[needed-stored] // the trailing zero digits are not stored

		// Remove the padding, which must consist of zeros.
		x := padded
		switch padding { // division by a constant is much faster
		case 1:
			x /= 10
		case 2:
			x /= 100
		case 3:
			x /= 1000
		}
		if x >= limit || x*powersOfTen[padding] != padded {
			return general(v, cell, at)
		}

		if sign == negative {
			x = -x
		}
		v.I64 = append(v.I64, int64(x))
		return valid(v)
	}
}
