package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// noteGaps stores a note at each table of an incremental job that has lost its earlier rows since
// the run was prepared, because the run's own rows would hide that loss. The run can still finish.
// The job's next run then reloads those tables or says how to.
func (ar *Active) noteGaps(ctx context.Context) error {
	b := ar.State().Begun
	if b.Position == nil || ar.Plan.History == nil || ar.State().Decision == runstate.Abort {
		return nil
	}

	// The only table of a single-table job has the empty name.
	records := map[string]plan.TableRecord{"": {Written: ar.Plan.Resolved.Written}}
	for _, r := range ar.Plan.History.Tables {
		records[r.Table] = r
	}

	return ar.checkTables(ctx, func(ctx context.Context, sink int) error {
		return ar.noteGap(ctx, sink, records[streams.TableOf(b, sink)])
	})
}

// checkTables calls check concurrently with the index of each sink that is a table. It skips file
// sinks, and the root that stands for the whole database in a job of many tables. It ignores the
// failure of a table that was dropped along with the place for its notes.
func (ar *Active) checkTables(ctx context.Context, check func(ctx context.Context, sink int) error) error {
	return batch.UntilError(ctx, len(ar.Plan.Sinks), batch.Width, func(ctx context.Context, i int) error {
		s := &ar.Plan.Sinks[i]
		if s.Records == nil || s.Tables != "" {
			return nil
		}

		err := check(ctx, i)
		isGone := ar.Sinks[i].IsDropped() && errors.Is(err, stage.ErrElsewhere)
		if err != nil && !isGone {
			return fmt.Errorf("check the rows of %s: %w", s.To, err)
		}
		return nil
	})
}

// noteGap stores a note at one table if the table had rows when the run was prepared, and has lost
// them. record is what the run's plan knows about the table.
func (ar *Active) noteGap(ctx context.Context, sink int, record plan.TableRecord) error {
	table := ar.Sinks[sink]
	written := cmp.Or(record.Written, &origin.Written{})

	// A run that copies a mirror in full may be the one that repairs the loss.
	if ar.Plan.CapturesChanges() && !written.Mirrors[table.Identity()].Extends {
		return nil
	}

	// After an interruption, check that the table still has the output of the last run with rows.
	if at := record.Position; at != nil && !ar.Fresh {
		if err := history.CarryLoss(ctx, table, at.LastRows, ar.ID()); err != nil {
			return err
		}
	}

	// Being empty shows a loss only if the table had rows and the run has not been fully applied.
	if !slices.Contains(written.Populated, table.Identity()) || table.IsDropped() {
		return nil
	}
	if applied, err := ar.appliedAt(ctx, sink); applied || err != nil {
		return err
	}

	populated, err := table.Populated.HasRows(ctx)
	if populated || errors.Is(err, stage.ErrUnverifiable) {
		return nil
	}
	if err != nil && ar.Fresh {
		return nil // the load meets the same lock or outage, and reports it as this table's failure
	}
	if err != nil {
		return err
	}

	return history.NoteAltered(ctx, table, ar.ID(), "it was emptied or recreated while run "+string(ar.ID())+" was unfinished")
}

// noteEmptyTables records the tables from which an incremental run has deleted the last row, so that
// the next run does not conclude that someone else has emptied them. It is called after the run's
// rows have been applied.
func (ar *Active) noteEmptyTables(ctx context.Context) error {
	// Anyone may have emptied a mirror while the run was interrupted. Without a note, a copy settles that.
	inDoubt := !ar.Fresh && history.HasOnlyMirrors(ar.Plan)
	if ar.State().Begun.Position == nil || inDoubt {
		return nil
	}

	return ar.checkTables(ctx, func(ctx context.Context, sink int) error {
		table := ar.Sinks[sink]
		if !ar.appliesChangelog(sink) || table.Populated == nil {
			return nil
		}

		// The rows are committed, so a failed check must not stop the run. At worst, it causes a false alarm.
		if populated, err := table.Populated.HasRows(ctx); populated || err != nil {
			return nil
		}

		return history.NoteLeftEmpty(ctx, table, ar.ID())
	})
}

// appliesChangelog reports whether the run's rows for a sink may include deletes and changes of keys.
func (ar *Active) appliesChangelog(sink int) bool {
	b := ar.State().Begun
	columns := b.Columns
	if stream := b.Sinks[sink].Stream; stream > 0 {
		columns = b.Streams[stream-1].Columns
	}

	hasRowKind := slices.ContainsFunc(columns, func(c runstate.Column) bool { return c.Name == stage.RowKind })
	return hasRowKind && ar.Plan.Sinks[sink].Upserts()
}
