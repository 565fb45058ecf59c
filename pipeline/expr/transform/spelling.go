package transform

import (
	"bytes"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/timezone"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// Casts from text accept the spellings that SQL engines do, which are more than a file's reader takes.

// parse is convert for a value that may be text.
func (c *compiler) parse(e *sqlparse.Expr, v value, t columnar.Type) value {
	return c.convert(e, c.respell(e, v, t, false), t)
}

// respell rewrites the texts that stand for values of t in the spelling of CSV, and leaves any other. With
// cut, it drops a time of day or a zone that t cannot hold.
func (c *compiler) respell(e *sqlparse.Expr, v value, t columnar.Type, cut bool) value {
	var rewrite func(text []byte) string // returns "" to keep the text
	switch {
	case v.Type.Kind != columnar.String || v.isNull() || v.unbound:
		return v
	case isNumber(t):
		rewrite = func(text []byte) string { return respellNumber(text, isInteger(t)) }
	case t.Kind == columnar.Bool:
		rewrite = func(text []byte) string { return booleans[string(bytes.ToLower(text))] }
	case t.Kind == columnar.UUID:
		rewrite = respellUUID
	case t.Kind.Temporal():
		var scratch columnar.Vector
		rewrite = func(text []byte) string {
			scratch.Reset(t)
			if scratch.Parse(t, text) == nil {
				return ""
			}
			return respellMoment(text, t.Kind.Micros(), cut)
		}
	default:
		return v
	}

	return c.strict(e, v.Type, []value{v}, rowwise(func(r *row) {
		if text := rewrite(r.text(0)); text == "" {
			r.putPart(r.text(0))
		} else {
			r.putText(append(r.Data, text...))
		}
	}))
}

var booleans = map[string]string{"t": "true", "y": "true", "yes": "true", "1": "true", "f": "false", "n": "false", "no": "false", "0": "false"}

const spaces = " \t\n\v\f\r"

func isDigit(b byte) bool { return b-'0' < 10 }

// respellNumber removes surrounding spaces and underscores between digits, and reads 0x1F and 0b11.
func respellNumber(text []byte, integer bool) string {
	trimmed := bytes.Trim(text, spaces)
	if integer && len(trimmed) > 2 && len(trimmed) < 200 && trimmed[0] == '0' && strings.IndexByte("xXbB", trimmed[1]) >= 0 {
		if n, ok := new(big.Int).SetString(string(trimmed), 0); ok {
			return n.String()
		}
	}

	if len(trimmed) == len(text) && bytes.IndexByte(text, '_') < 0 {
		return ""
	}

	var plain strings.Builder
	for i, b := range trimmed {
		if b != '_' || i == 0 || i == len(trimmed)-1 || !isDigit(trimmed[i-1]) || !isDigit(trimmed[i+1]) {
			plain.WriteByte(b)
		}
	}
	return plain.String()
}

func respellUUID(text []byte) string {
	if len(text) == 36 && text[8] == '-' {
		return ""
	}
	if len(text) > 2 && text[0] == '{' && text[len(text)-1] == '}' {
		text = text[1 : len(text)-1]
	}
	x := bytes.ReplaceAll(text, []byte("-"), nil)
	if len(x) != 32 {
		return ""
	}
	return fmt.Sprintf("%s-%s-%s-%s-%s", x[:8], x[8:12], x[12:16], x[16:20], x[20:])
}

const (
	datePattern = `(\d{4})([-/ ])(\d\d?)([-/ ])(\d\d?)`
	timePattern = `(\d\d?):(\d\d?)(?::(\d\d?)(\.\d+)?)?(Z|[-+]\d\d(?::?\d\d)?| [A-Za-z][\w/+-]*)?`
)

var momentPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\s*(?:` + datePattern + `(?:[T ]|\s*$))?\s*(?:` + timePattern + `)?\s*$`)
})

// respellMoment writes a date, time or timestamp with the parts that kind has.
func respellMoment(text []byte, kind columnar.Kind, cut bool) string {
	m := momentPattern().FindStringSubmatch(string(text))
	if m == nil || m[2] != m[4] { // a date's two separators must be the same
		return ""
	}

	hasDate := m[1] != ""
	hasClock := m[6] != ""
	if kind == columnar.Time && !hasClock {
		return ""
	}
	if kind != columnar.Time && !hasDate {
		return ""
	}

	n := func(group int) int {
		value, _ := strconv.Atoi(m[group]) // 0 if it is absent
		return value
	}
	date := fmt.Sprintf("%s-%02d-%02d", m[1], n(3), n(5))
	clock := fmt.Sprintf("%02d:%02d:%02d%s", n(6), n(7), n(8), m[9])

	// 24:00 is the start of the next day.
	if day, err := time.Parse(time.DateOnly, date); err == nil && strings.TrimRight(clock, ".:0") == "24" && kind != columnar.Date {
		date = day.AddDate(0, 0, 1).Format(time.DateOnly)
		clock = "00:00:00"
	}

	offset, ok := zoneOffset(m[10], date+" "+clock)
	if !ok || n(6) > 24 || n(7) > 59 || n(8) > 59 {
		return ""
	}

	losesZone := offset != "Z" && kind != columnar.TimestampTZ
	losesClock := kind == columnar.Date && strings.Trim(clock, ".:0") != ""
	losesDate := kind == columnar.Time && hasDate
	if !cut && (losesZone || losesClock || losesDate) {
		return ""
	}

	switch kind {
	case columnar.Date:
		return date
	case columnar.Time:
		return clock
	case columnar.Timestamp:
		return date + " " + clock
	}
	return date + " " + clock + offset
}

// zoneOffset returns the offset of a zone at a local time, which is "Z" for none.
func zoneOffset(zone, local string) (_ string, ok bool) {
	name, named := strings.CutPrefix(zone, " ")
	if strings.Trim(zone, "Z+-:0") == "" || strings.EqualFold(name, "UTC") {
		return "Z", true
	}
	if !named {
		return zone, true
	}

	location := timezone.Load(name)
	if location == nil {
		return "", false
	}
	t, err := time.ParseInLocation(time.DateTime, local, location)
	return t.Format("Z07:00"), err == nil
}
