// Package spelling rewrites the ways in which other programs write values into the canonical text
// that package columnar parses. Readers use it only after the canonical parser has failed, or for
// columns with an explicit notation.
package spelling

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
)

// Parse is like v.Parse, but also accepts other spellings that can mean only one value.
func Parse(v *columnar.Vector, t columnar.Type, text []byte) error {
	var buf [len("yes")]byte
	if IsInteger(t.Kind) {
		return v.Parse(t, TrimZeroFraction(text))
	}
	err := v.Parse(t, text)
	switch {
	case err == nil:
	case t.Kind == columnar.Bool && len(text) <= len(buf):
		for i, c := range text {
			buf[i] = c
			if c-'A' < 26 {
				buf[i] |= 0x20
			}
		}
		if word, ok := booleans[string(buf[:len(text)])]; ok {
			return v.Parse(t, word)
		}
	case t.Kind.Temporal():
		if canonical, kind := Temporal(nil, text, true); kind != 0 {
			return v.Parse(t, canonical)
		}
	}
	return err
}

var (
	yes, no  = []byte("true"), []byte("false")
	booleans = map[string][]byte{"t": yes, "1": yes, "y": yes, "yes": yes, "f": no, "0": no, "n": no, "no": no}
)

// IsInteger reports whether k is a signed or unsigned integer kind.
func IsInteger(k columnar.Kind) bool { return columnar.Int8 <= k && k <= columnar.Uint64 }

// IsNumber reports whether k is an integer, float or decimal kind.
func IsNumber(k columnar.Kind) bool { return columnar.Int8 <= k && k <= columnar.Decimal }

// TrimZeroFraction turns 3.0 into 3. It leaves 3.000 alone, which may mean three thousand.
func TrimZeroFraction(text []byte) []byte {
	whole, fraction, _ := bytes.Cut(text, []byte("."))
	if len(whole) == 0 || len(fraction) == 0 || len(fraction) == 3 || len(bytes.TrimLeft(fraction, "0")) > 0 {
		return text
	}
	return whole
}

// Apply converts text in a column's notation to canonical text, or else returns nil and an error. It uses the
// memory of buffer, which may be nil. decimal is the separator to use if the notation has none.
func Apply(buffer []byte, n *columnar.Notation, k columnar.Kind, text []byte, decimal string) ([]byte, error) {
	dst := slices.Grow(buffer[:0], 48)
	if n.Format == Epoch {
		return appendEpoch(dst, text, k)
	}
	if n.Format != "" && IsNumber(k) {
		return appendAmount(dst, n, k, text, decimal)
	}
	if n.Format != "" {
		var m moment
		if rest, ok := m.match(n.Format, text); !ok || len(rest) > 0 {
			return nil, fmt.Errorf("does not match the format %q", n.Format)
		}
		text = m.append(dst, k.Micros())
	}
	if n.Zone != "" {
		return inZone(text, n.Zone)
	}
	if n.Format != "" {
		return text, nil
	}
	return appendNumber(dst, n, k, text, decimal)
}

// appendAmount is Apply for a number with a format.
func appendAmount(dst []byte, n *columnar.Notation, k columnar.Kind, text []byte, decimal string) ([]byte, error) {
	number, isNegative := CutAmount(n.Format, text)

	isDigit := func(c byte) bool { return c-'0' <= 9 }
	startsNumber := len(number) > 0 && (isDigit(number[0]) || number[0] == '.' || number[0] == ',' || number[0] == '+' && !isNegative)
	if !startsNumber || !isDigit(number[len(number)-1]) {
		return nil, fmt.Errorf("does not match the format %q", n.Format)
	}

	if isNegative {
		dst = append(dst, '-')
	}
	return appendNumber(dst, n, k, number, decimal)
}

// appendNumber is Apply for a number's separators. A space groups digits if the notation has a format, or
// no other separator for that.
func appendNumber(dst []byte, n *columnar.Notation, k columnar.Kind, text []byte, decimal string) ([]byte, error) {
	decimal = cmp.Or(n.Decimal, decimal)
	if decimal == n.Thousands {
		return nil, fmt.Errorf("cannot be read with %q as both the decimal and the thousands separator", decimal)
	}
	whole, fraction, hasFraction := bytes.Cut(text, []byte(decimal))

	thousands := n.Thousands
	acceptsSpaces := thousands == "" || thousands == " " || n.Format != ""
	if acceptsSpaces && hasSpace(whole) {
		whole = withPlainSpaces(whole) // spreadsheets write no-break spaces
		thousands = " "
	}

	dst, ok := appendUngrouped(dst, whole, []byte(thousands))
	if !ok || bytes.IndexByte(dst, '.') >= 0 {
		return nil, fmt.Errorf("is not a number with decimal separator %q and thousands separator %q", decimal, n.Thousands)
	}
	if IsInteger(k) {
		fraction = bytes.TrimRight(fraction, "0")
		hasFraction = len(fraction) > 0
	}
	if hasFraction {
		dst = append(append(dst, '.'), fraction...)
	}
	return dst, nil
}

// appendUngrouped removes group separators. It checks the group sizes, so that 1,5 is never read as
// 15. Inner groups may have two digits, as in India.
func appendUngrouped(dst, whole, separator []byte) (_ []byte, ok bool) {
	group, rest, more := bytes.Cut(whole, separator)
	if len(separator) == 0 || !more {
		return append(dst, whole...), true
	}
	first := bytes.TrimLeft(group, "+-")
	dst, ok = append(dst, group...), len(first) > 0 && len(first) <= 3 && first[0] != '0'
	for ok && more {
		group, rest, more = bytes.Cut(rest, separator)
		dst, ok = append(dst, group...), len(group) == 3 || more && len(group) == 2
	}
	return dst, ok
}
