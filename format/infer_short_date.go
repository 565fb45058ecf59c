package format

import (
	"bytes"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// shortDates finds the formats that a column's dates with two-digit years have in common.
type shortDates struct {
	formats []string
	count   int
	example string
	last    []byte // saves the work for a repeated value

	isUnpadded     bool // a day or month has one digit
	hasLeadingZero bool
}

// add takes a value into account, unless it is not a date in any format of the earlier ones.
func (d *shortDates) add(text []byte) bool {
	if d.count > 0 && bytes.Equal(text, d.last) {
		d.count++
		return true
	}

	formats := d.formats
	if d.count == 0 {
		formats = spelling.ShortDateFormats(text)
	}

	// The fields of a date that starts with its year are always padded.
	first := countDigits(text)
	second := countDigits(text[min(first+1, len(text)):])
	isUnpadded := first == 1 || second == 1
	var fitting []string
	for _, format := range formats {
		if isDateIn(format, text) && !(isUnpadded && strings.HasPrefix(format, "%y")) {
			fitting = append(fitting, format)
		}
	}
	if fitting == nil {
		return false
	}

	if d.count == 0 {
		d.example = string(text)
	}
	d.count++
	d.formats = fitting
	d.last = append(d.last[:0], text...)
	d.isUnpadded = d.isUnpadded || isUnpadded
	d.hasLeadingZero = d.hasLeadingZero || text[0] == '0' || bytes.Contains(text, []byte(".0"))
	return true
}

func isDateIn(format string, text []byte) bool {
	kind := kindOfFormat(format)
	canonical, err := spelling.Apply(nil, &columnar.Notation{Format: format}, kind, text, "")
	if err != nil {
		return false
	}
	if kind == columnar.Date {
		return parses(columnar.ParseDate(canonical))
	}
	return parses(columnar.ParseTimestamp(canonical))
}

// mayBeCodes reports whether the values look like versions or part numbers, such as 1.2.10 and 3-4-12.
func (d *shortDates) mayBeCodes() bool {
	format := d.formats[0]
	if strings.ContainsAny(format, "/:b") {
		return false
	}
	return d.isUnpadded || strings.Contains(format, ".") && !d.hasLeadingZero
}

// notation returns the declarations that read all values.
func (d *shortDates) notation() notation {
	n := notation{reason: "if they are dates from 1969 to 2068", kind: kindOfFormat(d.formats[0])}
	if len(d.formats) > 1 {
		n.reason += ", and since the order of their fields is never guessed"
	}

	offered := min(len(d.formats), len(n.options))
	for i, format := range d.formats[:offered] {
		n.options[i] = "format=" + format
	}
	if rest := d.formats[offered:]; len(rest) > 0 {
		n.reason += " (with the year first, the format is " + rest[0] + ")"
	}
	return n
}
