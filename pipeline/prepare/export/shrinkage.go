package export

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
	"github.com/clinkctl/clinkctl/stage"
)

// minReplacedRows is the size below which losing half of the rows is no surprise.
const minReplacedRows = 100

// cuttable is a source of files.
type cuttable interface {
	// HidesCuts reports whether a file would still be valid if it were cut between two lines.
	HidesCuts() bool
}

// guardReplacedRows makes a run fail if it leaves under half of the rows that it replaces, provided that
// its source cannot prove that it is whole, and the job has no limit of its own.
func (o *opened) guardReplacedRows(ctx context.Context) error {
	t, job := o.root, o.req.Plan
	files, _ := t.Source.(cuttable)
	mayBeCut := job.Source.Capabilities().Piped || files != nil && files.HidesCuts()
	hasOwnLimit := job.SkipsChecks || job.MinRows > 0 || job.ExpectRows != nil || rowchecks.LimitsCount(job.Checks)
	if !mayBeCut || hasOwnLimit || job.Incremental != nil && !job.Incremental.ReplacesFiles {
		return nil
	}

	rows := o.replacedFileRows()
	inFile, err := o.singleFileRows(ctx)
	if err != nil {
		return err
	}
	rows = max(rows, inFile)

	for i, s := range t.plans {
		if s.Records == nil || !s.Records.Replaces && !s.Records.DeleteMissing {
			continue
		}

		inTable, err := o.replacedTableRows(ctx, s, t.Open[i])
		if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
		rows = max(rows, inTable)
	}

	if rows >= minReplacedRows {
		t.Plan.Checks.Replaced = rows
	}
	return nil
}

// replacedTableRows counts the rows of a table that the run replaces. If the table cannot be counted, it
// goes by the job's previous export.
func (o *opened) replacedTableRows(ctx context.Context, s plan.Sink, table *features.Sink) (int64, error) {
	if table.Replaceable != nil {
		rows, err := table.Replaceable.ReplaceableRows(ctx, math.MaxInt64)
		if !errors.Is(err, stage.ErrUnverifiable) {
			return rows, err
		}
	}
	if s.Scoped() { // the previous export has filled another part of the table
		return 0, nil
	}

	counts, err := o.PreviousCounts(ctx, o.req.Plan, []string{""}, o.Previous)
	return counts[""], err
}

// replacedFileRows returns the rows of the earlier files that the run overwrites or replaces.
func (o *opened) replacedFileRows() (rows int64) {
	for _, m := range o.replacedFiles {
		if !m.Rejects {
			rows = max(rows, m.Rows)
		}
	}

	hasFiles := slices.ContainsFunc(o.root.Plan.RowSinks(), func(s plan.Sink) bool { return s.Records == nil })
	for _, views := range o.overwritten {
		if old := views[""]; old != nil && hasFiles {
			rows = max(rows, old.Totals().Rows)
		}
	}
	return rows
}

// singleFileRows returns the rows of the largest single file that the run replaces, whichever job has written it.
func (o *opened) singleFileRows(ctx context.Context) (rows int64, _ error) {
	ledger := o.ledgerOf(o.root)
	for i, s := range ledger.Plans {
		if s.Replace != plan.ReplaceOurs {
			continue
		}

		for latest, err := range ledger.ExportsAfter(ctx, i, "") {
			if err != nil {
				return 0, outcome.DestinationFailure(s.To, err)
			}
			rows = max(rows, latest.Rows)
			break
		}
	}
	return rows, nil
}
