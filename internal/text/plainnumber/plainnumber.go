// Package plainnumber recognizes numbers in plain decimal notation, such as -129.75.
package plainnumber

import "bytes"

// Split returns the digits before and after the decimal point. ok is false unless text is an optional
// minus sign, digits, and optionally a point with more digits.
func Split(text []byte) (whole, fraction []byte, ok bool) {
	unsigned := bytes.TrimPrefix(text, []byte("-"))
	whole, fraction, hasPoint := bytes.Cut(unsigned, []byte("."))
	return whole, fraction, isDigits(whole) && (!hasPoint || isDigits(fraction))
}

func isDigits(text []byte) bool {
	for _, c := range text {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(text) > 0
}
