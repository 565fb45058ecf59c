package csv

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// This file is about control characters as delimiters, such as the byte 0x01 that Hive writes.

var controlEscape = regexp.MustCompile(`^(?:\\([0-7]{1,3})|\\x([[:xdigit:]]{2})|\\u([[:xdigit:]]{4})|\^([@-_a-z?]))$`)

// unescapeControl returns the ASCII control character that a text such as \001, \x01, \u0001 or ^A
// stands for. It returns any other text unchanged.
func unescapeControl(text string) string {
	m := controlEscape.FindStringSubmatch(text)
	if m == nil {
		return text
	}

	// The pattern admits only valid digits.
	var code uint64
	switch octal, hex, caret := m[1], m[2]+m[3], m[4]; {
	case octal != "":
		code, _ = strconv.ParseUint(octal, 8, 16)
	case hex != "":
		code, _ = strconv.ParseUint(hex, 16, 16)
	default:
		code = uint64(strings.ToUpper(caret)[0] ^ 0x40)
	}

	if code >= ' ' && code != 0x7f {
		return text
	}
	return string(rune(code))
}

// controlDelimiters are the control characters that may separate fields, the likeliest first. The others
// occur in terminal output and in ordinary text.
const controlDelimiters = usualControls + "\x02\x03\x04\x05\x06\x07\x0e\x0f\x10\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1c\x1d\x1e"

// usualControls are Hive's delimiter and the ASCII unit separator.
const usualControls = "\x01\x1f"

// controlIn returns the likeliest of controlDelimiters in a line, or 0. One at either end of the line
// frames it, and does not count.
func controlIn(line []byte) byte {
	line = bytes.TrimRight(line, "\r\n")
	if len(line) < 3 {
		return 0
	}

	for _, c := range []byte(controlDelimiters) {
		if bytes.IndexByte(line[1:len(line)-1], c) >= 0 {
			return c
		}
	}
	return 0
}

// controlInNames is controlIn for a header.
func controlInNames(names []string) byte { return controlIn([]byte(strings.Join(names, ","))) }

// adviseControl offers a control character as the delimiter.
func adviseControl(c byte) advice.Text {
	return advice.Textf("if the control character 0x%02x separates the fields, %s", c, set("delimiter: '%s'", fmt.Sprintf(`\x%02x`, c)))
}

// controlRecords is how many records must agree on a control character in a file without a header.
const controlRecords = 100

// controlDelimiter returns the control character that separates the fields of a text, or 0. A header that has
// one settles the question. Without a header, every line must have it.
func controlDelimiter(text []byte, hasHeader bool) byte {
	first, _, _ := bytes.Cut(text, lineFeed)
	c := controlIn(first)
	if c == 0 || hasHeader {
		return c
	}

	// The values of an ordinary table may have a rarer one, as barcodes have 0x1d.
	if strings.IndexByte(usualControls, c) < 0 && bytes.ContainsAny(first, ",;\t|") {
		return 0
	}
	end, _ := skipLines(text, 0, controlRecords)
	for line := range bytes.Lines(text[:end]) {
		if len(bytes.TrimSpace(line)) > 0 && bytes.HasSuffix(line, lineFeed) && bytes.IndexByte(line, c) < 0 {
			return 0
		}
	}
	return c
}
