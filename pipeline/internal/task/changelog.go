package task

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// changeFilter removes the rows with a NULL key or an unknown row kind, so that they can be rejected
// before any sink has them. Without a rejects sink, the upsert sinks report such rows themselves.
type changeFilter struct {
	columns []columnar.Column
	checked []int // key and row kind columns
	dropped []int // rows of the last batch
}

func newChangeFilter(p *plan.Plan) (f changeFilter) {
	schema, err := p.Schema()
	if err != nil || !p.Rejects() {
		return f // an invalid plan fails elsewhere
	}
	f.columns = schema.Columns
	for i, c := range f.columns {
		if slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool {
			return s.Upserts() && (c.Name == stage.RowKind || slices.Contains(s.Records.PrimaryKey, c.Name))
		}) {
			f.checked = append(f.checked, i)
		}
	}
	return f
}

// find adds to the errors in bad, and returns one for each bad row, in order.
func (f *changeFilter) find(b *columnar.Batch, bad []*format.DataError) []*format.DataError {
	for _, i := range f.checked {
		c := f.columns[i]
		cursor := columnar.NewCursor(&b.Columns[i], c.Type)
		for row := range b.Rows {
			var e *format.DataError
			if c.Name == stage.RowKind {
				_, e = stage.NextChange(b, cursor)
			} else if b.Columns[i].Valid[row] == 0 {
				e = stage.NullKey(c.Name)
			}
			if e != nil {
				e.Row, bad = int64(row)+1, append(bad, e)
			}
		}
	}
	slices.SortStableFunc(bad, byRow)
	bad, f.dropped = slices.CompactFunc(bad, func(a, b *format.DataError) bool { return a.Row == b.Row }), f.dropped[:0]
	for _, e := range bad {
		f.dropped = append(f.dropped, int(e.Row)-1)
	}
	return bad
}

// checkRejectable fails for a record that may be an update_after: without it, its update_before
// would delete the row. Such a record may not parse, so its text is searched.
func (f *changeFilter) checkRejectable(rejected []source.Rejected) error {
	if !slices.ContainsFunc(f.checked, func(i int) bool { return f.columns[i].Name == stage.RowKind }) {
		return nil
	}
	for _, r := range rejected {
		if bytes.Contains(r.Raw, []byte("update_after")) {
			e := *r.Err
			e.Advice = "correct this update_after; it cannot be rejected, because its update_before would still delete the row"
			return &e
		}
	}
	return nil
}

func byRow(a, b *format.DataError) int { return cmp.Compare(a.Row, b.Row) }

// inputRow maps a row of the filtered batch to its number before, both from 1.
func (f *changeFilter) inputRow(row int64) int64 {
	for _, dropped := range f.dropped {
		if int64(dropped) < row {
			row++
		}
	}
	return row
}

// drop removes the rows that find reported. It works on a copy, because vectors may be shared.
func (f *changeFilter) drop(b *columnar.Batch) {
	if len(f.dropped) > 0 {
		b.Columns = cloneVectors(b.Columns)
		b.Drop(f.columns, f.dropped)
	}
}

func cloneVectors(vectors []columnar.Vector) (copies []columnar.Vector) {
	for _, v := range vectors {
		copies = append(copies, columnar.Vector{Valid: slices.Clone(v.Valid), Nulls: v.Nulls, Bool: slices.Clone(v.Bool),
			I32: slices.Clone(v.I32), I64: slices.Clone(v.I64), I128: slices.Clone(v.I128), F32: slices.Clone(v.F32), F64: slices.Clone(v.F64),
			Str: slices.Clone(v.Str), Len: slices.Clone(v.Len), Kids: cloneVectors(v.Kids)})
	}
	return copies
}

// apply fills out from d.input and returns the input rows that failed, in order.
func (d *Decoder) apply(ctx context.Context, out *columnar.Batch) (failed []*format.DataError, _ error) {
	if d.program == nil {
		*out = d.input
	} else {
		failed = d.program.Apply(&d.input, out)
	}
	unfit, err := d.screen(ctx, out)
	if err != nil {
		d.changes.dropped = nil // those of the previous batch
		return nil, d.Place(ctx, err)
	}
	for _, e := range d.changes.find(out, append(unfit, outsideScope(d.scope, out)...)) {
		if failed = append(failed, e); d.program != nil {
			e.Row = d.program.InputRow(e.Row)
		}
	}
	if d.plan.Rejects() {
		d.changes.drop(out)
	}
	slices.SortStableFunc(failed, byRow)
	return failed, nil
}
