package csv

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// bulk reads some records at once: first it finds all their fields, then it parses them column by column, so that each loop knows its
// type. It ends before the first record that has a field in another form, or one that is refused.
type bulk struct {
	required []int           // the fields of texts that cannot be NULL
	quotes   []int           // the spans that have doubled quotes
	ones     []byte          // as many as there can be records
	ends     []byte          // what follows each field of a record
	rows     int             // how many records are at hand
	most     int             // how many there may be
	starts   []uint32        // where each begins, and the next one
	spans    []columnar.Span // the fields of each record, one record after the other, without quotes
}

const (
	spansAtOnce = 1024 // about, so that they and their text stay near the processor
	fewestRows  = 16
	mostFields  = 1 << 14 // of a record that is not read the careful way, so that little memory is needed
)

func newBulk(fields []quickField) bulk {
	rows := max(fewestRows, spansAtOnce/len(fields))
	b := bulk{starts: make([]uint32, rows+1), spans: make([]columnar.Span, rows*len(fields))}
	b.most = rows
	b.ones = bytes.Repeat([]byte{1}, rows)
	for k, f := range fields {
		b.ends = append(b.ends, f.end)
		if f.column >= 0 && f.required && f.typ.Kind == columnar.String {
			b.required = append(b.required, k)
		}
	}
	return b
}

// inBulk reads records from r on, which is at the beginning of one, until one is to be read another way.
func (d *decoder) inBulk(r *record, n int, out *columnar.Batch) {
	q := &d.quick
	for q.inBulk && r.field == 0 {
		q.begin(out.Data, r.next, n)
		d.findFields(r.next)
		found, most := q.rows, q.most
		d.readColumns(false, out)
		d.undouble() // from here on no record is refused: it would be read again, and its text is changed
		d.readColumns(true, out)
		for _, c := range d.absent {
			for range q.rows {
				out.Columns[c].Null()
			}
		}
		out.Rows += q.rows
		q.most = min(2*most, len(q.starts)-1)
		if q.rows < found {
			out.Pop(d.columns, out.Rows)
			q.most = max(1, q.rows) // the next one that is refused may not be far, and what is behind it is looked at again
		}
		if q.rows > 0 {
			*r = recordAt(int(q.starts[q.rows]))
		}
		if q.rows < most {
			return
		}
	}
}

// readColumns reads the columns that are texts, or the others.
func (d *decoder) readColumns(texts bool, out *columnar.Batch) {
	for k := range d.quick.fields {
		if f := &d.quick.fields[k]; f.column >= 0 && texts == (f.typ.Kind == columnar.String) {
			d.readColumn(k, &out.Columns[f.column])
		}
	}
}

// undouble takes doubled quotes away, in place.
func (d *decoder) undouble() {
	q := &d.quick
	for _, i := range q.quotes {
		if i < q.rows*len(q.ends) {
			s := &q.spans[i]
			s.Len = uint32(len(d.text(q.text, field{from: int(s.Off), to: int(s.Off + s.Len), doubled: true})))
		}
	}
}

// findFields finds the fields of records from text[at] on.
func (d *decoder) findFields(at int) {
	q := &d.quick
	q.rows, q.quotes = 0, q.quotes[:0]
	q.starts[0] = uint32(at)
	spans, ends, text, mask, base := q.spans, q.ends, q.text, q.mask, q.from // here, as they are asked for each field
	for q.rows < q.most {
		record := spans[:len(ends)]
		for k, end := range ends {
			for mask == 0 {
				if !q.more() {
					return
				}
				mask, base = q.mask, q.from
			}
			from, to := at, base+bits.TrailingZeros64(mask)
			mask &= mask - 1
			at = to + 1
			if text[to] != end {
				var ok bool
				q.mask = mask
				if from, to, at, ok = q.unusual(from, to, end); !ok {
					return
				}
				mask, base = q.mask, q.from
				if q.doubled {
					q.quotes = append(q.quotes, q.rows*len(ends)+k)
				}
			}
			record[k] = columnar.Span{Off: uint32(from), Len: uint32(to - from)}
		}
		if !d.isCommon(record, at) {
			return
		}
		spans = spans[len(ends):]
		q.rows++
		q.starts[q.rows] = uint32(at)
	}
}

// isCommon tells whether the record behind those at hand, which ends at text[end], can be read with them.
func (d *decoder) isCommon(record []columnar.Span, end int) bool {
	q := &d.quick
	start := q.starts[q.rows]
	if q.broken || end-int(start) > d.maxField || len(record) == 1 && record[0] == (columnar.Span{Off: start}) { // a blank line
		return false
	}
	for _, k := range q.required {
		if d.isNullSpan(record[k]) {
			return false
		}
	}
	return true
}

// isNullSpan tells whether a field is NULL.
func (d *decoder) isNullSpan(s columnar.Span) bool {
	q := &d.quick
	return (s.Len == 0 || q.nullStart[q.text[s.Off]]) && !q.isQuoted(s) && d.isNull(q.text[s.Off:s.Off+s.Len])
}

// readColumn appends the k-th field of all records at hand to its column. If one is refused, the records at hand end before it.
func (d *decoder) readColumn(k int, v *columnar.Vector) {
	f := &d.quick.fields[k]
	switch f.typ.Kind {
	case columnar.String:
		d.readTexts(k, v)
	case columnar.Bool:
		v.Bool = parseAll(d, k, v, v.Bool, columnar.ParseBool)
	case columnar.Int64:
		v.I64 = parseAll(d, k, v, v.I64, columnar.ParseInt64)
	case columnar.Uint64:
		v.I64 = parseAll(d, k, v, v.I64, func(text []byte) (int64, error) { return columnar.ParseInt(text, columnar.Uint64) })
	case columnar.Float32:
		v.F32 = parseAll(d, k, v, v.F32, columnar.ParseFloat32)
	case columnar.Float64:
		v.F64 = parseAll(d, k, v, v.F64, columnar.ParseFloat64)
	case columnar.Date:
		v.I32 = parseAll(d, k, v, v.I32, columnar.ParseDate)
	case columnar.Time:
		v.I64 = parseAll(d, k, v, v.I64, columnar.ParseTime)
	case columnar.Timestamp:
		v.I64 = parseAll(d, k, v, v.I64, columnar.ParseTimestamp)
	case columnar.TimestampTZ:
		if f.lenient {
			v.I64 = parseAll(d, k, v, v.I64, spelling.ParseUTC)
			return
		}
		v.I64 = parseAll(d, k, v, v.I64, columnar.ParseTimestampTZ)
	case columnar.TimeNS, columnar.TimestampNS, columnar.TimestampTZNS:
		v.I64 = parseAll(d, k, v, v.I64, func(text []byte) (int64, error) { return columnar.ParseNanos(text, f.typ.Kind) })
	case columnar.UUID:
		v.I128 = parseAll(d, k, v, v.I128, columnar.ParseUUID)
	case columnar.Decimal:
		if f.typ.Precision > columnar.Narrow {
			v.I128 = parseAll(d, k, v, v.I128, func(text []byte) (columnar.Int128, error) {
				return columnar.ParseDecimal(text, f.typ.Precision, f.typ.Scale)
			})
			return
		}
		v.I64 = parseAll(d, k, v, v.I64, func(text []byte) (int64, error) { return columnar.ParseNarrow(text, f.typ.Precision, f.typ.Scale) })
	default:
		v.I32 = parseAll(d, k, v, v.I32, func(text []byte) (int32, error) {
			x, err := columnar.ParseInt(text, f.typ.Kind)
			return int32(x), err
		})
	}
}

// parseAll is readColumn for a slice of values.
func parseAll[V any](d *decoder, k int, v *columnar.Vector, values []V, parse func([]byte) (V, error)) []V {
	q, f := &d.quick, &d.quick.fields[k]
	b, spans, step, valid := q.text, q.spans, len(q.ends), q.allValid(v)
	for row := range valid {
		s := spans[k]
		k += step
		text := b[s.Off : s.Off+s.Len]
		if (len(text) == 0 || q.nulls && q.nullStart[text[0]]) && !q.isQuoted(s) && d.isNull(text) {
			if f.required {
				q.endBefore(row, v)
				break
			}
			valid[row] = 0
			v.Nulls++
			continue
		}
		if f.respelled {
			text = d.respell(f, text)
		}
		value, err := parse(text)
		if err != nil || f.inferred && !f.keeps(text) {
			q.endBefore(row, v)
			break
		}
		values = append(values, value)
	}
	return values
}

// respell returns a value in the canonical spelling, which is valid until the next call. It returns
// an empty text, which no parser accepts, for a value that is refused.
func (d *decoder) respell(f *quickField, text []byte) []byte {
	q := &d.quick
	q.scratch = slices.Grow(q.scratch[:0], len(text)+format.Slack)
	if f.notation != nil {
		canonical, _ := spelling.Apply(q.scratch, f.notation, f.typ.Kind, text, d.decimalSeparator())
		return canonical
	}

	canonical := q.scratch[:len(text)]
	for i, c := range text {
		switch c {
		case '.':
			return nil
		case ',':
			c = '.'
		}
		canonical[i] = c
	}
	return canonical
}

// readTexts is readColumn for strings, of which none is refused.
func (d *decoder) readTexts(k int, v *columnar.Vector) {
	q := &d.quick
	spans, step, values, valid := q.spans, len(q.ends), v.Str, q.allValid(v)
	for row := range valid {
		s := spans[k]
		k += step
		if (s.Len == 0 || q.nulls) && d.isNullSpan(s) {
			valid[row] = 0
			v.Nulls++
			continue
		}
		values = append(values, s)
	}
	v.Str = values
}

// allValid adds a value's validity for each record at hand, and gives what it added.
func (q *quick) allValid(v *columnar.Vector) []byte {
	before := len(v.Valid)
	v.Valid = append(v.Valid, q.ones[:q.rows]...)
	return v.Valid[before:]
}

// endBefore lets the records at hand end before one, of which, and of those behind it, a column has no values.
func (q *quick) endBefore(row int, v *columnar.Vector) {
	v.Valid = v.Valid[:len(v.Valid)-q.rows+row]
	q.rows = row
}

// isQuoted tells whether a field stood in quotes.
func (q *quick) isQuoted(s columnar.Span) bool {
	return s.Off > 0 && q.quoteByte != 0 && q.text[s.Off-1] == q.quoteByte
}
