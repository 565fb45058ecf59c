package postgres

import (
	"bytes"
	"math"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// sourceExactness returns the check against rounding for a source column, or nil if none is needed;
// see exactness. A column that has the same PostgreSQL type at the source needs no check, except
// for money, whose decimal places depend on the locale.
func sourceExactness(to column, from columnar.Column) func(text []byte) bool {
	if features.IsDecimalText(from) {
		from.Type = columnar.Type{Kind: columnar.Decimal}
	}

	exact := exactness(to, from.Type)
	if mayLoseSpaces(to, from) {
		exact = func(text []byte) bool { return keepsSpaces(text, to.modifier-4) } // less its header
	}

	switch {
	case nativeType(from.Native) != to.declared:
		return exact
	case to.money.local: // an amount that is not in dollars is in the source's own locale
		return func(text []byte) bool { return !dollars.Match(text) || exact(text) }
	case to.base == "money":
		return exact
	}
	return nil
}

// mayLoseSpaces reports whether a source's strings may be too long for a varchar(n) column. The
// padding of a char(n) is not part of its value.
func mayLoseSpaces(to column, from columnar.Column) bool {
	isLimited := to.base == "varchar" && to.modifier > 0 && !to.array && to.declared != from.Native.Type
	return isLimited && from.Type.Kind == columnar.String && parseBuiltIn(from.Native.Type).base != "bpchar"
}

// keepsSpaces reports false for a text that exceeds a length only by trailing spaces, which the server
// would cut off without an error.
func keepsSpaces(text []byte, length int) bool {
	fits := len(text) <= length || utf8.RuneCount(text) <= length
	return fits || utf8.RuneCount(bytes.TrimRight(text, " ")) > length
}

// exactness returns a function that reports whether the column stores a value without rounding it,
// or nil if it always does. Invalid values pass, because the server rejects them.
func exactness(to column, from columnar.Type) func(text []byte) bool {
	for from.Kind == columnar.List {
		from = from.Fields[0].Type
	}
	exact := scalarExactness(to, from.Kind)
	if exact == nil || !to.array {
		return exact
	}

	// Check each element of the array's text.
	return func(text []byte) bool {
		if bytes.HasPrefix(text, []byte("[")) { // skip the bounds, as in [0:1]={1,2}
			text = text[bytes.IndexByte(text, '=')+1:]
		}
		for element := range bytes.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(`{},"`, r) }) {
			if !exact(element) {
				return false
			}
		}
		return true
	}
}

var (
	timeOfDay = regexp.MustCompile(`\d+:[\d:.]+`)
	utcOffset = regexp.MustCompile(`:[\d.]+ ?[+-][0:]*[1-9]`) // matches only an offset other than zero
)

// scalarExactness returns a function that reports whether the column's base type keeps all of a
// single value: its decimal places, its time of day and its offset. It returns nil if no check
// applies.
func scalarExactness(to column, from columnar.Kind) func([]byte) bool {
	// This is the number of fractional digits of a second that a time type keeps. Without a
	// declared precision, the modifier is -1, which gives 6.
	digits := min(to.modifier&0xffff, 6)

	switch to.base {
	case "numeric":
		if to.modifier >= 0 {
			_, scale := dbconn.NumericModifier(to.modifier)
			return func(text []byte) bool { return fitsScale(text, scale) }
		}
	case "money":
		return func(text []byte) bool { return fitsFraction(text, to.modifier) }
	case "date": // a time of day must be midnight
		return func(text []byte) bool {
			return bytes.IndexByte(text, ':') < 0 || !bytes.ContainsAny(timeOfDay.Find(text), "123456789")
		}
	case "time", "timestamp": // the server would ignore an offset
		return func(text []byte) bool {
			colon := bytes.IndexByte(text, ':')
			if colon < 0 {
				return true
			}

			clock := text[colon+1:]
			signed := bytes.IndexByte(clock, '+') >= 0 || bytes.IndexByte(clock, '-') >= 0
			return fitsFraction(clock, digits) && (!signed || !utcOffset.Match(text))
		}
	case "timetz", "timestamptz", "interval":
		return func(text []byte) bool {
			colon := bytes.IndexByte(text, ':')
			return colon < 0 || fitsFraction(text[colon:], digits)
		}
	case "float4":
		if !from.Spans() && from != columnar.Float32 {
			return func(text []byte) bool { return upsert.FitsFloat(text, 32, from) }
		}
	case "float8":
		if !from.Spans() && from != columnar.Float32 && from != columnar.Float64 {
			return func(text []byte) bool { return upsert.FitsFloat(text, 64, from) }
		}
	}
	return nil
}

// hasMicros reports whether the column is a time or timestamp with six fractional digits.
func (c column) hasMicros() bool {
	isTime := c.base == "time" || c.base == "timestamp" || c.base == "timestamptz"
	return isTime && (c.modifier < 0 || c.modifier == 6)
}

func isDigit(c byte) bool { return c-'0' <= 9 }

// fitsFraction reports whether the fraction after the first point in text has at most the given
// number of digits, not counting trailing zeros.
func fitsFraction(text []byte, digits int) bool {
	point := bytes.IndexByte(text, '.')
	for i := point + 1; point >= 0 && i < len(text) && isDigit(text[i]); i++ {
		if i-point > digits && text[i] != '0' {
			return false
		}
	}
	return true
}

// fitsScale reports whether a number is a multiple of 10^-scale. For example, 1.50 and 15e-1 fit
// the scale 1, but 1.55 does not.
func fitsScale(text []byte, scale int) bool {
	digits := 0          // the number of digits so far
	whole := math.MaxInt // the number of digits before the point, once that is found
	significant := 0     // the position of the last digit other than 0
	exponent := 0
	for i, c := range text {
		if isDigit(c) {
			digits++
			if c != '0' {
				significant = digits
			}
		} else if c == '.' {
			whole = digits
		} else if c == 'e' || c == 'E' {
			exponent, _ = strconv.Atoi(string(bytes.TrimSpace(text[i+1:])))
			break
		}
	}

	return significant == 0 || significant-min(whole, digits)-exponent <= scale
}
