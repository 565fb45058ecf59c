package postgres

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// part implements format.Part. It holds a record for each of some consecutive rows: either a tuple,
// which is a row of a binary COPY, or a line of a text COPY. The records are hashed and spooled,
// and do not depend on how the rows are divided into parts.
type part struct {
	fields  []field
	tuples  bool // the records are tuples, not lines
	hasText bool // some tuples contain a value as text
	records spool.Buffer
	scratch []byte
}

// newPart returns an empty part, reused from free if possible. The part encodes lines if types is
// nil, and tuples otherwise.
func newPart(free *sync.Pool, fields []field, types tupleTypes) *part {
	p, ok := free.Get().(*part)
	if !ok {
		p = &part{}
	}

	p.records.Reset()
	p.fields = fields
	p.tuples = types != nil
	p.hasText = false
	return p
}

// fits reports whether the part was encoded for the same columns.
func (p *part) fits(fields []field) bool {
	return slices.EqualFunc(p.fields, fields, func(a, b field) bool { return a.column == b.column })
}

func (p *part) End() error  { return nil }
func (p *part) Size() int64 { return int64(len(p.records.Data)) }

// Encode adds a record for each row of a batch. It stops at the first row that cannot be stored.
func (p *part) Encode(b *columnar.Batch) error {
	cursors := p.cursors(b)
	for row := range b.Rows {
		if _, err := p.row(b, cursors); err != nil {
			return format.AtRow(err, row)
		}
	}
	return nil
}

// Relay implements format.Relay. A tuple is a row's count of values, followed by what the server has sent.
func (p *part) Relay(rows format.WireRows) bool {
	if !p.tuples || len(rows.Types) != len(p.fields) {
		return false
	}
	for i, f := range p.fields {
		areTexts := f.kind == columnar.String && kinds[rows.Types[i]] == columnar.String
		if !f.direct || f.base != rows.Types[i] && !areTexts {
			return false
		}
	}

	for i, from := range rows.Starts {
		row := rows.Data[from:]
		if i+1 < len(rows.Starts) {
			row = rows.Data[from:rows.Starts[i+1]]
		}

		start := p.records.Begin()
		p.records.Data = binary.BigEndian.AppendUint16(p.records.Data, uint16(len(p.fields)))
		p.records.Data = append(p.records.Data, row...)
		p.records.End(start)
	}
	return true
}

// cursors returns a cursor for each field, at the batch's first row.
func (p *part) cursors(b *columnar.Batch) []columnar.Cursor {
	cursors := make([]columnar.Cursor, len(p.fields))
	for i, f := range p.fields {
		cursors[i].Reset(&b.Columns[f.index], f.from)
	}
	return cursors
}

// row encodes the cursors' next row. With an error, it returns the index of the field at fault.
func (p *part) row(b *columnar.Batch, cursors []columnar.Cursor) (at int, bad *format.DataError) {
	start := p.records.Begin()
	if p.tuples {
		p.records.Data, at, bad = p.appendTuple(p.records.Data, b, cursors)
	} else {
		p.records.Data, at, bad = p.appendLine(p.records.Data, b, cursors)
	}
	if bad != nil {
		bad.Offset, bad.Column = format.Unplaced, p.fields[at].name
		return at, bad
	}

	p.records.End(start)
	return 0, nil
}

// appendLine appends the cursors' next row as a line of a text COPY. With an error, it returns the
// index of the field at fault.
func (p *part) appendLine(dst []byte, b *columnar.Batch, cursors []columnar.Cursor) ([]byte, int, *format.DataError) {
	for i := range cursors {
		if cursors[i].IsNull() {
			cursors[i].Next()
			dst = append(dst, textNull+"\t"...)
			continue
		}

		text, bad := p.fields[i].checkedText(&p.scratch, b, &cursors[i])
		if bad != nil {
			return dst, i, bad
		}
		dst = append(upsert.AppendEscaped(dst, text, &copyEscapes), '\t')
	}

	dst[len(dst)-1] = '\n'
	return dst, 0, nil
}

// appendTuple appends the cursors' next row as a tuple: the number of values, and each value after
// its length. With an error, it returns the index of the field at fault.
func (p *part) appendTuple(dst []byte, b *columnar.Batch, cursors []columnar.Cursor) ([]byte, int, *format.DataError) {
	tuple := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(cursors)))

	for i := range cursors {
		f, cursor := &p.fields[i], &cursors[i]
		dst = append(dst, binaryNull...) // overwritten with the length unless the value is NULL
		if cursor.IsNull() {
			cursor.Next()
			continue
		}

		start := len(dst)
		isBinary := true
		var bad *format.DataError
		if f.direct {
			value, _ := cursor.Next()
			dst, bad = f.appendDirect(dst, b, cursor.Vector(), value)
		} else {
			dst, isBinary, bad = p.appendThroughText(dst, f, b, cursor)
		}
		if bad != nil {
			return dst, i, bad
		}

		binary.BigEndian.PutUint32(dst[start-4:], uint32(len(dst)-start))
		if !isBinary {
			// Flag both the tuple and the value, so that the load switches to a text COPY.
			dst[tuple] |= textFlag
			dst[start-4] |= textFlag
			p.hasText = true
		}
	}
	return dst, 0, nil
}

// appendThroughText appends a value's binary form or, if only the server can parse it, its text.
func (p *part) appendThroughText(dst []byte, f *field, b *columnar.Batch, cursor *columnar.Cursor) (_ []byte, isBinary bool, _ *format.DataError) {
	text, bad := f.checkedText(&p.scratch, b, cursor)
	if bad != nil {
		return dst, false, bad
	}

	var parsed []byte
	if f.array {
		parsed, isBinary = f.appendBinaryArray(dst, text)
	} else {
		parsed, isBinary = f.appendBinary(dst, text)
	}
	if isBinary {
		return parsed, true, nil
	}
	return append(dst, text...), false, nil
}
