package columnar

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// What is here reads numbers eight digits at a time. It takes the forms that nearly all values have, and leaves the others, and what
// is none, to the careful parsers: ok is false, and says nothing of the text.
//
// Eight bytes are loaded at once, also of a shorter text, if its memory reaches that far: what is behind the text does not matter.

const (
	zeros   = 0x3030303030303030 // eight digits 0
	toHigh  = 0x7676767676767676 // added to a byte above 9 it sets the highest bit
	highest = 0x8080808080808080
)

// eight loads the first eight bytes of a text, or of what is behind it, as the values of digits; the first is the lowest.
func eight(text []byte) uint64 { return binary.LittleEndian.Uint64(text[:8]) ^ zeros }

// notDigits marks the bytes of which eight has made no digits. Above the first one it may mark others, too.
func notDigits(x uint64) uint64 { return (x + toHigh | x) & highest }

// pairs gives in each byte ten times the digit there, and the next.
func pairs(x uint64) uint64 { return 10*x + x>>8 }

// valueOf gives the number that eight digits are.
func valueOf(x uint64) uint64 {
	const second = 0x000000ff000000ff
	x = pairs(x)
	return (x&second*(100+1_000_000<<32) + x>>16&second*(1+10_000<<32)) >> 32
}

// upTo8 reads 1 to 8 digits. The text's memory has at least 8 bytes.
func upTo8(text []byte) (v uint64, ok bool) {
	x := eight(text) << (64 - 8*uint(len(text)))
	return valueOf(x), notDigits(x) == 0
}

// upTo16 reads 1 to 16 digits.
func upTo16(text []byte) (v uint64, ok bool) {
	if cap(text) < 16 || len(text)-1 > 15 {
		return 0, false
	}
	if len(text) <= 8 {
		v, ok = upTo8(text)
		return v, ok && len(text) > 0
	}
	high, ok := upTo8(text[:len(text)-8])
	x := eight(text[len(text)-8:])
	return 1e8*high + valueOf(x), ok && notDigits(x) == 0
}

// leading reads the digits that a text begins with, at most 8. The text's memory has at least 8 bytes.
func leading(text []byte) (v uint64, n int) {
	x := eight(text)
	n = min(bits.TrailingZeros64(notDigits(x))/8, len(text))
	return valueOf(x << (64 - 8*uint(n))), n
}

// plain reads a number without exponent: an optional minus, at most 15 digits, and maybe a point and at most 16 digits; at most 19 in
// all. Its magnitude is v divided by 10 to the fraction. There are few branches: of signs and lengths the next one is hard to foresee.
func plain(text []byte) (v uint64, fraction int, negative, ok bool) {
	if cap(text) < 48 || len(text) == 0 {
		return 0, 0, false, false
	}
	sign := 0
	if text[0] == '-' {
		sign = 1
	}
	text = text[sign:]
	v, whole := leading(text)
	if whole == 8 {
		more, n := leading(text[8:])
		v, whole = v*tens[n]+more, 8+n
	}
	if whole == len(text) {
		return v, 0, sign == 1, 0 < whole && whole < 16
	}
	fraction = len(text) - whole - 1
	if whole == 0 || whole == 16 || text[whole] != '.' || fraction == 0 || fraction > 16 || whole+fraction > 19 {
		return 0, 0, false, false
	}
	text = text[whole+1:]
	first := min(fraction, 8)
	high, okHigh := upTo8(text[:first])
	low, okLow := upTo8(text[first:])
	return (v*tens[first]+high)*tens[fraction-first] + low, fraction, sign == 1, okHigh && okLow
}

// tens are the powers of ten that 64 bits hold.
var tens = [20]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19}

// mostOf is the most that integers of a kind can be.
var mostOf = [...]uint64{Int8: math.MaxInt8, Int16: math.MaxInt16, Int32: math.MaxInt32, Int64: math.MaxInt64,
	Uint8: math.MaxUint8, Uint16: math.MaxUint16, Uint32: math.MaxUint32, Uint64: math.MaxUint64}

// quickInt is ParseInt for at most 16 digits, maybe after a minus.
func quickInt(text []byte, k Kind) (v int64, ok bool) {
	negative := len(text) > 0 && text[0] == '-'
	if negative {
		text = text[1:]
	}
	var size uint64
	if len(text)-1 < 8 && cap(text) >= 8 {
		size, ok = upTo8(text)
		ok = ok && len(text) > 0
	} else {
		size, ok = upTo16(text)
	}
	if negative {
		return -int64(size), ok && size <= mostOf[k] && k <= Int64
	}
	return int64(size), ok && size <= mostOf[k]
}

// quickNarrow is ParseNarrow for numbers without exponent, and with no more digits after the point than the scale.
func quickNarrow(text []byte, precision, scale int) (v int64, ok bool) {
	point := len(text) - 1 - scale
	if uint(point) > 8 || uint(scale-1) > 7 || cap(text) < 32 || text[point] != '.' || text[0] == '-' {
		return narrowOf(text, precision, scale)
	}
	whole, okWhole := upTo8(text[:point])
	fraction, ok := upTo8(text[point+1:])
	size := whole*tens[scale] + fraction
	return int64(size), ok && okWhole && size < tens[precision]
}

// narrowOf is quickNarrow for a point that is anywhere, or is not there.
func narrowOf(text []byte, precision, scale int) (int64, bool) {
	if n := uint(len(text)); n-3 <= 5 && cap(text) >= 8 { // one word, from which the point is removed
		x := eight(text)
		point := uint(bits.TrailingZeros64(notDigits(x))) / 8
		if fraction := int(n - 1 - point); point-1 < n-2 && text[point] == '.' && fraction <= scale {
			whole := uint64(1)<<(8*point) - 1
			x = (x&whole | x>>8&^whole) << (72 - 8*n)
			v := valueOf(x)
			return int64(v * tens[scale-fraction]), notDigits(x) == 0 && v < tens[precision-scale+fraction]
		}
	}
	v, fraction, negative, ok := plain(text)
	if !ok || fraction > scale || v >= tens[precision-scale+fraction] {
		return 0, false
	}
	v *= tens[scale-fraction]
	if negative {
		return -int64(v), true
	}
	return int64(v), true
}

// quotient gives v divided by 10 to the power, at most 19, correctly rounded.
func quotient(v uint64, power int) float64 {
	if v < 1<<53 {
		return float64(v) / exactPowers[power] // both are exact, so that it is rounded once
	}
	by := tens[power]
	up, down := bits.LeadingZeros64(v), bits.LeadingZeros64(by)
	v <<= up
	q, rest := bits.Div64(v>>1, v<<63, by<<down) // has 63 bits or 64
	q = q>>1 | q&1
	if rest != 0 {
		q |= 1 // below what is rounded off, it tells more than a half from a half
	}
	return float64(int64(q)) * math.Float64frombits(uint64(1023+down-up-62)<<52)
}
