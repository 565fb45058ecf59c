package spelling

import (
	"bytes"
	"errors"
	"strings"
)

// Number stands for the number in the format of a numeric column, such as $%n.
const Number = "%n"

// Spaces are the characters that count as a space in an amount: the ordinary, no-break, narrow
// no-break and thin ones.
const Spaces = " \u00a0\u202f\u2009"

// checkAmountFormat is CheckFormat for a numeric column.
func checkAmountFormat(format string) error {
	prefix, suffix, ok := strings.Cut(format, Number)
	if !ok {
		return errors.New(`needs %n in place of the number, as in "$%n"; for a date, change the type`)
	}
	if strings.ContainsAny(prefix+suffix, "%()+-"+digits) {
		return errors.New(`can have only a currency sign or a unit beside %n, as in "%n EUR"`)
	}
	return nil
}

// CutAmount removes the currency sign of a format such as $%n from an amount, with the spaces around
// it. A minus may precede or follow a leading currency sign, and parentheses mean a minus. Any other
// currency sign stays in the number, which then fails to parse.
func CutAmount(format string, text []byte) (number []byte, isNegative bool) {
	prefix, suffix, _ := strings.Cut(format, Number)

	text = trimSpaces(text)
	text, isNegative = cutMinus(text)

	text = bytes.TrimPrefix(text, trimSpaces([]byte(prefix)))
	text = bytes.TrimSuffix(text, trimSpaces([]byte(suffix)))
	text = trimSpaces(text)

	if isNegative {
		return text, true
	}
	return cutMinus(text)
}

// cutMinus removes a leading minus, or the parentheses that accountants write instead.
func cutMinus(text []byte) (rest []byte, found bool) {
	if len(text) > 2 && text[0] == '(' && text[len(text)-1] == ')' {
		return text[1 : len(text)-1], true
	}
	return bytes.CutPrefix(text, []byte("-"))
}

// trimSpaces is bytes.Trim for Spaces, but faster.
func trimSpaces(text []byte) []byte {
	for n := LeadingSpace(text); n > 0; n = LeadingSpace(text) {
		text = text[n:]
	}

	for {
		switch n := len(text); {
		case n >= 1 && text[n-1] == ' ':
			text = text[:n-1]
		case n >= 2 && LeadingSpace(text[n-2:]) == 2:
			text = text[:n-2]
		case n >= 3 && LeadingSpace(text[n-3:]) == 3:
			text = text[:n-3]
		default:
			return text
		}
	}
}

// LeadingSpace returns the length in bytes of the one of Spaces that starts a text, or 0.
func LeadingSpace(text []byte) int {
	switch {
	case len(text) >= 1 && text[0] == ' ':
		return 1
	case len(text) >= 2 && string(text[:2]) == "\u00a0":
		return 2
	case len(text) >= 3 && (string(text[:3]) == "\u202f" || string(text[:3]) == "\u2009"):
		return 3
	}
	return 0
}

// withPlainSpaces returns a copy of a text that has an ordinary space for each of Spaces.
func withPlainSpaces(text []byte) []byte {
	plain := make([]byte, 0, len(text))
	for len(text) > 0 {
		if n := LeadingSpace(text); n > 0 {
			plain = append(plain, ' ')
			text = text[n:]
			continue
		}
		plain = append(plain, text[0])
		text = text[1:]
	}
	return plain
}

// hasSpace reports whether a number has one of Spaces.
func hasSpace(number []byte) bool {
	for i, c := range number {
		if c == ' ' || c >= 0x80 && LeadingSpace(number[i:]) > 0 {
			return true
		}
	}
	return false
}
