package task

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// Decoder is a source.Decoder that also applies a plan's filter and select list.
type Decoder struct {
	Filtered int // rows that the filter removed from the last block

	plan    plan.Plan
	program *transform.Program // nil if the plan has no filter and no select list
	limits  []*limit
	reader  source.Reader
	decoder source.Decoder
	input   columnar.Batch // the last block's rows, before the filter and the select list

	// screen finds values that the sink cannot store, and sift finds rows that violate the table's
	// constraints. Either may be nil.
	screen, sift rowCheck

	// verifying means that the rows are being read again to verify an export or to locate a row. A
	// bad record that may be half of an update is then not an error.
	verifying bool

	// checks is set if the records have to be checked one by one; see needsChecks. The fields after
	// it are used only then.
	checks  bool
	changes changelog
	scope   []scope.Bound   // the conditions of replace_where
	storage []record        // the memory behind records, reused for each block
	records []*record       // all records of the last block, in source order
	rows    []*record       // the records that have a row in the batch
	pairs   *pairs          // nil unless rows may be removed from a changelog (Plan.Pairs)
	held    *columnar.Batch // the row of pairs.previous, if it awaits the next block
}

// Use prepares d for the blocks of a reader. The plan must be the same in every call.
func (d *Decoder) Use(p *plan.Plan, reader source.Reader) (err error) {
	if d.reader == nil { // this is the first call
		d.plan = *p
		if p.Vars == nil {
			d.plan.Vars = map[string]string{} // so that a variable is an error, not a placeholder
		}
		if d.program, err = d.plan.Program(); err == nil {
			d.scope, err = p.BindScope()
		}

		if err == nil && !d.verifying {
			d.limits, err = limitsOf(p)
		}

		d.checks = d.needsChecks(p)
		if err == nil && d.checks {
			d.changes, err = newChangelog(p)
		}
		if d.checks && p.Pairs() {
			d.pairs = &pairs{unordered: p.InDuckDB()}
		}
	}

	if err == nil && d.reader != reader {
		d.reader = reader
		d.decoder, err = reader.NewDecoder()
	}
	return err
}

// needsChecks reports whether the row kinds or a sink's requirements can make a record bad, so that
// applying the filter and the select list is not enough.
func (d *Decoder) needsChecks(p *plan.Plan) bool {
	if len(p.Columns) == 0 {
		return false
	}

	sinkChecksRows := d.screen != nil || d.sift != nil
	serverParsesText := len(p.Resolved.Numeric)+len(p.Resolved.Exact) > 0
	rejectsNullKeys := p.Rejects() && len(p.UpsertKeys()) > 0
	return p.Changelog() || d.scope != nil || sinkChecksRows || serverParsesText || rejectsNullKeys
}

// InPair reports whether the decoder may be between the halves of an update, so that later records
// may affect the decoded ones or depend on them.
func (d *Decoder) InPair() bool { return d.pairs != nil && d.pairs.unfinished() }

// Decode implements source.Decoder. It fills out with the block's rows that pass the filter and the
// checks, and returns the rejected records.
//
// If rows may be removed from a changelog (Plan.Pairs), d must get every block in order, and the
// first half of an update may move to the next batch. A nil block ends the input and yields that
// row.
func (d *Decoder) Decode(ctx context.Context, block source.Block, out *columnar.Batch) ([]source.Rejected, error) {
	rejected, err := d.decode(ctx, block, out)
	if err == nil {
		err = checkLimits(d.limits, out)
	}
	return rejected, err
}

func (d *Decoder) decode(ctx context.Context, block source.Block, out *columnar.Batch) (rejected []source.Rejected, err error) {
	d.Filtered = 0
	if block == nil {
		d.input.Rows = 0
		return d.check(ctx, nil, out, true)
	}

	// The source may have filtered some rows itself.
	defer func() { d.Filtered += int(block.Step().Filtered) }()

	if d.program == nil && !d.checks {
		return d.decoder.Decode(ctx, block, out)
	}

	if rejected, err = d.decoder.Decode(ctx, block, &d.input); err != nil {
		return nil, err
	}
	if d.checks {
		return d.check(ctx, rejected, out, false)
	}

	failed := d.program.Apply(&d.input, out)
	if err := d.program.Halted(); err != nil {
		return nil, d.decoder.Place(ctx, err)
	}
	d.Filtered = d.input.Rows - out.Rows - len(failed)
	if len(failed) == 0 {
		return rejected, nil
	}
	if !d.plan.RejectsBadRows() {
		return nil, d.decoder.Place(ctx, failed[0])
	}

	// Merge the rows whose expressions failed with the source's rejects, in source order.
	more, err := d.originals(ctx, failed)
	rejected = slices.Concat(rejected, more)
	slices.SortStableFunc(rejected, func(a, b source.Rejected) int {
		return cmp.Or(cmp.Compare(a.Err.Line, b.Err.Line), cmp.Compare(a.Err.Row, b.Err.Row))
	})
	return rejected, err
}

// recordRejecter is a source.Decoder that retains the original records.
type recordRejecter interface {
	// RejectRows locates errors about ascending rows of the last batch.
	RejectRows(errs []*format.DataError) ([]source.Rejected, error)
}

// originals returns the source location and original text of the input rows that the errors in
// failed are about. The rows must be in ascending order. If the source keeps no text, each row is
// given as JSON.
func (d *Decoder) originals(ctx context.Context, failed []*format.DataError) (rejected []source.Rejected, err error) {
	if r, ok := d.decoder.(recordRejecter); ok {
		return r.RejectRows(failed)
	}

	scope, err := d.plan.Scope()
	if err != nil {
		return nil, err
	}

	// View the batch as one struct column, so that each row is encoded as a JSON object.
	rows := columnar.NewCursor(&columnar.Vector{Valid: slices.Repeat([]byte{1}, d.input.Rows), Kids: d.input.Columns},
		columnar.Type{Kind: columnar.Struct, Fields: scope.Columns})
	encoder := jsontext.Encoder{NonFinite: "string"}

	var row int64 // the number of the last row that the cursor has passed
	for _, e := range failed {
		for row++; row < e.Row; row++ {
			rows.Skip()
		}
		raw, err := encoder.Append(nil, &d.input, rows)
		if err != nil {
			return nil, errors.Join(d.decoder.Place(ctx, e), err)
		}
		errors.As(d.decoder.Place(ctx, e), &e) // replaces e with the error that has the location
		rejected = append(rejected, source.Rejected{Err: e, Raw: raw})
	}
	return rejected, nil
}

// Place implements source.Decoder. It adds the source location to a data error about a row of the
// last output batch, and hides a value that may come from an environment variable.
func (d *Decoder) Place(ctx context.Context, err error) error {
	if e, ok := errors.AsType[*format.DataError](err); ok && e.Offset == format.Unplaced {
		if d.program.Exposes(e.Column) {
			transform.HideValue(e)
		}

		// Rows may have been removed, so map the output row back to its input row.
		switch {
		case d.checks && 0 < e.Row && e.Row <= int64(len(d.rows)):
			return d.place(ctx, d.rows[e.Row-1], e)
		case d.program != nil:
			e.Row = d.program.InputRow(e.Row)
		}
	}
	return d.decoder.Place(ctx, err)
}
