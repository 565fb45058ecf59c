package transform

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// scalar is the number or time that a text stands for.
type scalar struct {
	kind      columnar.Kind // Decimal, TimestampTZ or Time; 0 for any other text
	number    string
	moment    time.Time
	reordered bool // the year comes last
}

var (
	groupedNumber = regexp.MustCompile(`^[\s"]*[-+]?[1-9]\d{0,2}(,\d{3})+(\.\d+)?[\s"]*$`)
	decimalComma  = regexp.MustCompile(`^[-+]?(\d+|\d{1,3}(\.\d{3})+),\d+$`)
	yearLast      = regexp.MustCompile(`^(\d\d?)[-./](\d\d?)[-./](\d{4})`)
)

// parseScalar also reads the notations that make inference fall back to text. Where they are ambiguous,
// a comma groups digits, and the month precedes the day.
func parseScalar(text []byte) scalar {
	text = bytes.Trim(text, spaces+`"`) // a JSON string has quotes
	if unsigned := bytes.TrimLeft(text, "+-."); len(unsigned) == 0 || !isDigit(unsigned[0]) {
		return scalar{}
	}

	number := string(text)
	switch {
	case !strings.Contains(number, ","):
	case groupedNumber.Match(text):
		number = strings.ReplaceAll(number, ",", "")
	case decimalComma.Match(text):
		number = strings.Replace(strings.ReplaceAll(number, ".", ""), ",", ".", 1)
	}
	if _, err := strconv.ParseFloat(number, 64); err == nil {
		return scalar{kind: columnar.Decimal, number: number}
	}

	s := parseMoment(text)
	for _, form := range []string{"$3-$1-$2", "$3-$2-$1"} {
		if s.kind == 0 && yearLast.Match(text) {
			s = parseMoment(yearLast.ReplaceAll(text, []byte(form)))
			s.reordered = true
		}
	}
	return s
}

func parseMoment(text []byte) scalar {
	for _, layout := range []string{time.DateOnly, time.DateTime, time.RFC3339} { // quicker than respelling
		if t, err := time.Parse(layout, string(text)); err == nil {
			return scalar{kind: columnar.TimestampTZ, moment: t}
		}
	}

	full := respellMoment(text, columnar.TimestampTZ, false)
	for _, zone := range []string{"Z07:00", "Z0700", "Z07"} {
		if t, err := time.Parse(time.DateTime+zone, full); err == nil {
			return scalar{kind: columnar.TimestampTZ, moment: t}
		}
	}

	if t, err := time.Parse(time.TimeOnly, respellMoment(text, columnar.Time, false)); err == nil {
		return scalar{kind: columnar.Time, moment: t}
	}
	return scalar{}
}

// isNullWord reports whether the text from which s was parsed is blank, or a word such as n/a.
func (s scalar) isNullWord(text []byte) bool {
	if s.kind != 0 {
		return false
	}
	text = bytes.Trim(text, spaces+`"`)
	return len(text) == 0 || format.IsNullWord(text)
}

// compare orders two scalars, if they are of one kind.
func (s scalar) compare(o scalar) (order int, ok bool) {
	switch {
	case s.kind == 0 || s.kind != o.kind:
		return 0, false
	case s.kind == columnar.Decimal:
		return compareNumberTexts(s.number, o.number), true
	}
	return s.moment.Compare(o.moment), true
}

// scalarCache saves parsing a constant for each row.
type scalarCache struct {
	text []byte
	last scalar
}

func (c *scalarCache) parse(text []byte) scalar {
	if !bytes.Equal(text, c.text) {
		c.text = append(c.text[:0], text...)
		c.last = parseScalar(text)
	}
	return c.last
}
