package csv

import (
	"cmp"
	"encoding/binary"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// quick reads fields of the forms that nearly all have. At any other one it stops before it has changed anything, and that field is
// read, or refused, the careful way.
type quick struct {
	stops
	bulk
	inBulk    bool         // no field is always read the careful way
	fields    []quickField // none: the dialect is not for it
	quoteByte byte         // 0: none
	doubled   bool         // the last unusual field has doubled quotes
	nulls     bool         // texts of NULL are not only the empty one
	nullStart [256]bool    // the first bytes of texts of NULL
	scratch   []byte       // see respell
}

// quickField is a field of a record, and how its values are read.
type quickField struct {
	column   int // -1: they are not
	typ      columnar.Type
	end      byte // what follows the field
	required bool
	inferred bool // a value must be written as those were that the type was inferred from
	lenient  bool
	careful  bool // every value is read the careful way

	respelled bool               // a value must be rewritten before it is parsed
	notation  *columnar.Notation // by which it is; nil if it only has a decimal comma
}

// newQuick makes what a decoder needs to be quick.
func (d *decoder) newQuick() (q quick) {
	// A sheet has no quotes, and its escapes and marks are stops that leave a field to the careful way.
	// No line of several fields is an empty row, because a row without values is a blank line.
	isPlainSheet := d.cells && len(d.fields) > 1 && !d.trim && !d.skipRepeated
	isPlain := d.simple || isPlainSheet
	if !isPlain || d.comment != 0 || len(d.fields) > mostFields {
		return q
	}
	q.quoteByte = d.quote
	q.setStops(d.delimiter[0], cmp.Or(d.quote, d.escape))
	for _, null := range d.nulls {
		if len(null) > 0 {
			q.nulls, q.nullStart[null[0]] = true, true
		}
	}
	q.inBulk = len(d.fields) > 0
	for _, c := range d.fields {
		f := quickField{column: c, end: d.delimiter[0]}
		if c >= 0 {
			f.typ, f.required, f.inferred = d.columns[c].Type, d.columns[c].Required, d.isInferred(&d.columns[c])
			f.lenient = d.columns[c].Lenient
			kind := f.typ.Kind
			f.notation = d.columns[c].Notation
			f.respelled = f.notation != nil && kind != columnar.String || d.comma && fraction(kind)
			f.careful = kind.Nested() || kind == columnar.JSON || kind == columnar.Binary || f.respelled && d.cells
		}
		q.fields = append(q.fields, f)
		q.inBulk = q.inBulk && !f.careful
	}
	if len(q.fields) > 0 {
		q.fields[len(q.fields)-1].end = '\n'
	}
	if q.inBulk {
		q.bulk = newBulk(q.fields)
	}
	return q
}

// quickly reads records, from the next field of r on, until one is to be read the careful way. The chunk is the first n bytes of out's
// Data.
func (d *decoder) quickly(r *record, n int, out *columnar.Batch) {
	q := &d.quick
	if r.field >= len(q.fields) {
		return
	}
	q.begin(out.Data, r.next, n)
	for {
		f := &q.fields[r.field]
		from := r.next
		to, ok := q.next()
		if !ok {
			return
		}
		next, quoted := to+1, false
		if q.text[to] != f.end {
			if from, to, next, ok = q.unusual(from, to, f.end); !ok || q.doubled {
				return
			}
			quoted = from > r.next
		}
		blank := len(q.fields) == 1 && from == to && !quoted
		if blank || to-from > d.maxField || f.column >= 0 && !d.quickValue(f, from, to, quoted, out) {
			return
		}
		r.next = next
		if r.field++; r.field == len(q.fields) {
			for _, c := range d.absent {
				out.Columns[c].Null()
			}
			out.Rows++
			*r = recordAt(next)
			if q.inBulk {
				return
			}
		}
	}
}

// unusual finds the end of a field of which the first stop is not the byte that is to follow it: one in quotes, or the last one of a
// line that ends with CRLF.
func (q *quick) unusual(from, stop int, end byte) (_, to, next int, ok bool) {
	q.doubled = false
	to = stop
	if q.text[stop] == q.quoteByte && stop == from && q.quoteByte != 0 {
		from++
		if to, stop, ok = q.closing(); !ok {
			return 0, 0, 0, false
		}
	}
	if end == '\n' && q.text[stop] == '\r' {
		before := stop
		if stop, ok = q.stops.next(); !ok || stop != before+1 {
			return 0, 0, 0, false
		}
	}
	return from, to, stop + 1, q.text[stop] == end
}

// closing finds the quote that ends a field, and the stop behind it.
func (q *quick) closing() (quote, stop int, ok bool) {
	for {
		for quote = -1; quote < 0 || q.text[quote] != q.quoteByte; {
			if quote, ok = q.stops.next(); !ok || q.text[quote] == 0 {
				return 0, 0, false
			}
		}
		if stop, ok = q.stops.next(); !ok || stop != quote+1 {
			return 0, 0, false
		}
		if q.text[stop] != q.quoteByte {
			return quote, stop, true
		}
		q.doubled = true
	}
}

// quickValue appends a value to its column; false if it is not for the quick way.
func (d *decoder) quickValue(f *quickField, from, to int, quoted bool, out *columnar.Batch) bool {
	v, text := &out.Columns[f.column], d.quick.text[from:to]
	switch {
	case !quoted && d.isNull(text):
		if !f.required {
			v.Null()
		}
		return !f.required
	case f.careful, f.respelled:
		return false
	case f.typ.Kind == columnar.String:
		if !d.quick.broken {
			v.AddSpan(columnar.Span{Off: uint32(from), Len: uint32(to - from)})
		}
		return !d.quick.broken
	}
	return f.keeps(text) && v.Parse(f.typ, text) == nil
}

// keeps tells whether a text is written as it must be, if it is a value at all.
func (f *quickField) keeps(text []byte) bool {
	switch {
	case !f.inferred:
		return true
	case f.typ.Kind == columnar.Int64 && len(text) > 0 && text[0]-'1' < 9: // no sign, and no zeros that would be lost
		return true
	case f.typ.Kind == columnar.Decimal && len(text) <= columnar.MaxPrecision && isPlainFraction(text):
		return true
	case f.typ.Kind == columnar.Timestamp, f.typ.Kind == columnar.Date:
		return true
	}
	return format.Keeps(f.typ, text)
}

// isPlainFraction reports whether a valid decimal has no sign, leading zero, exponent or final point.
func isPlainFraction(text []byte) bool {
	n := len(text)
	if n < 2 || cap(text) < n+8 || text[n-1] == '.' || text[0]-'0' > 9 || text[0] == '0' && text[1] != '.' {
		return false
	}
	var all uint64
	for ; len(text) > 8; text = text[8:] {
		all |= binary.LittleEndian.Uint64(text)
	}
	all |= binary.LittleEndian.Uint64(text[:8]) << (64 - 8*uint(len(text)))
	return all&0x4040404040404040 == 0 // only letters have this bit
}
