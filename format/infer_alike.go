package format

import (
	"encoding/binary"
	"math/bits"

	"github.com/clinkctl/clinkctl/columnar"
)

// Nearly every value of a long column resembles the earlier ones. This file only counts those, which
// makes inference from a whole file affordable. The result is the same as without it.

// countAlike counts a value if it cannot change the guess, and reports whether it did.
func (t *Tally) countAlike(text []byte) bool {
	e := &t.Census.extent
	if len(text) > e.Length || len(text) == 0 {
		return false
	}
	switch t.shapes {
	case shapeText:
		return false
	case shapeDate:
		if !parses(columnar.ParseDate(text)) {
			return false
		}
		e.Others++
	case shapeTimestamp:
		if !parses(columnar.ParseTimestamp(text)) || string(text[:2]) != "19" && string(text[:2]) != "20" {
			return false
		}
		e.Others++
	case shapeTimestampTZ:
		if _, ok := ParseInstant(text); !ok || string(text[:2]) != "19" && string(text[:2]) != "20" {
			return false
		}
		e.Others++
	default:
		if !t.countAlikeNumber(text) {
			return false
		}
	}
	e.Values++
	return true
}

// countAlikeNumber is countAlike for digits with an optional minus and point.
func (t *Tally) countAlikeNumber(text []byte) bool {
	body := text
	if text[0] == '-' {
		body = text[1:]
	}
	point := quickDigits(body)
	if point == 0 || point > columnar.Narrow || body[0] == '0' && point > 1 {
		return false
	}
	seen, significant := Guess{shapes: shapeInt64, whole: point}, 0
	if body[0] == '0' {
		seen.whole = 0
	}
	if point < len(body) {
		fraction := body[point+1:]
		if body[point] != '.' || len(fraction) == 0 || len(fraction) > columnar.Narrow || quickDigits(fraction) < len(fraction) {
			return false
		}
		seen.shapes, seen.scale = shapeDecimal, len(fraction)
		significant = len(fraction)
		for significant > 0 && fraction[significant-1] == '0' {
			significant--
		}
		if seen.scale > max(1, significant) {
			seen.traits |= padded
		}
		if significant > 0 || seen.scale > 2 {
			seen.traits |= fractional
		}
	}
	if seen.whole+seen.scale >= floatDigits && seen.scale > rateScale {
		seen.traits |= fullPrecision // unless it has leading zeros
	}
	if t.shapes&seen.shapes == 0 || seen.traits&^t.traits != 0 || seen.whole > t.whole || seen.scale > t.scale {
		return false
	}
	if seen.whole+seen.scale > floatDigits && t.traits&inexact == 0 {
		return false
	}
	if significant == 0 {
		sign := len(text) - len(body)
		n, err := columnar.ParseInt64(text[:sign+point])
		if err != nil || n == 0 && sign > 0 { // -0 is a code or a float
			return false
		}
		e := &t.Census.extent
		e.Min, e.Max = min(e.Min, n), max(e.Max, n)
	}
	t.Census.size(seen.whole, significant).Count++
	return true
}

// quickDigits is countDigits without a branch for each of the first eight bytes.
func quickDigits(text []byte) int {
	if cap(text) >= 8 {
		x := binary.LittleEndian.Uint64(text[:8]) ^ 0x3030303030303030
		if others := (x + 0x7676767676767676 | x) & 0x8080808080808080; others != 0 {
			return min(bits.TrailingZeros64(others)/8, len(text))
		}
	}
	return countDigits(text)
}
