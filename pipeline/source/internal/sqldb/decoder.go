package sqldb

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// decoder decodes cells into vectors of the database's types, then casts and projects them.
type decoder struct {
	table, part string
	rejects     bool
	keepsFlawed bool
	showsFirst  bool // the job publishes the first column, so an error may quote it
	fields      []Field
	read        []Field // the same, except for those whose cells are passed on as they are
	casters     []*columnar.Caster
	projection  *plan.Projection
	unfit       []unfitValues // by field

	// The current block:
	decoded, cast []columnar.Vector
	batch         columnar.Batch // shares the vectors above
	first         int64          // number of its first row, from 1
	starts        []uint32       // offset of each row
	offsets       []uint32       // of each row's next cell
	bad           map[int]*format.DataError
	skipped       []int // sorted keys of bad
}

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
		bad:         map[int]*format.DataError{},
	}
	d.showsFirst = n > 0 && s.plan.ExportedName(s.selected[0].Name) != ""
	for i, want := range projection.Read.Columns {
		f := d.fields[i]
		if s.plan.PassesBinary(f.Name) {
			f.Type, f.Decode = want.Type, DecodeBytes
		}
		d.read = append(d.read, f)
		from := f.Type
		if from.Kind == columnar.String { // declaring a type for text asks for it to be parsed
			want.Cast = max(want.Cast, columnar.CastExact)
		}
		caster, err := columnar.NewCaster(columnar.Column{Type: from}, want)
		if err != nil {
			return nil, Refusef("column %s: %w", want.Name, err)
		}
		d.casters = append(d.casters, caster)
		d.unfit = append(d.unfit, s.unfitValues(d.fields[i]))
	}
	return d, nil
}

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
	d.skipped = slices.Sorted(maps.Keys(d.bad))
	for i, row := range d.skipped {
		r := source.Rejected{Err: d.bad[row], Raw: d.rowJSON(row, d.fields), Before: row - i}
		if !d.rejects {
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

// decodeCells works column by column, so that the processor can predict the calls and overlap the rows.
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

func (d *decoder) castColumns() error {
	for i, caster := range d.casters {
		v := &d.decoded[i]
		if !caster.Copies() {
			v = &d.cast[i]
			v.Reset(d.projection.Read.Columns[i].Type)
			err := caster.Cast(&d.decoded[i], v, &d.batch.Data, func(r columnar.Refused) error {
				d.reject(r.Row, i, BadValue{Value: r.Value, Reason: string(r.Reason), Advice: advice.Plain(r.Advice)})
				return nil
			})
			if err != nil {
				return err
			}
			d.unfit[i].restore(v, &d.batch.Data)
		}
		d.batch.Columns = append(d.batch.Columns, *v)
	}
	return nil
}

// reject records the first problem of a row.
func (d *decoder) reject(row, column int, bad BadValue) {
	if d.bad[row] == nil {
		d.bad[row] = &format.DataError{File: d.part, Offset: format.Unplaced, Row: d.first + int64(row),
			Column: d.fields[column].Name, Value: bad.Value, Reason: bad.Reason}
		d.bad[row].Advice = advice.Attach(d.bad[row], bad.Advice)
	}
}

// identify adds the first column, usually the key, since users cannot look up a row number.
func (d *decoder) identify(e *format.DataError, row int) error {
	if d.showsFirst && e.Column != d.fields[0].Name {
		e.Reason += fmt.Sprintf(" (in the row with %.100s)", d.rowJSON(row, d.fields[:1]))
	}
	return e
}

// rowJSON returns the leading fields of a row as a JSON object whose scalars are strings.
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

func (d *decoder) Place(_ context.Context, err error) error {
	e, ok := errors.AsType[*format.DataError](err)
	if !ok || e.Offset != format.Unplaced || e.File != "" {
		return err
	}
	e.File = d.part
	if e.Row == 0 || e.Row > int64(d.batch.Rows) {
		return e
	}
	row := int(e.Row) - 1
	for _, skipped := range d.skipped {
		if skipped <= row {
			row++
		}
	}
	e.Row = d.first + int64(row)
	return d.identify(e, row)
}
