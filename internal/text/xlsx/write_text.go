package xlsx

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// fullEscapeDigits is the number of digits that the standard requires of an escape such as _x0041_.
const fullEscapeDigits = 4

// appendInlineString appends the content of an element is, for valid UTF-8.
//
// LibreOffice also decodes escapes with fewer digits, as in pos_x1_a, and openpyxl does not decode the
// escape that would protect their underscore. So such a text is divided into runs after that
// underscore, which every reader joins unchanged.
func appendInlineString(dst, text []byte) []byte {
	if firstRun(text) == len(text) {
		return appendTextElement(dst, text)
	}

	for len(text) > 0 {
		end := firstRun(text)
		dst = append(dst, "<r>"...)
		dst = appendTextElement(dst, text[:end])
		dst = append(dst, "</r>"...)
		text = text[end:]
	}
	return dst
}

// firstRun returns the length of a text up to and including the underscore of its first short escape.
func firstRun(text []byte) int {
	for i, c := range text {
		if c != '_' {
			continue
		}
		if digits := escapeDigits(text[i:]); 0 < digits && digits < fullEscapeDigits {
			return i + 1
		}
	}
	return len(text)
}

func appendTextElement(dst, text []byte) []byte {
	dst = append(dst, "<t"...)
	if bytes.ContainsAny(text, " \t\r\n") {
		dst = append(dst, ` xml:space="preserve"`...)
	}
	dst = append(dst, '>')
	dst = appendEscaped(dst, text)
	return append(dst, "</t>"...)
}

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
		case isForbiddenInXML(r), r == '_' && escapeDigits(text) == fullEscapeDigits:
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

// escapeDigits returns the number of digits, from 1 to 4, if text starts like the escape _x0041_, and
// otherwise 0. The last underscore could also be the first one of a forbidden character's escape.
func escapeDigits(text []byte) int {
	rest, ok := bytes.CutPrefix(text, []byte("_x"))
	if !ok {
		return 0
	}

	digits := 0
	for digits < min(len(rest), fullEscapeDigits) && strings.IndexByte("0123456789abcdefABCDEF", rest[digits]) >= 0 {
		digits++
	}

	next, _ := utf8.DecodeRune(rest[digits:])
	if next != '_' && !isForbiddenInXML(next) {
		return 0
	}
	return digits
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
