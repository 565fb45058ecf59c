package csv

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// This file is about control characters as delimiters, such as the byte 0x01 that Hive writes. A run
// never chooses one by itself, because that would change the columns of existing jobs.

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

// noticeControl examines one of the first records of a file without a header.
func (h *sampleHints) noticeControl(record []byte) {
	if h.records == 1 {
		h.control = controlIn(record)
	} else if bytes.IndexByte(record, h.control) < 0 {
		h.control = 0
	}
}

// warnAboutControl replaces the first column's warning if a control character seems to be the delimiter.
func (s *sampler) warnAboutControl(columns []columnar.Column) {
	c := s.hints.control
	if c == 0 || !s.usualDelimiter || len(columns) == 0 {
		return
	}

	// The values of a real table may have a rarer one, as barcodes have 0x1d.
	if !s.hasHeader && len(columns) > 1 && strings.IndexByte(usualControls, c) < 0 {
		return
	}

	sample := cmp.Or(columns[0].Sample, &columnar.Sample{})
	sample.Declare, sample.DeclareOptions, sample.OtherOptions, sample.Example = nil, "", "", ""
	sample.EvenIfCopied = true

	unsplit := message.Warnf("dialect", "may hold several fields")
	sample.Warning = unsplit.WithFix("%s", adviseControl(c))
	columns[0].Sample = sample
}

// controlOfRefused returns the control character that seems to be the delimiter of a refused record, or
// 0. line is the record's first.
func (d *dialect) controlOfRefused(e *format.DataError, line []byte) byte {
	if !d.usualDelimiter {
		return 0
	}
	c := controlIn(line)
	if c == 0 {
		return 0
	}

	// A header settles the question. Without one, the character must be in the refused value, if there is one.
	if d.hasHeader {
		isInHeader := slices.ContainsFunc(d.head.rows, func(names []string) bool { return controlInNames(names) == c })
		if !isInHeader {
			return 0
		}
	} else if e.Value != "" && strings.IndexByte(e.Value, c) < 0 {
		return 0
	}
	return c
}
