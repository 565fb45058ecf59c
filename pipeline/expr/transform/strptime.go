package transform

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// The fields of a timestamp that strptime reads.
const (
	yearField = iota
	monthField
	dayField
	hourField
	minuteField
	secondField
	microsField
	halfField   // 1 for AM, 2 for PM
	offsetField // in seconds
	weekdayField
	timeFields
)

// A fieldReader reads a value from the start of a text, and returns its length in bytes, or 0.
type fieldReader func(text []byte) (value int64, size int)

type specifier struct {
	field int
	read  fieldReader
}

// specifiers follows DuckDB, which reads the same formats more loosely than a column's format option.
var specifiers = map[string]specifier{
	"%Y": {yearField, readDigits(4, 1, 9999)},
	"%y": {yearField, readShortYear},
	"%m": {monthField, readDigits(2, 1, 12)},
	"%b": {monthField, readName("Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")},
	"%B": {monthField, readName("January February March April May June July August September October November December")},
	"%d": {dayField, readDigits(2, 1, 31)},
	"%a": {weekdayField, readName("Mon Tue Wed Thu Fri Sat Sun")},
	"%A": {weekdayField, readName("Monday Tuesday Wednesday Thursday Friday Saturday Sunday")},
	"%H": {hourField, readDigits(2, 0, 23)},
	"%I": {hourField, readDigits(2, 1, 12)},
	"%p": {halfField, readName("AM PM")},
	"%M": {minuteField, readDigits(2, 0, 59)},
	"%S": {secondField, readDigits(2, 0, 59)},
	"%f": {microsField, readFraction},
	"%z": {offsetField, readOffset},
}

var formatPiece = regexp.MustCompile(`%-[mdH]|%.?|[\s\v]+|[^%\s\v]+`)

func parseTimestamp(c *compiler, e *sqlparse.Expr, args []value) value {
	if !c.isFixed(e.Args[1], args[1]) {
		return value{}
	}

	var steps []specifier
	var seen [timeFields]bool
	for _, piece := range formatPiece.FindAllString(args[1].text(), -1) {
		step, known := specifiers[strings.Replace(piece, "%-", "%", 1)]
		switch {
		case piece[0] != '%' || piece == "%%":
			step = specifier{weekdayField, readLiteral(strings.TrimPrefix(piece, "%"))} // its value is ignored too
		case !known:
			return c.fail(e.Args[1], "unsupported specifier %s; use %%Y %%y %%m %%d %%H %%I %%M %%S %%f %%p %%a %%A %%b %%B or %%z, or to_timestamp for seconds since 1970", piece)
		case seen[step.field]:
			return c.fail(e.Args[1], "%s repeats a field; note that %%m is the month and %%M the minute", piece)
		default:
			seen[step.field] = true
		}
		steps = append(steps, step)
	}

	t := microsType
	if seen[offsetField] {
		t = instantType
	}

	reason := "is not a valid time in the format " + sqlparse.QuoteString(args[1].text())
	return c.strict(e, t, args[:1], rowwise(func(r *row) {
		if micros, ok := readTimestamp(steps, r.text(0)); ok {
			r.putTimestamp(micros)
		} else if e.Text == "try_strptime" {
			r.putNull()
		} else {
			r.refuse(r.text(0), reason)
		}
	}))
}

func readTimestamp(steps []specifier, text []byte) (micros int64, ok bool) {
	f := [timeFields]int64{yearField: 1900, monthField: 1, dayField: 1}
	text = skipSpaces(text)
	for _, step := range steps {
		value, size := step.read(text)
		if size == 0 {
			return 0, false
		}
		f[step.field] = value
		text = text[size:]
	}

	if f[halfField] != 0 {
		if f[hourField] > 12 {
			return 0, false
		}
		f[hourField] = f[hourField]%12 + 12*(f[halfField]-1)
	}

	days, ok := civilDays(f[yearField], f[monthField], f[dayField])
	seconds := f[hourField]*3600 + f[minuteField]*60 + f[secondField] - f[offsetField]
	return days*microsPerDay + seconds*microsPerSecond + f[microsField], ok && len(skipSpaces(text)) == 0
}

// readLiteral lets white space match any run of it.
func readLiteral(piece string) fieldReader {
	if strings.Trim(piece, spaces) == "" {
		return func(text []byte) (int64, int) { return 0, len(text) - len(skipSpaces(text)) }
	}
	return func(text []byte) (int64, int) { return 0, len(text) - len(bytes.TrimPrefix(text, []byte(piece))) }
}

// skipSpaces is bytes.TrimLeft for spaces, without building their set on each call.
func skipSpaces(text []byte) []byte {
	for len(text) > 0 && text[0] <= ' ' && strings.IndexByte(spaces, text[0]) >= 0 {
		text = text[1:]
	}
	return text
}

func leadingDigits(text []byte, width int) (value int64, size int) {
	for ; size < min(width, len(text)) && isDigit(text[size]); size++ {
		value = 10*value + int64(text[size]-'0')
	}
	return value, size
}

func readDigits(width int, least, most int64) fieldReader {
	return func(text []byte) (int64, int) {
		if value, size := leadingDigits(text, width); least <= value && value <= most {
			return value, size
		}
		return 0, 0
	}
}

// readShortYear reads two digits as a year from 1969 to 2068.
func readShortYear(text []byte) (int64, int) {
	year, size := leadingDigits(text, 2)
	return 1969 + (year+31)%100, size
}

func readFraction(text []byte) (int64, int) {
	micros, size := leadingDigits(text, 6)
	for range 6 - size {
		micros *= 10
	}
	return micros, size
}

// readName yields the number of a name, from 1.
func readName(list string) fieldReader {
	names := bytes.Fields([]byte(list))
	return func(text []byte) (int64, int) {
		for i, name := range names {
			if len(text) >= len(name) && bytes.EqualFold(text[:len(name)], name) {
				return int64(i) + 1, len(name)
			}
		}
		return 0, 0
	}
}

var offsetPattern = regexp.MustCompile(`^[-+]\d\d(:?\d\d)?`)

func readOffset(text []byte) (int64, int) {
	offset := offsetPattern.Find(text)
	if offset == nil {
		return 0, 0
	}
	hours, _ := leadingDigits(offset[1:], 2)
	minutes, _ := leadingDigits(bytes.TrimLeft(offset[3:], ":"), 2)
	seconds := hours*3600 + minutes*60
	if offset[0] == '-' {
		seconds = -seconds
	}
	return seconds, len(offset)
}
