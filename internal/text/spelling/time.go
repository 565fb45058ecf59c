package spelling

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// moment holds the fields of a date and time; columnar's parsers check their ranges. time.Parse is
// not used, because it drops excess fractional digits and reads unknown zone names as UTC.
type moment struct {
	year, month, day, hour, minute, second int
	fraction, zone                         []byte
}

var (
	months   = bytes.Fields([]byte("January February March April May June July August September October November December"))
	weekdays = bytes.Fields([]byte("Monday Tuesday Wednesday Thursday Friday Saturday Sunday"))
	halves   = bytes.Fields([]byte("AM PM"))
	utcNames = bytes.Fields([]byte("Z UTC GMT"))

	// The first inferredDates formats are safe to infer. The others might be versions or numbers.
	dateFormats  = []string{"%Y-%m-%d", "%Y/%m/%d", "%d %b %Y", "%d-%b-%Y", "%b %d, %Y", "%b %d %Y", "%a, %d %b %Y", "%a %b %d %Y", "%Y.%m.%d", "%Y%m%d"}
	clockFormats = []string{"%I:%M:%S %p", "%H:%M:%S", "%I:%M %p", "%H:%M"}
)

const inferredDates = 8

// Temporal appends the canonical text of an unambiguous date, time or timestamp and returns its
// microsecond kind, or 0. Spellings that could be something else, such as 10:30 or 20260304, are
// recognized only if the type is declared.
func Temporal(dst, text []byte, declared bool) ([]byte, columnar.Kind) {
	var m moment
	if rest, ok := m.matchAny(clockFormats, text); ok {
		if len(rest) > 0 || !declared && bytes.Count(text, []byte(":")) < 2 {
			return dst, 0
		}
		return m.append(dst, columnar.Time), columnar.Time
	}
	formats := dateFormats
	if !declared {
		formats = formats[:inferredDates]
	}
	rest, ok := m.matchAny(formats, text)
	kind := columnar.Date
	if ok && len(rest) > 0 && (rest[0] == ' ' || rest[0] == 'T') {
		kind = columnar.Timestamp
		if rest, ok = m.matchAny(clockFormats, rest[1:]); ok && len(rest) > 0 {
			kind = columnar.TimestampTZ
			rest, ok = m.matchAny([]string{" +0000 %Z", "%z", " %z"}, rest)
			if bytes.HasPrefix(rest, []byte(" (")) && bytes.HasSuffix(rest, []byte(")")) { // JavaScript adds the zone's name
				rest = nil
			}
		}
	}
	// 1042-1-3 is more likely a part number than a date.
	isCode := !declared && kind == columnar.Date && (m.year < 1900 || m.year > 2199) && m.year != 9999
	if !ok || len(rest) > 0 || isCode {
		return dst, 0
	}
	return m.append(dst, kind), kind
}

func (m *moment) matchAny(formats []string, text []byte) (rest []byte, ok bool) {
	before := *m
	for _, format := range formats {
		if rest, ok = m.match(format, text); ok {
			return rest, true
		}
		*m = before
	}
	return nil, false
}

// match reads the start of text in a format that CheckFormat accepts.
func (m *moment) match(format string, text []byte) (rest []byte, ok bool) {
	half := 0
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			if len(text) == 0 || text[0] != format[i] {
				return nil, false
			}
			text = text[1:]
			continue
		}
		i++
		least := 1 // adjacent fields need all their digits: 2026111 is ambiguous
		if strings.HasPrefix(format[i+1:], "%") || i >= 3 && format[i-3] == '%' {
			least = 2
		}
		switch format[i] {
		case 'Y':
			m.year, text, ok = number(text, 4, 4)
		case 'y':
			m.year, text, ok = number(text, 2, 2)
			m.year = 1969 + (m.year+31)%100 // as in POSIX
		case 'm':
			m.month, text, ok = number(text, least, 2)
		case 'b', 'B':
			m.month, text, ok = name(text, months)
		case 'a', 'A':
			_, text, ok = name(text, weekdays)
		case 'd':
			m.day, text, ok = number(text, least, 2)
		case 'H', 'I':
			m.hour, text, ok = number(text, least, 2)
		case 'p':
			half, text, ok = name(text, halves)
		case 'M':
			m.minute, text, ok = number(text, 2, 2)
		case 'S':
			m.second, text, ok = number(text, 2, 2)
			if len(text) > 1 && (text[0] == '.' || text[0] == ',') && text[1]-'0' <= 9 && !strings.Contains(format, "%f") {
				m.fraction, text, _ = span(text[1:], digits)
			}
		case 'f':
			m.fraction, text, ok = span(text, digits)
		case 'z', 'Z':
			m.zone, text, ok = zone(text)
		case '%':
			text, ok = bytes.CutPrefix(text, []byte("%"))
		}
		if !ok {
			return nil, false
		}
	}
	if half != 0 {
		ok = 1 <= m.hour && m.hour <= 12
		m.hour = m.hour%12 + 12*(half-1)
	}
	return text, ok
}

// zone matches UTC or an offset from it, and returns that in ISO 8601. GMT+2 is two hours ahead, as everywhere
// but in POSIX and in the names of Etc/GMT+2.
func zone(text []byte) (iso, rest []byte, ok bool) {
	which, text, isNamed := name(text, utcNames)
	hasSign := len(text) > 1 && (text[0] == '+' || text[0] == '-')
	if !hasSign || which == 1 {
		return utcNames[0], text, isNamed
	}

	offset, rest, ok := span(text[1:], ":"+digits)
	if hours, _, _ := bytes.Cut(offset, []byte(":")); isNamed && len(hours) == 1 {
		return slices.Concat(text[:1], []byte("0"), offset), rest, ok
	}
	return text[:1+len(offset)], rest, ok
}

const digits = "0123456789"

func span(text []byte, of string) (prefix, rest []byte, ok bool) {
	rest = bytes.TrimLeft(text, of)
	return text[:len(text)-len(rest)], rest, len(rest) < len(text)
}

func number(text []byte, least, most int) (value int, rest []byte, ok bool) {
	n := 0
	for ; n < min(most, len(text)) && text[n]-'0' <= 9; n++ {
		value = 10*value + int(text[n]-'0')
	}
	return value, text[n:], n >= least
}

// name matches one of names or its first three letters, in any case, and returns its number from 1.
func name(text []byte, names [][]byte) (number int, rest []byte, ok bool) {
	for i, full := range names {
		for _, n := range [...]int{len(full), min(3, len(full))} {
			if len(text) >= n && bytes.EqualFold(text[:n], full[:n]) {
				return i + 1, text[n:], true
			}
		}
	}
	return 0, text, false
}

func (m *moment) append(dst []byte, k columnar.Kind) []byte {
	dst = slices.Grow(dst, len("2006-01-02 15:04:05.")+len(m.fraction)+len(m.zone))
	pair := func(n int, after string) { dst = append(append(dst, digits[n/10], digits[n%10]), after...) }
	if k != columnar.Time {
		pair(m.year/100, "")
		pair(m.year%100, "-")
		pair(m.month, "-")
		pair(m.day, "")
		if k == columnar.Date {
			return dst
		}
		dst = append(dst, ' ')
	}
	pair(m.hour, ":")
	pair(m.minute, ":")
	pair(m.second, "")
	if len(m.fraction) > 0 {
		dst = append(append(dst, '.'), m.fraction...)
	}
	return append(dst, m.zone...)
}

// CheckFormat verifies that a strptime format has the fields that a kind needs, and none that the
// kind would drop. The format of a number is Number with a currency sign or a unit.
func CheckFormat(format string, k columnar.Kind) error {
	if format == Epoch && (k.Micros() == columnar.Timestamp || k.Micros() == columnar.TimestampTZ) {
		return nil
	}
	if format == Epoch {
		return errors.New("reads seconds since 1970; declare the column as timestamptz")
	}
	if IsNumber(k) {
		return checkAmountFormat(format)
	}
	if strings.Contains(strings.ReplaceAll(format, "%%", ""), Number) {
		return errors.New("has %n, which stands for a number; declare the column as a decimal")
	}
	const known = "YymbBdaAHIpMSfzZ"
	seen := ""
	for _, after := range strings.Split(strings.ReplaceAll(format, "%%", ""), "%")[1:] {
		if after == "" || !strings.Contains(known, after[:1]) {
			return fmt.Errorf("has the unknown directive %%%.1s; use%s", after, strings.Replace(known, "", " %", len(known)))
		}
		if strings.Contains(seen, after[:1]) {
			return fmt.Errorf("has %%%.1s twice; note that %%m is the month and %%M the minute", after)
		}
		seen += after[:1]
	}
	has := func(directives string) bool { return strings.ContainsAny(seen, directives) }
	switch k = k.Micros(); {
	case !k.Temporal():
		return errors.New("applies only to numbers, dates, times and timestamps")
	case k != columnar.Time && !(has("Yy") && has("mbB") && has("d")):
		return errors.New(`needs a year, a month and a day, as in "%d.%m.%Y"`)
	case k == columnar.Time && (has("YymbBd") || !has("HI")):
		return errors.New(`needs an hour and no date, as in "%H.%M"`)
	case k == columnar.Date && has("HIMSf"):
		return errors.New("has a time of day, which a date cannot hold; declare the column as timestamp")
	case has("I") != has("p"):
		return errors.New("needs both %I and %p for a 12-hour clock; use %H for a 24-hour clock")
	case has("zZ") != (k == columnar.TimestampTZ):
		return errors.New("does not match the type; use timestamptz with %z or a zone, and other types without it")
	}
	return nil
}
