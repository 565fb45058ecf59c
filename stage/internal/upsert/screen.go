package upsert

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/stage"
)

// ScreenRows implements features.Screener. It encodes a batch without keeping the result, and
// returns the errors of the rows that the table cannot store, so that the caller can leave them out.
// It does not report a row whose kind is invalid, or a failure that every row of a kind would have.
func (s *Sink) ScreenRows(ctx context.Context, schema *columnar.Schema, b *columnar.Batch) ([]*format.DataError, error) {
	e, err := s.stagingEncoding(ctx, schema)
	if err != nil {
		return nil, err
	}

	p := screening{part: part{encoding: e, ctx: ctx}}
	for i, rows := range p.encodeAll(b) {
		var values [][]byte
		for _, value := range slices.Sorted(maps.Keys(rows)) {
			values = append(values, []byte(value))
		}
		if err := p.verifyAll(&p.fields[i], values, rows); err != nil {
			return nil, err
		}
	}
	return p.bad, nil
}

// screening is a part that collects errors and keeps no records.
type screening struct {
	part
	bad []*format.DataError
}

// encodeAll encodes every row, and reports those that fail. For each field, it returns the values
// that still need Field.Verify, each with the rows that have it.
func (p *screening) encodeAll(b *columnar.Batch) (unchecked []map[string][]int) {
	inputs := make([]input, len(p.fields))
	starts := make([]columnar.Cursor, len(p.fields))
	for i, f := range p.fields {
		inputs[i].Reset(&b.Columns[f.Source], p.schema[f.Source].Type)
		inputs[i].unchecked = map[string]int{}
		unchecked = append(unchecked, map[string][]int{})
	}
	var kinds *columnar.Cursor
	if p.rowKind >= 0 {
		kinds = columnar.NewCursor(&b.Columns[p.rowKind], p.schema[p.rowKind].Type)
	}

	for row := range b.Rows {
		change, rejectable := p.nextChange(b, kinds)
		for i := range inputs {
			starts[i] = inputs[i].Cursor
			if !rejectable {
				inputs[i].Skip()
			}
		}
		if !rejectable {
			continue
		}

		p.out.Reset()
		bad, failed := errors.AsType[*format.DataError](p.encodeRow(b, inputs, row, change))
		if failed {
			p.report(*bad, row)
		}

		for i := range inputs {
			in := &inputs[i]
			if failed {
				in.skipRow(starts[i], row)
			}

			// An input remembers only the first row of a value, so empty it after every row.
			for value := range in.unchecked {
				unchecked[i][value] = append(unchecked[i][value], row)
				in.values = in.values[:0]
				delete(in.unchecked, value)
			}
		}
	}
	return unchecked
}

// nextChange returns the next row's kind, and whether screening may reject the row. It may not if
// the kind is invalid, or if every row of that kind would fail.
func (p *screening) nextChange(b *columnar.Batch, kinds *columnar.Cursor) (change stage.Change, rejectable bool) {
	change = stage.Upsert
	if kinds != nil {
		var bad *format.DataError
		if change, bad = stage.NextChange(b, kinds); bad != nil {
			return change, false
		}
	}

	// If even an empty operation fails, the job lacks a column or a privilege and no row is at fault.
	return change, p.check == nil || p.check(Op{Delete: change != stage.Upsert}) == nil
}

// skipRow moves past a row that may be partly consumed. start is the cursor before that row.
func (in *input) skipRow(start columnar.Cursor, row int) {
	in.Cursor = start

	// Copies of a nested cursor share their child cursors, so restoring start does not rewind those.
	// Find the row again from the beginning of the batch.
	if in.Type().Kind.Nested() {
		in.Reset(in.Vector(), in.Type())
		for range row {
			in.Skip()
		}
	}

	in.Skip()
}

// report records a copy of e as the error of the batch's row with the given index.
func (p *screening) report(e format.DataError, row int) {
	e.Offset, e.Row = format.Unplaced, int64(row)+1
	p.bad = append(p.bad, &e)
}

// verifyAll finds every value that the server rejects, by bisection, and reports all its rows. rows
// maps each value to the rows that have it.
func (p *screening) verifyAll(f *Field, values [][]byte, rows map[string][]int) error {
	if len(values) == 0 {
		return nil
	}

	err := f.Verify(p.ctx, values)
	bad, ok := errors.AsType[*format.DataError](err)
	if !ok {
		return err
	}

	if half := len(values) / 2; half > 0 {
		if err := p.verifyAll(f, values[:half], rows); err != nil {
			return err
		}
		return p.verifyAll(f, values[half:], rows)
	}

	bad.Column = f.Name
	for _, row := range rows[string(values[0])] {
		p.report(*bad, row)
	}
	return nil
}
