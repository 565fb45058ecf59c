package textinput

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"regexp"

	"golang.org/x/text/transform"
)

// Framing is how records are separated, if not by line feeds. The values are journaled.
type Framing string

// The framings.
const (
	JSONArray   Framing = "json-array"   // one array of objects
	JSONObjects Framing = "json-objects" // objects that span lines, as jq prints them
	CRLines     Framing = "cr"           // CSV with carriage returns, as Excel for Mac saves it
)

var (
	arrayStart   = regexp.MustCompile(`^\x{feff}?\s*\[\s*[{\]]`)
	objectsStart = regexp.MustCompile(`^\x{feff}?\s*\{[ \t\r]*\n\s*"`)
)

// FramingOf detects the framing of a file from its start. It returns "" for ordinary lines.
func FramingOf(format string, start []byte) Framing {
	switch {
	case format == "ndjson" && arrayStart.Match(start):
		return JSONArray
	case format == "ndjson" && objectsStart.Match(start):
		return JSONObjects
	case format == "csv" && onlyCR(start):
		return CRLines
	}
	return ""
}

// onlyCR reports whether CSV text has carriage returns but no line feed outside quotes.
func onlyCR(start []byte) (found bool) {
	quoted := false
	for i, c := range start {
		quoted = quoted != (c == '"')
		if c == '\n' && !quoted {
			return false
		}
		found = found || c == '\r' && !quoted && i+1 < len(start)
	}
	return found
}

// Lines converts to one record per line, in constant memory. Invalid input is an *Error.
func (f Framing) Lines() transform.Transformer {
	if f == CRLines {
		return &crLines{}
	}
	if f == JSONArray {
		return &jsonLines{expect: arrayOpen}
	}
	return &jsonLines{expect: anyObject}
}

type crLines struct {
	transform.NopResetter
	quoted bool
}

func (t *crLines) Transform(dst, src []byte, atEOF bool) (int, int, error) {
	n, _, err := transform.Nop.Transform(dst, src, atEOF)
	for i, c := range dst[:n] {
		if t.quoted = t.quoted != (c == '"'); c == '\r' && !t.quoted {
			dst[i] = '\n'
		}
	}
	return n, n, err
}

// expectation describes what may come next between records.
type expectation string

const (
	arrayOpen    expectation = "["
	firstElement expectation = "an object or ]"
	nextElement  expectation = "an object after the comma"
	separator    expectation = "a comma or ]"
	arrayClosed  expectation = "the end of the file after the array"
	anyObject    expectation = "an object"
)

// jsonLines checks only the syntax between objects. The NDJSON decoder checks the objects.
type jsonLines struct {
	transform.NopResetter
	expect                      expectation
	depth                       int
	objects                     int64
	inString, escaped, indented bool
	embedded                    bool // it stops after the array, which is part of a document
}

func (t *jsonLines) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	for ; read < len(src); read++ {
		if t.depth > 0 && !t.escaped && !t.indented { // one byte is left for the rest of this turn
			n := t.copyPlain(dst[written:], src[read:len(src)-1])
			written += n
			read += n
		}

		if len(dst)-written < 2 {
			return written, read, transform.ErrShortDst
		}
		c := src[read]
		switch {
		case t.inString && c == '\n':
			return written, read, t.invalid("a string has an unescaped line break")
		case t.inString:
			t.inString, t.escaped = t.escaped || c != '"', !t.escaped && c == '\\'
		case c == ' ' || c == '\t' || c == '\r' || c == '\n':
			if t.depth > 0 && !t.indented { // a line break and its indentation become one space
				dst[written], t.indented = ' ', c == '\r' || c == '\n'
				written++
			}
			continue
		case t.depth == 0:
			if !t.between(c) {
				return written, read, t.invalid(fmt.Sprintf("expected %s, found %q", t.expect, c))
			}
			if t.embedded && t.expect == arrayClosed {
				return written, read + 1, nil
			}
			if t.depth == 0 {
				continue
			}
		case c == '"':
			t.inString = true
		case c == '{' || c == '[':
			t.depth++
		case c == '}' || c == ']':
			t.depth--
		}
		dst[written], t.indented = c, false
		written++
		if t.depth == 0 {
			dst[written] = '\n'
			written++
			t.objects++
		}
	}
	if atEOF && (t.depth > 0 || t.expect != arrayClosed && t.expect != anyObject) {
		err = t.invalid("the file is truncated")
	}
	return written, read, err
}

// copyPlain copies the start of src, within an object, eight bytes at a time. It stops at a bracket, a
// brace, a backslash or a control character, if not before, and returns the number of bytes.
func (t *jsonLines) copyPlain(dst, src []byte) (n int) {
	const each = 0x0101010101010101 // a byte, times this, is eight of it
	const high, low = 0x80 * each, 0x7f * each

	// These masks mark bytes by their highest bits. Only the first mark of control is reliable.
	parity := uint64(0)
	for end := min(len(dst), len(src)) - 8; n <= end; n += 8 {
		word := binary.LittleEndian.Uint64(src[n:])
		binary.LittleEndian.PutUint64(dst[n:], word)

		folded := word&low | 0x20*each // [ \ ] become { | }
		brackets := (folded + (0x80-'{')*each) &^ (folded + (0x7f-'}')*each)
		control := word - ' '*each
		stops := (brackets | control) &^ word & high
		quotes := ^(((word&low ^ '"'*each) + low) | word) & high

		if stops != 0 {
			parity ^= quotes & (stops - 1) &^ stops
			n += bits.TrailingZeros64(stops) / 8
			break
		}
		parity ^= quotes
	}

	t.inString = t.inString != (bits.OnesCount64(parity)%2 == 1)
	return n
}

// between consumes a byte outside any object and reports whether it is valid there.
func (t *jsonLines) between(c byte) bool {
	switch {
	case c == '{' && t.expect == anyObject:
		t.depth = 1
	case c == '{' && (t.expect == firstElement || t.expect == nextElement):
		t.depth, t.expect = 1, separator
	case c == '[' && t.expect == arrayOpen:
		t.expect = firstElement
	case c == ',' && t.expect == separator:
		t.expect = nextElement
	case c == ']' && (t.expect == firstElement || t.expect == separator):
		t.expect = arrayClosed
	default: // FramingOf has seen that only a byte order mark can precede the first bracket
		return t.objects == 0 && t.expect != arrayClosed && bytes.IndexByte([]byte("\ufeff"), c) >= 0
	}
	return true
}

func (t *jsonLines) invalid(reason string) error {
	return &Error{fmt.Sprintf("invalid JSON after object %d: %s", t.objects, reason), "fix or regenerate the file"}
}
