package format

import (
	"bytes"
	"math"
	"math/bits"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
)

// traits is a set of observations that decide between decimal and float64.
type traits uint8

const (
	floatSyntax   traits = 1 << iota // an exponent or -0.0
	floatOnly                        // not valid in a decimal column, such as NaN
	fullPrecision                    // as many digits as a printed float
	padded                           // trailing zeros, which indicate a fixed scale
	inexact                          // float64 would change the digits
	fractional                       // cannot be read as an int64
)

const (
	floatDigits = 15 // significant digits that always survive a float64
	rateScale   = 9  // most decimal places of prices, rates and coordinates
)

// isFloat reports whether the numbers seen were evidently printed from floats.
func (g Guess) isFloat() bool {
	return g.traits&inexact == 0 && (g.traits&(floatSyntax|floatOnly) != 0 || g.traits&(fullPrecision|padded) == fullPrecision)
}

// guessNumber is guess for numbers. Unless the text is known to be a number, it rejects what may be
// a code: 007, +1, -0 and 12E3.
func guessNumber(text []byte, known bool) (g Guess, ok bool) {
	body := bytes.TrimPrefix(text, minus)
	switch string(body) {
	case "NaN", "nan", "Infinity", "Inf", "inf":
		return Guess{shapes: shapeNonFinite, traits: floatOnly | fractional}, true
	}
	whole := body[:countDigits(body)]
	rest, point := bytes.CutPrefix(body[len(whole):], []byte("."))
	fraction := rest[:countDigits(rest)]
	rest = rest[len(fraction):]
	if len(fraction) == 0 && (point || len(whole) == 0) || len(whole) > 1 && whole[0] == '0' {
		return g, false
	}
	exponent := 0
	if len(rest) > 0 {
		if rest[0]|0x20 != 'e' {
			return g, false
		}
		n, err := strconv.ParseInt(string(rest[1:]), 10, 16)
		if err != nil || !known && !point && (len(whole) > 1 || countDigits(rest[1:]) > 0) {
			return g, false
		}
		exponent, g.traits = int(n), floatSyntax|fractional
	}
	var buf [longest]byte
	digits := bytes.TrimLeft(append(append(buf[:0], whole...), fraction...), "0")
	g.whole, g.scale = max(0, len(digits)-len(fraction)+exponent), max(0, len(fraction)-exponent)
	if len(digits) == 0 && len(body) < len(text) && len(fraction) <= 1 { // but -0.00 is money
		if !known && len(body) == 1 {
			return g, false
		}
		g.traits |= floatSyntax
	}
	if (len(digits) > floatDigits || max(g.whole, g.scale) > 300) && !survivesFloat(body, digits) {
		g.traits |= inexact
	}
	if len(digits) >= floatDigits && g.scale > rateScale {
		g.traits |= fullPrecision
	}
	if len(fraction) > 1 && fraction[len(fraction)-1] == '0' {
		g.traits |= padded
	}
	if !isZero(fraction) || len(fraction) > 2 || g.whole > columnar.Narrow {
		g.traits |= fractional
	}
	switch {
	case point || g.traits&floatSyntax != 0:
		g.shapes = shapeDecimal
	case parses(columnar.ParseInt64(text)):
		g.shapes = shapeInt64
	default:
		g.shapes = shapeWide
	}
	return g, true
}

// survivesFloat reports whether the float64 nearest to an unsigned number prints with the same
// significant digits, in its shortest form or at the number's precision.
func survivesFloat(number, digits []byte) bool {
	f, err := columnar.ParseFloat64(number)
	digits = bytes.TrimRight(digits, "0")
	if err != nil || len(digits) == 0 {
		return err == nil
	}
	if roundsTo(f, number) {
		return true
	}

	var buf [2 * longest]byte
	for _, precision := range [...]int{-1, len(digits) - 1} {
		printed := strconv.AppendFloat(buf[:0], f, 'e', precision, 64)
		end := bytes.IndexByte(printed, 'e')
		if printed[0] == digits[0] && bytes.Equal(printed[min(2, end):end], digits[1:]) {
			return true
		}
		if countDigits(number) == len(number) { // a long integer is an ID, not a printed float
			break
		}
	}
	return false
}

// roundsTo reports whether f, rounded to the decimal places of an unsigned fraction, is that fraction.
// It is much cheaper than printing f. It is false for an exponent, a tie, or more than 19 digits.
func roundsTo(f float64, number []byte) bool {
	const maxDigits, mantissaBits = 19, 53
	point := countDigits(number)
	if point == len(number) || number[point] != '.' || len(number) > maxDigits+len(".") {
		return false
	}

	unscaled, power := uint64(0), uint64(1)
	for _, c := range number[:point] {
		unscaled = 10*unscaled + uint64(c-'0')
	}
	for _, c := range number[point+1:] {
		if c-'0' > 9 {
			return false
		}
		unscaled = 10*unscaled + uint64(c-'0')
		power *= 10
	}

	// f is mantissa / 2^shift, so f * power has the low shift bits of this product as its fraction.
	fraction, exponent := math.Frexp(f)
	shift := mantissaBits - exponent
	if shift < 1 || shift > 63 {
		return false
	}
	high, low := bits.Mul64(uint64(fraction*(1<<mantissaBits)), power)
	whole, rest := high<<(64-shift)|low>>shift, low<<(64-shift)

	const half = 1 << 63
	return rest != half && whole+rest/half == unscaled
}

// keepsNumber is Keeps for numbers. To stay fast, it does not check that a fraction of 16 or 17
// digits in a float column survives exactly.
func keepsNumber(k columnar.Kind, text []byte) bool {
	if len(text) > longest {
		return false
	}
	if k == columnar.Float64 && isShortFraction(text) || k != columnar.Float64 && isPlain(text) {
		return true
	}
	g, ok := guessNumber(text, k == columnar.Float64)
	return ok && (k != columnar.Float64 || g.traits&inexact == 0)
}

// isShortFraction reports whether a number has a point, no plus sign or leading zero, and at most
// 17 significant digits.
func isShortFraction(text []byte) bool {
	if len(text) > 0 && text[0] == '-' {
		text = text[1:]
	}
	point := countDigits(text)
	if point == len(text) || text[point] != '.' || point > 1 && text[0] == '0' {
		return false
	}
	digits := len(text) - 1
	for i := 0; digits > 17 && (text[i] == '0' || i == point); i++ {
		if i != point {
			digits--
		}
	}
	return digits <= 17
}
