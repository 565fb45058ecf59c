package xlsx

import (
	"fmt"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// appendEscaped appends valid UTF-8 as an ST_Xstring (ECMA-376, part 1, section 22.9.2.19), for an
// element's content or an attribute in double quotes.
func appendEscaped(dst, text []byte) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == '&':
			dst = append(dst, "&amp;"...)
		case r == '<':
			dst = append(dst, "&lt;"...)
		case r == '>':
			dst = append(dst, "&gt;"...)
		case r == '"':
			dst = append(dst, "&quot;"...)
		case r == '\r': // an XML parser would turn the character itself into a line feed
			dst = append(dst, "&#13;"...)
		case isForbiddenInXML(r), r == '_' && looksEscaped(text):
			dst = fmt.Appendf(dst, "_x%04X_", r)
		default:
			dst = append(dst, text[:size]...)
		}
		text = text[size:]
	}
	return dst
}

func isForbiddenInXML(r rune) bool {
	return r < ' ' && r != '\t' && r != '\n' && r != '\r' || r == 0xFFFE || r == 0xFFFF
}

// looksEscaped reports whether a reader would take the start of text for an escape such as _x0041_.
// The last underscore could also be the first one of a forbidden character's escape.
func looksEscaped(text []byte) bool {
	const start = len("_x0041")
	if len(text) <= start || text[1] != 'x' {
		return false
	}

	for _, c := range text[len("_x"):start] {
		isHex := '0' <= c && c <= '9' || 'a' <= c && c <= 'f' || 'A' <= c && c <= 'F'
		if !isHex {
			return false
		}
	}

	next, _ := utf8.DecodeRune(text[start:])
	return next == '_' || isForbiddenInXML(next)
}

// utf16Units returns the length of a text as Excel counts it.
func utf16Units(text []byte) (units int) {
	for _, r := range string(text) {
		units += utf16.RuneLen(r)
	}
	return units
}

// displayWidth estimates the width of a text in characters, up to about maxColumnWidth.
func displayWidth(text []byte) (total int) {
	for len(text) > 0 && total < maxColumnWidth {
		if text[0] < utf8.RuneSelf {
			text = text[1:]
			total++
			continue
		}

		properties, size := width.Lookup(text)
		text = text[size:]
		total++
		if kind := properties.Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
			total++
		}
	}
	return total
}
