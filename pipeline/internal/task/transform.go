package task

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/scope"
	"github.com/clinkctl/clinkctl/pipeline/internal/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// Decoder is a source.Decoder that also applies a plan's filter and select list.
type Decoder struct {
	Filtered int // rows that the filter removed from the last block

	plan    plan.Plan
	program *transform.Program // nil if the plan has neither
	reader  source.Reader
	decoder source.Decoder
	input   columnar.Batch
	changes changeFilter

	screener features.Screener // may be nil
	scope    []scope.Bound
}

// Use prepares d for the blocks of a reader. The plan must be the same in every call.
func (d *Decoder) Use(p *plan.Plan, reader source.Reader) (err error) {
	if d.reader == nil {
		if d.plan = *p; p.Vars == nil {
			d.plan.Vars = map[string]string{} // so that a variable is an error, not a placeholder
		}
		if d.program, err = d.plan.Program(); err == nil {
			d.scope, err = p.BindScope()
		}
		d.changes = newChangeFilter(p)
	}
	if err == nil && d.reader != reader {
		d.reader = reader
		d.decoder, err = reader.NewDecoder()
	}
	return err
}

// Decode implements source.Decoder.
func (d *Decoder) Decode(ctx context.Context, block source.Block, out *columnar.Batch) ([]source.Rejected, error) {
	if d.program == nil && d.changes.checked == nil && d.screener == nil && d.scope == nil {
		return d.decoder.Decode(ctx, block, out)
	}
	rejected, err := d.decoder.Decode(ctx, block, &d.input)
	if err != nil {
		return nil, err
	}
	failed, err := d.apply(ctx, out)
	if err != nil {
		return nil, err
	}
	if err := d.changes.checkRejectable(rejected); err != nil {
		return nil, err
	}
	if d.Filtered = d.input.Rows - out.Rows - len(failed); len(failed) == 0 {
		return rejected, nil
	}
	if !d.plan.Rejects() {
		return nil, d.decoder.Place(ctx, failed[0])
	}
	more, err := d.reject(ctx, failed)
	rejected = slices.Concat(rejected, more)
	slices.SortStableFunc(rejected, func(a, b source.Rejected) int {
		return cmp.Or(cmp.Compare(a.Err.Line, b.Err.Line), cmp.Compare(a.Err.Row, b.Err.Row))
	})
	return rejected, cmp.Or(err, d.changes.checkRejectable(more))
}

// recordRejecter is a source.Decoder that retains the original records.
type recordRejecter interface {
	// RejectRows locates errors about ascending rows of the last batch.
	RejectRows(errs []*format.DataError) ([]source.Rejected, error)
}

// reject returns the records of failed input rows. A source without text yields them as JSON.
func (d *Decoder) reject(ctx context.Context, failed []*format.DataError) (rejected []source.Rejected, err error) {
	if r, ok := d.decoder.(recordRejecter); ok {
		return r.RejectRows(failed)
	}
	scope, err := d.plan.Scope()
	if err != nil {
		return nil, err
	}
	rows := columnar.NewCursor(&columnar.Vector{Valid: slices.Repeat([]byte{1}, d.input.Rows), Kids: d.input.Columns},
		columnar.Type{Kind: columnar.Struct, Fields: scope.Columns})
	encoder, row := jsontext.Encoder{NonFinite: "string"}, int64(0)
	for _, e := range failed {
		for row++; row < e.Row; row++ {
			rows.Skip()
		}
		raw, err := encoder.Append(nil, &d.input, rows)
		if err != nil {
			return nil, errors.Join(d.decoder.Place(ctx, e), err)
		}
		errors.As(d.decoder.Place(ctx, e), &e)
		rejected = append(rejected, source.Rejected{Err: e, Raw: raw})
	}
	return rejected, nil
}

// Place implements source.Decoder.
func (d *Decoder) Place(ctx context.Context, err error) error {
	if e, ok := errors.AsType[*format.DataError](err); ok && e.Offset == format.Unplaced {
		if e.Row = d.changes.inputRow(e.Row); d.program != nil {
			e.Row = d.program.InputRow(e.Row)
		}
	}
	return d.decoder.Place(ctx, err)
}
