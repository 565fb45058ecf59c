package task

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// record is a source record on its way through the checks that may remove it, by rejecting or
// filtering it. In a changelog, two records form an update: an update_before and an update_after.
type record struct {
	row    int64            // its number in the block's input batch, from 1; 0 if it is not there
	origin *source.Rejected // its location and text, if they have been determined

	flaw     *format.DataError // the error for the first bad value, which was replaced by NULL
	invalid  *format.DataError // the error for an invalid row kind
	err      *format.DataError // why the record is rejected, or nil
	filtered bool              // the plan's filter excludes the record

	kind      rowKind
	key       uint64 // the hash of the primary key; 0 if it is unknown
	paired    bool   // it forms an update with an adjacent record
	farHalf   bool   // it may be the other half of an earlier, non-adjacent update_before
	relabeled bool   // kind differs from the batch's value
}

func (r *record) bad() bool  { return r.err != nil }
func (r *record) kept() bool { return r.err == nil && !r.filtered }

// detached returns a copy that outlives the block. r must have an origin.
func (r *record) detached() *record {
	c := *r
	c.row = 0
	return &c
}

// at returns a copy of an error with the record's location. r must have an origin.
func (r *record) at(e *format.DataError) *format.DataError {
	placed := *r.origin.Err
	placed.Column = e.Column
	placed.Field = e.Field
	placed.Value = e.Value
	placed.Reason = e.Reason
	placed.Advice = e.Advice
	placed.Cause = e.Cause
	placed.Summary = e.Summary
	placed.HasFlags = e.HasFlags
	return &placed
}

// rowCheck returns errors about rows of a batch, in any order. Each has a row number, from 1, but no
// source location yet.
type rowCheck func(ctx context.Context, b *columnar.Batch) ([]*format.DataError, error)

// check completes Decode when a sink or the row kinds have a say in which records are removed. It
// fills out with the rows of d.input that pass all checks, and returns the rejected records. decoded
// has the bad records that the source has reported, and last means that no block follows.
func (d *Decoder) check(ctx context.Context, decoded []source.Rejected, out *columnar.Batch, last bool) ([]source.Rejected, error) {
	d.listRecords(decoded)
	d.evaluate(out)
	if d.program != nil && d.program.Halted() != nil {
		return nil, d.decoder.Place(ctx, d.program.Halted())
	}
	d.checkScope(out)
	if i := slices.IndexFunc(d.records, (*record).bad); i >= 0 && !d.plan.RejectsBadRows() {
		return nil, d.place(ctx, d.records[i], d.records[i].err)
	}
	d.compact(out)

	// Reject the values that the sink cannot store.
	if d.plan.RejectsBadRows() {
		if err := d.dropRefused(ctx, d.screen, out); err != nil {
			return nil, err
		}
	}

	// Give the halves of each update the same outcome.
	if d.pairs != nil {
		if err := d.pair(ctx, out, last); err != nil {
			return nil, err
		}

		// The server must try the rows with the kinds that they would be written with. The resulting
		// state is not saved yet, because the server may refuse more rows.
		d.pairs.output.separate(d.records)
		d.changes.relabel(out, d.rows)
	}

	// Reject the rows that violate the table's constraints, and check the updates once more.
	if err := d.dropRefused(ctx, d.sift, out); err != nil {
		return nil, err
	}
	if d.pairs != nil {
		if i := slices.IndexFunc(d.records, func(r *record) bool { return r.farHalf && r.bad() }); i >= 0 {
			return nil, d.cannotReject(ctx, d.records[i])
		}
		d.pairs.output = d.pairs.output.separate(d.records)
		d.changes.relabel(out, d.rows)
	}

	return d.collectRemoved(ctx)
}

// listRecords fills d.records by merging, in source order, the rows of d.input with the bad records
// that the source has reported. d.rows gets the records that have a row in d.input.
func (d *Decoder) listRecords(decoded []source.Rejected) {
	n := d.input.Rows + len(decoded)
	d.storage = slices.Grow(d.storage[:0], n)[:n]
	clear(d.storage)
	d.records, d.rows = d.records[:0], d.rows[:0]

	add := func(isRow bool) *record {
		r := &d.storage[len(d.records)]
		d.records = append(d.records, r)
		if isRow {
			d.rows = append(d.rows, r)
			r.row = int64(len(d.rows))
		}
		return r
	}

	for i := range decoded {
		bad := &decoded[i]

		// Add the rows that precede the bad record. Before can exceed the size of the batch, because
		// a query passes on the rejects of its inputs.
		for len(d.rows) < min(bad.Before, d.input.Rows) {
			add(true)
		}

		// If the source has kept the record, it is the next row, with NULL for its bad values.
		r := add(bad.Kept)
		r.origin, r.flaw = bad, bad.Err
		if !bad.Kept {
			r.kind, r.err = kindUnknown, bad.Err
		}
	}

	for len(d.rows) < d.input.Rows {
		add(true)
	}
}

// evaluate applies the select list to every row of d.input, with the result in out, and marks the
// records that are bad or filtered. It removes no rows.
func (d *Decoder) evaluate(out *columnar.Batch) {
	if d.input.Rows == 0 {
		*out = columnar.Batch{}
		out.Reset(d.changes.columns)
		return
	}

	*out = d.input
	var verdicts []transform.Verdict
	var filterFailed, selectFailed []*format.DataError
	if d.program != nil {
		out.Columns = nil
		verdicts, filterFailed, selectFailed = d.program.Evaluate(&d.input, out)
	}
	for _, e := range filterFailed {
		r := d.rows[e.Row-1]
		r.flaw = cmp.Or(r.flaw, e)
	}

	d.checkNumbers(out)
	d.checkExact(out)
	d.changes.readKinds(out, d.rows)

	// A delete may have only its key, so it is filtered only if the values that it does have rule it
	// out. PartialVerdicts invalidates the earlier verdicts, hence the copy.
	if d.plan.Where != "" && slices.ContainsFunc(d.rows, func(r *record) bool { return r.kind.deletes() }) {
		verdicts = slices.Clone(verdicts)
		for row, verdict := range d.program.PartialVerdicts(&d.input) {
			if d.rows[row].kind.deletes() && verdicts[row] == transform.False {
				verdicts[row] = verdict
			}
		}
	}
	excluded := func(row int64) bool {
		if verdicts == nil {
			return false
		}
		if verdicts[row] == transform.Null {
			return !d.rows[row].kind.deletes()
		}
		return verdicts[row] == transform.False
	}

	// A failure of the select list does not matter in a row that the filter excludes.
	for _, e := range selectFailed {
		r := d.rows[e.Row-1]
		if !excluded(e.Row - 1) {
			r.flaw = cmp.Or(r.flaw, e)
		}
	}

	for row, r := range d.rows {
		if r.kind == kindTruncate {
			continue
		}
		if r.flaw != nil && !d.changes.isUsableDelete(out, row, r.kind) {
			r.err = r.flaw
			continue
		}
		r.filtered = excluded(int64(row))
		if !r.filtered {
			r.err = cmp.Or(r.invalid, d.changes.nullKey(out, row))
		}
	}

	// The keys are needed only to match the halves of updates.
	isBefore := func(r *record) bool { return r.kind == kindBefore }
	if d.pairs != nil && (d.pairs.unfinished() || slices.ContainsFunc(d.rows, isBefore)) {
		d.changes.hashKeys(out, d.rows)
	}
}

// compact removes the rejected and filtered rows from out and d.rows. They stay in d.records.
func (d *Decoder) compact(out *columnar.Batch) {
	var dropped []int
	for row, r := range d.rows {
		if !r.kept() {
			dropped = append(dropped, row)
		}
	}
	dropRows(out, d.changes.columns, dropped)
	d.rows = slices.DeleteFunc(d.rows, func(r *record) bool { return !r.kept() })
}

// dropRefused rejects the rows that a sink's check refuses, and removes them from out. check may be
// nil.
func (d *Decoder) dropRefused(ctx context.Context, check rowCheck, out *columnar.Batch) error {
	if check == nil || out.Rows == 0 {
		return nil
	}

	refused, err := check(ctx, out)
	if err != nil {
		return d.Place(ctx, err)
	}
	d.fail(refused)
	d.compact(out)
	return nil
}

// fail records errors about rows of the batch. It ignores those that are already bad or filtered.
func (d *Decoder) fail(errs []*format.DataError) {
	for _, e := range errs {
		if r := d.rows[e.Row-1]; r.kept() {
			r.err = e
		}
	}
}

// pair matches the halves of the block's updates, and removes the rows whose other half is rejected.
// An update_before at the block's end is held back for the next batch, since its outcome depends on the
// next record. last means that no block follows.
func (d *Decoder) pair(ctx context.Context, out *columnar.Batch, last bool) error {
	// Put the row that the previous block held back in front of this block's own records.
	own, held := d.records, d.pairs.previous
	if d.held != nil {
		prepend(d.held, out)
		d.held = nil
		d.records = slices.Concat([]*record{held}, own)
		d.rows = slices.Insert(d.rows, 0, held)
	}

	for _, r := range own {
		if stuck := d.pairs.next(r); stuck != nil && !d.verifying {
			return d.cannotReject(ctx, stuck)
		}
	}
	if last {
		if stuck := d.pairs.end(); stuck != nil && !d.verifying {
			return d.cannotReject(ctx, stuck)
		}
	}
	d.compact(out)

	// If the last record awaits its other half, find its location while its block is in memory.
	r := d.pairs.previous
	if r == nil {
		return nil
	}
	if err := d.locate(ctx, []*record{r}); err != nil {
		return err
	}
	d.pairs.previous = r.detached()
	if r.kept() {
		d.held = takeLastRow(out, d.changes.columns)
		d.records = d.records[:len(d.records)-1]
		d.rows = d.rows[:len(d.rows)-1]
	}
	return nil
}

// cannotReject returns the error that fails the run for a bad record that may be half of an update.
func (d *Decoder) cannotReject(ctx context.Context, r *record) error {
	e := *r.err
	e.Advice = advice.Plain("correct this record; it cannot be rejected, because it may be half of an update whose other half would still be applied")
	return d.place(ctx, r, &e)
}

// place adds a record's location to an error.
func (d *Decoder) place(ctx context.Context, r *record, e *format.DataError) error {
	if r.origin != nil {
		return r.at(e)
	}
	e.Offset, e.Row = format.Unplaced, r.row
	return d.decoder.Place(ctx, e)
}

// locate sets the origin (the source location and original text) of the given records that lack one.
// They must be records of the current block, in source order.
func (d *Decoder) locate(ctx context.Context, records []*record) error {
	records = slices.DeleteFunc(slices.Clone(records), func(r *record) bool { return r.origin != nil })
	if len(records) == 0 {
		return nil
	}

	var rows []*format.DataError
	for _, r := range records {
		rows = append(rows, &format.DataError{Offset: format.Unplaced, Row: r.row})
	}

	origins, err := d.originals(ctx, rows)
	for i := range origins {
		records[i].origin = &origins[i]
	}
	return err
}

// collectRemoved adds the block's filtered records to d.Filtered, and returns its rejected records
// with their locations.
func (d *Decoder) collectRemoved(ctx context.Context) (rejected []source.Rejected, _ error) {
	var bad []*record
	for _, r := range d.records {
		if r.bad() {
			bad = append(bad, r)
		} else if r.filtered {
			d.Filtered++
		}
	}

	if err := d.locate(ctx, bad); err != nil {
		return nil, err
	}
	for _, r := range bad {
		rejected = append(rejected, source.Rejected{Err: r.at(r.err), Raw: r.origin.Raw})
	}
	return rejected, nil
}
