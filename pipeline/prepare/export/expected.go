package export

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/capture"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/pipeline/schema"
)

// CompareFunc compares a source table with its destinations, and reports whether they need a
// repair. Unless the table is skipped, it must first call resolve, which sets the table's columns
// and Input, and returns the schema changes that the next run would make.
//
// It runs under batch.Each with a width of 1, so another table's call goes on only while this one
// waits for a combined request.
type CompareFunc func(ctx context.Context, t *position.Expected, resolve func() ([]schema.Change, error)) (differs bool)

// Compared is the result of CompareTables.
type Compared struct {
	Repair   string           // the command that repairs the tables that differ
	Findings []health.Finding // the findings that the job has recorded with its position
}

// CompareTables calls compare for each table of an incremental job, in one snapshot of its source.
func (exporter *Exporter) CompareTables(ctx context.Context, spec plan.Plan, again int, compare CompareFunc) (result Compared, _ error) {
	var expecter position.Expecter = position.CursorExpecter{}
	if spec.CapturesChanges() {
		expecter = &capture.Tracker{}
	}
	defer expecter.Release()

	spec.Subtasks, spec.AutoSubtasks = 1, 0 // a comparison takes its rows in order
	err := exporter.withDraft(ctx, spec, "", again, func(pl *placer) error {
		return pl.withLedger(ctx, func() error {
			j := pl.job()
			from, err := finishedPosition(ctx, j)
			if err != nil {
				return err
			}

			result.Findings = findings.Recorded(exporter.Env, spec, plan.History{Losses: from.At.Losses, Tables: from.At.Tables})
			leftover, _ := findings.LeftoverColumns(ctx, exporter.Scanner, spec, from.Previous)
			result.Findings = append(result.Findings, leftover...)
			result.Repair, err = pl.compareTables(ctx, j, from, expecter, compare)
			if result.Repair == "" && err == nil {
				return nil
			}

			// A run that has committed meanwhile would explain a difference as well as an error.
			return cmp.Or(j.CheckUnmoved(ctx, from), err)
		})
	})
	if errors.Is(err, errNothingExported) {
		err = outcome.Failf(outcome.NeedsIntervention, nil,
			"job %s has no position at its destinations; check its settings, or run it first",
			spec.Name).Because(cause.LacksPosition)
	}
	return result, err
}

// finishedPosition returns a job's position, provided that the destinations have all rows up to it.
func finishedPosition(ctx context.Context, j *position.Job) (position.Start, error) {
	from, err := j.Current(ctx)
	if err != nil {
		return from, err
	}
	if from.Previous == nil {
		return from, errNothingExported
	}

	presence, err := j.Ledger.Presence(ctx, from.Previous)
	if err == nil && presence.Interrupted {
		err = outcome.Failf(outcome.Incomplete, j.RunCommand(nil, ""),
			"run %s has not finished, so the tables cannot be compared; wait for it, or run the job if it has stopped", from.Previous.Begun.Export()).
			Because(cause.EarlierRun)
	}
	return from, err
}

// compareTables calls compare with the rows that each table should have at the position from. It
// returns the command that repairs the tables that differ, or "" if none does.
func (d draft) compareTables(ctx context.Context, j *position.Job, from position.Start, expecter position.Expecter, compare CompareFunc) (repair string, _ error) {
	// Leave out the tables that the last commit has postponed (left out after a failure).
	j.Exceptions.Postponed = map[string]request.Postponed{}
	for _, t := range j.StaleTables(from.At.Tables) {
		if t.State == outcome.Postponed {
			err := outcome.Failf(outcome.NeedsIntervention, nil, "table %s is %s", t.Table, t.Status()).
				Because(cause.StaleTable)
			j.Exceptions.Postponed[t.Table] = request.Postponed{Err: err}
		}
	}

	tables, all, err := expecter.Expect(ctx, j, from)
	if err != nil {
		return "", err
	}

	// Pass the absent tables to compare as skipped, with their recorded status as the reason.
	for _, record := range tables.Absent {
		if was := tables.Known[record.Table]; was.Postponed != nil {
			record = was
		}
		for _, t := range j.StaleTables([]plan.TableRecord{record}) {
			all = append(all, &position.Expected{Table: &request.Table{Request: tables.Root, Name: t.Table}, Skipped: "it is " + t.Status()})
		}
	}

	r := d.tablesOf(placementOf(position.Placement{Tables: tables, Previous: from.Previous}))
	differs := make([]bool, len(all))
	batch.Each(ctx, len(all), 1, func(ctx context.Context, i int) {
		differs[i] = compare(ctx, all[i], func() ([]schema.Change, error) {
			t := r.tables[slices.Index(tables.All, all[i].Table)]
			err := r.resolveTable(ctx, t)
			return t.changes, err
		})
	})

	var differing []*request.Table
	for i, e := range all {
		if differs[i] {
			differing = append(differing, e.Table)
		}
	}
	if differing != nil {
		repair = expecter.Repair(j, differing)
	}
	return repair, ctx.Err()
}
