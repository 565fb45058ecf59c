package xlsx

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/plainnumber"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// Excel's limits for a cell.
const (
	maxCellUnits = 32_767 // of text, in UTF-16
	maxDigits    = 15     // significant ones
	minMagnitude = 2.2251e-308
	maxMagnitude = 9.99999999999999e307
	maxExponent  = 307 // a plain number with no more decimal places is at least minMagnitude

	// firstDay is 1900-03-01, in days since 1970. Excel has no dates before 1900, and programs disagree
	// about its first two months, because Excel counts a 29 February.
	firstDay = leapDay1900 + 1 - unixEpoch
)

// generalWidth is the most characters that the number format General shows.
const generalWidth = 11

// cell adds the next value of column c to the current row. NULL has no cell. A value that Excel
// would change if it were a number or a date becomes text.
func (p *part) cell(c int, b *columnar.Batch, cursor *columnar.Cursor) (err error) {
	if cursor.IsNull() {
		cursor.Skip()
		return nil
	}

	column := &p.columns[c]
	if column.Type.Kind.Nested() {
		p.scratch, err = p.json.Append(p.scratch[:0], b, cursor)
		if err != nil {
			return err
		}
		return p.textCell(c, textStyle, p.scratch)
	}

	i, _ := cursor.Next()
	v := cursor.Vector()
	switch kind := column.Type.Kind; {
	case kind == columnar.Binary:
		p.scratch = p.output.binary.Append(p.scratch[:0], b.Bytes(v.Str[i]))
		return p.textCell(c, textStyle, p.scratch)
	case spelling.IsNumberText(column):
		return p.decimalCell(c, b.Bytes(v.Str[i]))
	case kind.Spans():
		return p.textCell(c, textStyle, b.Bytes(v.Str[i]))
	}
	return p.scalarCell(c, v, i)
}

// scalarCell adds value i of a vector whose type has a fixed size.
func (p *part) scalarCell(c int, v *columnar.Vector, i int) error {
	t := p.columns[c].Type
	text, err := v.Append(p.scratch[:0], t, i)
	if err != nil {
		return &format.DataError{Offset: format.Unplaced, Reason: advice.Textf("a value %s", err.Error())}
	}
	p.scratch = text

	switch t.Kind {
	case columnar.Bool:
		p.boolCell(c, v.Bool[i])
		return nil
	case columnar.Float32:
		return p.floatCell(c, float64(v.F32[i]), text)
	case columnar.Float64:
		return p.floatCell(c, v.F64[i], text)
	case columnar.Date:
		return p.dateCell(c, v.I32[i], text)
	case columnar.Time, columnar.Timestamp, columnar.TimestampTZ, columnar.TimeNS, columnar.TimestampNS, columnar.TimestampTZNS:
		return p.timeCell(c, v.I64[i], text)
	case columnar.UUID:
		return p.textCell(c, textStyle, text)
	}
	return p.decimalCell(c, text)
}

func (p *part) boolCell(c int, value bool) {
	p.beginCell(c, generalStyle, len("FALSE"))
	if value {
		p.xml = append(p.xml, ` t="b"><v>1</v></c>`...)
	} else {
		p.xml = append(p.xml, ` t="b"><v>0</v></c>`...)
	}
}

// decimalCell adds an integer or a decimal, in a format that shows all its decimal places.
func (p *part) decimalCell(c int, text []byte) error {
	whole, fraction, isPlain := plainnumber.Split(text)
	if !isPlain || !keepsDigits(whole, fraction) {
		return p.textCell(c, textStyle, text)
	}

	p.numberCell(c, decimalStyle(len(fraction)), len(text), text)
	return nil
}

// keepsDigits reports whether Excel keeps a number with these digits before and after its point.
// Zeros at the end of an integer count, so that all identifiers of one length are treated alike.
func keepsDigits(whole, fraction []byte) bool {
	whole = bytes.TrimLeft(whole, "0")
	fraction = bytes.TrimRight(fraction, "0")
	if len(whole) > 0 {
		return len(whole)+len(fraction) <= maxDigits
	}
	return len(bytes.TrimLeft(fraction, "0")) <= maxDigits && len(fraction) <= maxExponent
}

// floatCell adds a float. A cell holds a float64, so only the range matters, not the digits.
func (p *part) floatCell(c int, value float64, text []byte) error {
	size := math.Abs(value)
	inRange := size == 0 || minMagnitude <= size && size <= maxMagnitude // false for NaN
	if !inRange {
		return p.textCell(c, textStyle, text)
	}

	p.numberCell(c, generalStyle, min(len(text), generalWidth), text)
	return nil
}

// dateCell adds a date, given in days since 1970.
func (p *part) dateCell(c int, days int32, text []byte) error {
	if days < firstDay {
		return p.textCell(c, textStyle, text)
	}

	p.serialCell(c, dateStyle, float64(days+unixEpoch))
	return nil
}

// timeCell adds a time or a timestamp, given in the unit of its column.
func (p *part) timeCell(c int, value int64, text []byte) error {
	kind := p.columns[c].Type.Kind
	micros := value
	if kind.IsNanos() {
		micros = value / 1000
	}

	hasNanos := kind.IsNanos() && value%1000 != 0
	if hasNanos || micros < firstDay*dayMicros {
		return p.textCell(c, textStyle, text)
	}

	if kind.Micros() != columnar.Time {
		micros += unixEpoch * dayMicros
	}
	days, isExact := serialOf(micros)
	if !isExact {
		return p.textCell(c, textStyle, text)
	}

	p.serialCell(c, timeStyle(kind.Micros(), micros%1_000_000 != 0), days)
	return nil
}

const dayMicros = 1000 * dayMillis

// serialOf converts microseconds to days, and reports whether the result still identifies them. A
// float64 tells milliseconds apart in every year, but microseconds only until 2079.
func serialOf(micros int64) (days float64, isExact bool) {
	whole := float64(micros / dayMicros)
	ofDay := float64(micros % dayMicros)
	days = whole + ofDay/dayMicros
	return days, micros%1000 == 0 || math.Round((days-whole)*dayMicros) == ofDay
}

// serialCell adds a date or time as Excel stores it: in days since 1899-12-30.
func (p *part) serialCell(c int, s style, days float64) {
	p.scratch = columnar.AppendFloat64(p.scratch[:0], days)
	p.numberCell(c, s, s.width(), p.scratch)
}

func (p *part) numberCell(c int, s style, width int, number []byte) {
	p.beginCell(c, s, width)
	p.xml = append(p.xml, "><v>"...)
	p.xml = append(p.xml, number...)
	p.xml = append(p.xml, "</v></c>"...)
}

// textCell adds an inline string, which no program evaluates as a formula.
func (p *part) textCell(c int, s style, text []byte) error {
	if !utf8.Valid(text) {
		bad := &format.DataError{Offset: format.Unplaced, Value: string(text), Reason: advice.Plain("is not valid UTF-8, which a workbook requires")}
		bad.Advice = advice.DeclareAs("binary")
		return bad
	}
	if len(text) > maxCellUnits && utf16Units(text) > maxCellUnits {
		return refuse(fmt.Sprintf("a value has %d characters, but a cell holds at most %d", utf16Units(text), maxCellUnits),
			"shorten it or leave the column out with %s, or use %s", advice.Key("select"), adviceCSV)
	}

	p.beginCell(c, s, displayWidth(text))
	p.xml = append(p.xml, ` t="inlineStr"><is>`...)
	p.xml = appendInlineString(p.xml, text)
	p.xml = append(p.xml, "</is></c>"...)
	return nil
}

// beginCell adds a cell's start tag, without its closing bracket. width is that of the value as shown.
func (p *part) beginCell(c int, s style, width int) {
	p.widths[c] = max(p.widths[c], width)

	p.xml = append(p.xml, `<c r="`...)
	p.xml = appendColumnName(p.xml, c)
	p.xml = append(p.xml, rowNumberMark)
	p.xml = append(p.xml, `" s="`...)
	p.xml = strconv.AppendInt(p.xml, int64(s), 10)
	p.xml = append(p.xml, '"')
}

// appendColumnName appends the letters of a column: A for 0, and AA for 26.
func appendColumnName(dst []byte, c int) []byte {
	if c >= 26 {
		dst = appendColumnName(dst, c/26-1)
	}
	return append(dst, byte('A'+c%26))
}
