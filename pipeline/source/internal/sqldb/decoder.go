package sqldb

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// decoder turns blocks of cells (the length-prefixed values of rows) into batches. It decodes the
// cells into vectors of the database's types, casts those to the types that the job wants, and
// applies the plan's projection.
type decoder struct {
	table, part string             // names of the source and of the part being read
	rejects     bool               // a bad row is rejected instead of failing the job
	keepsFlawed bool               // a bad row stays in the batch, since it may be a delete that needs only its key
	showsFirst  bool               // the job publishes the first column, so an error may quote it
	fields      []Field            // the field of each cell in a row
	read        []Field            // like fields, but columns that pass through in binary form are decoded as bytes
	casters     []*columnar.Caster // one per field
	projection  *plan.Projection
	unfit       []unfitValues // one per field
	castAdvice  []castAdvice  // one per field; zero if it keeps its own type
	wireTypes   []string      // of the fields whose values reach the sink just as they are

	// The remaining fields describe the current block.
	decoded, cast []columnar.Vector         // each column before and after its cast
	batch         columnar.Batch            // shares the vectors above
	first         int64                     // number of the block's first row, counted from 1
	starts        []uint32                  // offset of each row
	offsets       []uint32                  // offset of each row's next undecoded cell
	bad           map[int]*format.DataError // the first problem of each bad row, by row index
	skipped       []int                     // sorted indexes of the rows that were dropped from the batch
}

// newDecoder returns a decoder for the selected fields, whose errors name the given part. It fails
// if a field cannot be cast to the type that the job wants.
func (s *snapshot) newDecoder(part string) (source.Decoder, error) {
	projection, err := s.plan.Projection()
	if err != nil {
		return nil, err
	}

	n := len(s.selected)
	d := &decoder{
		table:       s.name(),
		part:        part,
		rejects:     s.plan.RejectsBadRows(),
		keepsFlawed: s.plan.KeepsFlawed(),
		fields:      s.selected,
		projection:  projection,
		decoded:     make([]columnar.Vector, n),
		cast:        make([]columnar.Vector, n),
		castAdvice:  make([]castAdvice, n),
		bad:         map[int]*format.DataError{},
	}
	d.showsFirst = n > 0 && s.plan.ExportedName(s.selected[0].Name) != ""

	for i, want := range projection.Read.Columns {
		f := d.fields[i]
		if s.plan.PassesBinary(f.Name) {
			f.Type, f.Decode = want.Type, DecodeBytes
		}
		if s.plan.Resolved.Mapped[want.Name].Rounded && f.Type.Kind == columnar.String {
			f.Wire = ""
			f.Decode = keepingLeadingDigits(f.Decode, want.Type.Scale, s.plan.TypeAdvice(format.TypeFlag(want.Name, columnar.Type{Kind: columnar.Float64}, "cast=lossy")))
		}
		d.read = append(d.read, f)

		from := f.Type
		if from.Kind == columnar.String { // declaring a type for text asks for it to be parsed
			want.Cast = max(want.Cast, columnar.CastExact)
		}
		caster, err := columnar.NewCaster(columnar.Column{Type: from}, want)
		if err != nil {
			return nil, refuseCast(s.plan, from, want, err)
		}
		d.casters = append(d.casters, caster)

		// Unless they pass in binary form, times and decimals have values that a batch cannot hold.
		mayBeUnfit := from.Kind.Temporal() || from.Kind == columnar.Decimal
		if f.Wire != "" && !mayBeUnfit && caster.Copies() && !want.Required {
			d.wireTypes = append(d.wireTypes, f.Wire)
		}

		d.unfit = append(d.unfit, s.unfitValues(d.fields[i]))
		if !caster.Copies() || want.Declared {
			d.castAdvice[i] = newCastAdvice(s.plan, want)
		}
	}

	return d, nil
}

// Decode implements source.Decoder. Depending on the plan, a row with a bad value fails the block,
// is dropped and returned as rejected, or is returned as rejected but stays in the batch with NULL
// in place of the value.
func (d *decoder) Decode(_ context.Context, next source.Block, out *columnar.Batch) (rejected []source.Rejected, err error) {
	b := next.(*block)
	d.first = b.step.To - b.step.Rows + 1
	d.batch = columnar.Batch{Rows: int(b.step.Rows), Data: b.data, Columns: d.batch.Columns[:0]}
	d.starts = append(d.starts[:0], b.starts...)
	clear(d.bad)

	d.decodeCells()
	if err := d.castColumns(); err != nil {
		return nil, err
	}

	// Report the bad rows in order. Before is a position in the output, so it does not count the bad
	// rows that are dropped.
	d.skipped = slices.Sorted(maps.Keys(d.bad))
	for i, row := range d.skipped {
		r := source.Rejected{Err: d.bad[row], Raw: d.rowJSON(row, d.fields), Before: row - i}
		if !d.rejects {
			// identify modifies r.Err, so a row that is kept gets the longer message too.
			err := d.identify(r.Err, row)
			if !d.keepsFlawed {
				return nil, err
			}
		}
		if d.keepsFlawed {
			r.Before, r.Kept = row, true
		}
		rejected = append(rejected, r)
	}
	if d.keepsFlawed {
		d.skipped = nil
	}

	d.batch.Drop(d.projection.Read.Columns, d.skipped)
	err = d.projection.Apply(&d.batch, out, plan.Position{Path: d.table, Row: d.first, Skip: d.skipped})
	b.data = d.batch.Data[:len(b.data)] // keep the memory if casts have grown it
	return rejected, err
}

// WireRows returns the rows of a block as they are, unless Decode could change or refuse a value.
func (d *decoder) WireRows(next source.Block) (format.WireRows, bool) {
	b := next.(*block)
	isUnchanged := len(d.wireTypes) == len(d.fields) && d.projection.IsIdentity()
	return format.WireRows{Types: d.wireTypes, Data: b.data, Starts: b.starts}, isUnchanged
}

// decodeCells fills d.decoded from the current block. A value that cannot be decoded becomes NULL
// and is passed to handleUnfit. It works column by column, so that the processor can predict the
// indirect calls and overlap the work on consecutive rows.
func (d *decoder) decodeCells() {
	d.offsets = append(d.offsets[:0], d.starts...)
	data, offsets := d.batch.Data, d.offsets

	for i := range d.read {
		v, decode := &d.decoded[i], d.read[i].Decode
		v.Reset(d.read[i].Type)
		for row, offset := range offsets {
			cell, at, next := NextCell(data, offset)
			offsets[row] = next
			if cell == nil {
				v.Null()
			} else if bad := decode(v, cell, at); bad != nil {
				v.Null()
				d.handleUnfit(row, i, *bad)
			}
		}
	}
}

// castColumns casts the decoded vectors to the job's types and adds them to d.batch. A vector that
// needs no cast is shared. A value that cannot be cast marks its row as bad.
func (d *decoder) castColumns() error {
	for i, caster := range d.casters {
		v := &d.decoded[i]
		if !caster.Copies() {
			v = &d.cast[i]
			v.Reset(d.projection.Read.Columns[i].Type)
			err := caster.Cast(&d.decoded[i], v, &d.batch.Data, func(r columnar.Refused) error {
				d.reject(r.Row, i, BadValue{Value: r.Value, Reason: string(r.Reason), Advice: d.castAdvice[i].text(r.Advice != "")})
				return nil
			})
			if err != nil {
				return err
			}

			// In a column that is exported as text, put back the values that could not be decoded.
			d.unfit[i].restore(v, &d.batch.Data)
		}
		d.batch.Columns = append(d.batch.Columns, *v)
	}
	return nil
}

// reject marks a row of the current block as bad. Only the row's first problem is recorded.
func (d *decoder) reject(row, column int, bad BadValue) {
	if d.bad[row] == nil {
		d.bad[row] = &format.DataError{File: d.part, Offset: format.Unplaced, Row: d.first + int64(row),
			Column: d.fields[column].Name, Value: bad.Value, Reason: advice.Plain(bad.Reason)}
		d.bad[row].Advice = bad.Advice
	}
}

// identify adds the value of the row's first column, which is usually the key, to e and returns e.
// Users cannot look up a row by its number.
func (d *decoder) identify(e *format.DataError, row int) error {
	if d.showsFirst && e.Column != d.fields[0].Name {
		e.Reason = advice.Textf("%s (in the row with %.100s)", e.Reason, d.rowJSON(row, d.fields[:1]))
	}
	return e
}

// rowJSON formats a row of the current block as a JSON object whose scalars are strings, for
// rejected rows and error messages. fields must be a prefix of d.fields.
func (d *decoder) rowJSON(row int, fields []Field) []byte {
	out, offset := []byte{'{'}, d.starts[row]
	for i, f := range fields {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(jsontext.AppendString(out, f.Name), ':')

		cell, _, next := NextCell(d.batch.Data, offset)
		offset = next
		var v columnar.Vector
		v.Reset(f.Type)
		if cell == nil {
			out = append(out, "null"...)
		} else if bad := f.Decode(&v, cell, 0); bad != nil {
			out = jsontext.AppendString(out, bad.Value)
		} else {
			out = appendJSON(out, columnar.NewCursor(&v, f.Type), &columnar.Batch{Data: cell})
		}
	}

	return append(out, '}')
}

// appendJSON appends the next value of c as JSON. A list becomes an array, and a scalar a string, in
// base64 if it is binary. b holds the bytes that strings refer to.
func appendJSON(out []byte, c *columnar.Cursor, b *columnar.Batch) []byte {
	i, valid := c.Next()
	switch v, t := c.Vector(), c.Type(); {
	case !valid:
		return append(out, "null"...)
	case t.Kind == columnar.List:
		out = append(out, '[')
		for range v.Len[i] {
			out = append(appendJSON(out, c.Kid(0), b), ',')
		}
		return append(bytes.TrimSuffix(out, []byte{','}), ']')
	case t.Kind == columnar.Binary:
		return jsontext.AppendString(out, base64.StdEncoding.EncodeToString(b.Bytes(v.Str[i])))
	case t.Kind.Spans():
		return jsontext.AppendString(out, b.Bytes(v.Str[i]))
	default:
		text, _ := v.Append(nil, t, i) // decoded values are in range
		return jsontext.AppendString(out, text)
	}
}

// Place implements source.Decoder. If err is a data error about the last decoded batch and has no
// location yet, Place names the part and converts the row number from the batch's to the part's.
func (d *decoder) Place(_ context.Context, err error) error {
	e, ok := errors.AsType[*format.DataError](err)
	if !ok || e.Offset != format.Unplaced || e.File != "" {
		return err
	}

	e.File = d.part
	if e.Row == 0 || e.Row > int64(d.batch.Rows) {
		return e
	}

	// The batch lacks the dropped rows, so count them to find the row's index in the block.
	row := int(e.Row) - 1
	for _, skipped := range d.skipped {
		if skipped <= row {
			row++
		}
	}
	e.Row = d.first + int64(row)
	return d.identify(e, row)
}
