package jsontext

import (
	"encoding/binary"
	"math"
	"math/bits"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// Most members of most objects are plain: their keys and values are written as programs write them, without escapes and needless
// zeros, and the column takes them. Here such members and elements are read fast, at any depth. What is not plain is left as it is, for
// the methods that know every form, and every fault.

// plain appends the members at the spot to the vectors of their columns as long as their keys are plain. It tells how many it read,
// and whether there are more. The spot is where the next one begins.
func (d *Decoder) plain(m *members, into []columnar.Vector, row, depth int) (read int, more bool, err fault) {
	b, at, last := d.B[:cap(d.B)], d.At-1, m.last
	for before := uint64(b[at]); ; before = ',' { // what precedes the member: of the first one it is passed already
		if before == ',' && string(b[at:at+2]) == ", " { // as Python writes it
			at++
			before = ' '
		}

		w, column := windowAt(b, at), last.next
		if !column.follows(w, before) {
			if before == ',' && w[0] != ',' {
				d.At, m.last = at, last
				more, err = d.more('}')
				return read, more, err
			}
			if column, at = m.seek(last, b, at); column == nil {
				break
			}
		}
		if column.index < 0 {
			if at, err = d.pass(b, at+column.size, depth); err != nil {
				return read, false, err
			}
			last = column
			continue
		}
		v := &into[column.index]
		if v.Rows() != row {
			break
		}
		at += column.size
		if w = windowAt(b, at); w[0] == ' ' {
			at++
			w = windowAt(b, at)
		}
		end := 0
		switch column.form {
		case formText:
			if w[0] == '"' {
				end = plainText(b, at+1, v)
			}
		case formInt64:
			if value, size := column.fixed(w); size > 0 {
				v.I64 = append(v.I64, value)
				v.Valid = append(v.Valid, 1)
				end = at + size
			}
		case formInt32:
			if value, size := column.fixed(w); size > 0 {
				v.I32 = append(v.I32, int32(value))
				v.Valid = append(v.Valid, 1)
				end = at + size
			}
		case formStruct, formList: // other reads them
		default:
			if size := column.plain(w, v); size > 0 {
				v.Valid = append(v.Valid, 1)
				end = at + size
			}
		}
		if end == 0 {
			d.At = at
			if end, err = d.other(column, v, depth); err != nil {
				return read, false, err
			}
			b = d.B[:cap(d.B)]
		}
		at, last = end, column
		read++

		if b[at] == '}' {
			d.At = at + 1
			return read, false, nil
		}
	}
	d.At, m.last = at+1, last
	return read, true, nil
}

// pass passes the value at a spot, or behind white space there, and gives its end.
func (d *Decoder) pass(b []byte, at, depth int) (end int, err fault) {
	if b[at] == ' ' {
		at++
	}
	switch c := b[at]; {
	case c == '"':
		if end, _ = plainUntil(b, at+1); b[end] == '"' {
			return end + 1, nil
		}
	case c-'0' <= 9:
		if _, _, size := numberAt((*numberWindow)(windowAt(b, at)[:])); size > 0 {
			return at + size, nil
		}
	}
	d.At = at
	d.Space()
	err = d.skip(depth + 1)
	return d.At, err
}

// skip passes a value that is not exported, in which a bare NaN does no harm.
func (d *Decoder) skip(depth int) fault {
	d.NonFinite = true
	err := d.Scanner.Value(depth)
	d.NonFinite = false
	return err
}

// other appends a value that is nested or not plain, or not at the spot but behind white space, and gives its end.
func (d *Decoder) other(column *member, v *columnar.Vector, depth int) (end int, err fault) {
	switch c := d.Space(); {
	case c == '{' && column.form == formStruct:
		err = d.object(&column.fields, v, depth+1)
	case c == '[' && column.form == formList:
		err = d.list(&column.fields.members[0], v, depth+1)
	case c == 'n' && !column.column.Required && string(d.B[d.At:d.At+4]) == "null":
		v.Null()
		return d.At + 4, nil
	default:
		err = d.value(column, v, depth+1)
		return d.At, err
	}

	if err != nil {
		err = d.inColumn(err, column.column, true)
	}
	return d.At, err
}

// element appends the element at the spot of an array that is nested so deep.
func (d *Decoder) element(element *member, v *columnar.Vector, depth int) fault {
	if !d.words {
		return d.value(element, v, depth+1)
	}

	b := d.B[:cap(d.B)]
	switch w := windowAt(b, d.At); {
	case element.form == formText && w[0] == '"':
		if end := plainText(b, d.At+1, v); end > 0 {
			d.At = end
			return nil
		}
	case element.form == formStruct && w[0] == '{':
		return d.inColumn(d.object(&element.fields, v, depth+1), element.column, true)
	default:
		if size := element.plain(w, v); size > 0 {
			v.Valid = append(v.Valid, 1)
			d.At += size
			return nil
		}
	}

	end, err := d.other(element, v, depth)
	d.At = end
	return err
}

// form is how a column's plain values are written.
type form uint8

const (
	formOther form = iota // there are none
	formInt32
	formInt64
	formFloat64
	formInt128
	formDate
	formTimestamp
	formInstant
	formText
	formBool
	formStruct
	formList
)

var forms = [...]form{columnar.Bool: formBool, columnar.Int8: formInt32, columnar.Int16: formInt32, columnar.Int32: formInt32, columnar.Int64: formInt64,
	columnar.Uint8: formInt32, columnar.Uint16: formInt32, columnar.Uint32: formInt32, columnar.Uint64: formInt64, columnar.Float64: formFloat64,
	columnar.Decimal: formInt128, columnar.Date: formDate, columnar.Timestamp: formTimestamp, columnar.TimestampTZ: formInstant, columnar.String: formText,
	columnar.Struct: formStruct, columnar.List: formList, columnar.TimestampTZNS: formOther}

// plainForm is what plain values of a column are.
type plainForm struct {
	form        form
	least, most uint64 // of a number, unscaled: without its sign, if it has one, or has none
	scale       int

	inferred, strict bool // the type is inferred; each value must also confirm it
}

func (d *Decoder) newPlainForm(c *columnar.Column) plainForm {
	t := c.Type
	p := plainForm{form: forms[t.Kind], scale: t.Scale, inferred: d.inferred(c)}
	p.strict = p.inferred && d.policy.Strict

	switch {
	case c.Unused, t.Kind.Temporal() && c.Notation != nil:
		p.form = formOther
	case t.Kind == columnar.Decimal:
		digits := t.Precision
		if p.strict {
			digits = max(0, format.ConfirmedDigits(t))
		}
		p.most = powers[min(digits, columnar.Narrow)] - 1
		p.least = p.most
		if t.Precision <= columnar.Narrow {
			p.form = formInt64
		}
	case columnar.Int8 <= t.Kind && t.Kind <= columnar.Int64:
		p.least = 1 << (8<<(t.Kind-columnar.Int8) - 1)
		p.most = p.least - 1
	case columnar.Uint8 <= t.Kind && t.Kind <= columnar.Uint64:
		p.most = math.MaxUint64 >> (64 - 8<<(t.Kind-columnar.Uint8))
	}
	return p
}

// plainText appends the string whose text is at the spot, if it has no escapes, and gives its end; 0 if it is not plain.
func plainText(b []byte, at int, v *columnar.Vector) (end int) {
	high := uint64(0)
	for end = at; ; end += 8 {
		w := load(b, end)
		stop := stops(w)
		if stop == 0 {
			high |= w
			continue
		}
		high |= w & (stop ^ (stop - 1))
		end += bits.TrailingZeros64(stop) >> 3
		break
	}
	if b[end] != '"' || high&each80 != 0 && !utf8.Valid(b[at:end]) {
		return 0
	}
	v.AddSpan(span(at, end-at))
	return end + 1
}

// plain appends the value that a window begins with, but for its validity, and gives its size; 0 if it is not plain.
func (m *member) plain(w *window, v *columnar.Vector) (size int) {
	switch m.form {
	case formInt32:
		var value int64
		if value, size = m.fixed(w); size > 0 {
			v.I32 = append(v.I32, int32(value))
		}
	case formInt64:
		var value int64
		if value, size = m.fixed(w); size > 0 {
			v.I64 = append(v.I64, value)
		}
	case formInt128:
		var value int64
		if value, size = m.fixed(w); size > 0 {
			v.I128 = append(v.I128, columnar.Int128Of(value))
		}
	case formFloat64:
		var value float64
		if value, size = plainFloat(w); size == 0 || m.inferred && !m.acceptsFloat(w[:size]) {
			return 0
		}
		v.F64 = append(v.F64, value)
	case formInstant:
		size = plainInstant(w, v)
	case formDate:
		if days, err := columnar.ParseDate(w[1:11]); err == nil && w[0] == '"' && w[11] == '"' {
			v.I32 = append(v.I32, days)
			size = 12
		}
	case formTimestamp:
		size = plainTimestamp(w, v)
	case formBool:
		size = plainBool(w, v)
	}
	return size
}

func plainBool(w *window, v *columnar.Vector) (size int) {
	switch {
	case string(w[:4]) == "true":
		size = 4
	case string(w[:5]) == "false":
		size = 5
	default:
		return 0
	}
	v.Bool = append(v.Bool, size == 4)
	return size
}

// plainTimestamp takes fractions of at most six digits.
func plainTimestamp(w *window, v *columnar.Vector) (size int) {
	const least, most = len(`"YYYY-MM-DD hh:mm:ss`), len(`"YYYY-MM-DD hh:mm:ss.ffffff`)
	for size = least; w[size] != '"'; size++ {
		if size == most {
			return 0
		}
	}
	micros, err := columnar.ParseTimestamp(w[1:size])
	if err != nil || w[0] != '"' {
		return 0
	}
	v.I64 = append(v.I64, micros)
	return size + 1
}

// plainInstant takes the timestamps of format.ParseInstant.
func plainInstant(w *window, v *columnar.Vector) (size int) {
	const least, most = len(`"YYYY-MM-DD hh:mm:ssZ`), len(`"YYYY-MM-DD hh:mm:ss.ffffff+hh:mm`)
	for size = least; w[size] != '"'; size++ {
		if size == most {
			return 0
		}
	}

	micros, ok := format.ParseInstant(w[1:size])
	if !ok || w[0] != '"' {
		return 0
	}
	v.I64 = append(v.I64, micros)
	return size + 1
}

// acceptsFloat reports whether an inferred column takes a plain number. Only a long one can lose
// digits, and only that or a padded one can speak for a decimal.
func (m *member) acceptsFloat(number []byte) bool {
	isLong := len(number) > 15
	if m.strict && (isLong || number[len(number)-1] == '0') {
		return format.Confirms(m.column.Type, number)
	}
	return !isLong || format.Keeps(m.column.Type, number)
}

func plainFloat(w *window) (value float64, size int) {
	sign := 0
	if w[0] == '-' {
		sign = 1
	}
	digits, fraction, size := numberAt((*numberWindow)(w[sign:]))
	if size == 0 {
		return 0, 0
	}
	size += sign
	value = float64(digits) / floatPowers[fraction] // rounded once, if the digits are exact
	if digits > 1<<53 {
		var err error
		if value, err = columnar.ParseFloat64(w[:size]); err != nil {
			return 0, 0
		}
	} else if sign == 1 {
		value = -value
	}
	return value, size
}

var floatPowers = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18, 1e19}

// maxUsualScale is the greatest scale at which seven digits before the point cannot overflow.
const maxUsualScale = columnar.Narrow - 7

// fixed reads the number that a window begins with as an unscaled value of the column's type, and gives its size; 0 if it is not plain,
// as -0 is not.
func (m *member) fixed(w *window) (value int64, size int) {
	digits, size := leadingDigits(binary.LittleEndian.Uint64(w[:]))
	usual := 0 < size && size < 8 && (w[0] != '0' || size == 1)
	if m.scale > 0 {
		after, n := leadingDigits(binary.LittleEndian.Uint64(w[size+1:]))
		usual = usual && w[size] == '.' && 0 < n && n <= m.scale && n < 8 && m.scale <= maxUsualScale
		if !usual {
			return m.longFixed(w)
		}
		digits = digits*powers[m.scale] + after*powers[m.scale-n]
		size += 1 + n
	}
	if end := w[size]; usual && digits <= m.most && (end == ',' || end|0x20 == '}') { // or ]
		return int64(digits), size
	}
	return m.longFixed(w)
}

// longFixed is fixed for numbers of every sign and length.
func (m *member) longFixed(w *window) (value int64, size int) {
	sign, limit := 0, m.most
	if w[0] == '-' {
		sign, limit = 1, m.least
	}
	digits, fraction, size := numberAt((*numberWindow)(w[sign:]))
	if size == 0 || fraction > m.scale || m.scale-fraction >= len(powers) {
		return 0, 0
	}
	high, digits := bits.Mul64(digits, powers[m.scale-fraction])
	switch {
	case high != 0 || digits > limit || sign == 1 && digits == 0:
		return 0, 0
	case sign == 1:
		return -int64(digits), size + 1
	}
	return int64(digits), size
}
