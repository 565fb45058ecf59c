package export

import (
	"cmp"
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/capture"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/stage"
)

// This file serves commands such as plan, position and doctor. They take those steps of preparing a
// run that modify no destination.

// withDraft opens a request for spec and calls use with a read-only placer, through which it can
// read the job's earlier commits and list its tables. A missing source is an error.
func (exporter *Exporter) withDraft(ctx context.Context, spec plan.Plan, key string, again int, use func(*placer) error) error {
	req, missing, err := exporter.NewRequest(ctx, spec, key, again)
	if err = cmp.Or(err, missing); err != nil {
		return err
	}
	defer source.Close(req.Source)

	d := exporter.newDraft(true)
	defer d.index.Close()
	return use(d.newPlacer(req))
}

// ReportPosition reports a job's position and the effect of its plan's amendment.
func (exporter *Exporter) ReportPosition(ctx context.Context, spec plan.Plan, again int) (position.Report, error) {
	report := position.Report{Job: spec.Name}
	if spec.Incremental == nil {
		return report, outcome.Failf(outcome.Usage, exporter.Command("history %s", exporter.Given.Words()),
			"job %s is not incremental, so it has no position",
			spec.Name).Because(cause.WrongJobKind)
	}

	err := exporter.withDraft(ctx, spec, "", again, func(pl *placer) error {
		return pl.withLedger(ctx, func() error { return pl.job().Describe(ctx, &report) })
	})
	if errors.Is(err, errNothingExported) {
		report.Amended = position.DescribeAmendment(spec.Amendment)
		err = nil
	}

	if err == nil && spec.Amendment == nil {
		if problem := exporter.checkMoves(ctx, spec, "", again); problem != nil {
			position.SetProblem(&report, problem)
		}
	}

	if spec.CapturesChanges() && spec.Amendment == nil {
		log, err := exporter.InspectLog(ctx, spec, again)
		if err != nil {
			message.Warnf("unreadable_source", "cannot read the source").Log(exporter.Log, "error", err)
		}
		report.Log = log.Status
		if log.Problem != nil && report.Problem == "" {
			position.SetProblem(&report, log.Problem)
			if spec.PostponeTables && tablename.Errors(log.Problem) != nil {
				report.Problem = "it would postpone these tables, and commit the others: " + report.Problem
			}
		}
	}
	return report, err
}

// start returns an incremental job's position. An error says why a run could not continue from it.
// If no destination exists yet, the result has only the state's latest commit, if any.
func (pl *placer) start(ctx context.Context) (from position.Start, _ error) {
	err := pl.withLedger(ctx, func() (err error) {
		from, err = pl.job().Current(ctx)
		return err
	})
	if errors.Is(err, errNothingExported) {
		return position.Start{Previous: pl.lastCommit(pl.placement)}, nil
	}
	return from, err
}

// InspectLog makes the checks that a run of a change capture job would make. The state of the
// source may matter most when the destinations are gone, so a failure to read them is not returned
// as an error, but as the report's Problem.
func (exporter *Exporter) InspectLog(ctx context.Context, spec plan.Plan, again int) (report capture.Report, _ error) {
	err := exporter.withDraft(ctx, spec, "", again, func(pl *placer) (err error) {
		var log capture.Tracker
		defer log.Release()
		from, problem := pl.start(ctx)
		report, err = log.Inspect(ctx, pl.job(), from, problem)
		return err
	})
	return report, err
}

// DropLog describes what a change capture job has on its source, and removes that if confirmed is set.
func (exporter *Exporter) DropLog(ctx context.Context, spec plan.Plan, again int, confirmed bool) (dropped []string, _ error) {
	err := exporter.withDraft(ctx, spec, "", again, func(pl *placer) (err error) {
		var log capture.Tracker
		defer log.Release()
		from, _ := pl.start(ctx) // even an unusable position names the replication slot
		dropped, err = log.Drop(ctx, pl.job(), from, confirmed)
		return err
	})
	return dropped, err
}

// InspectedTable is one table of a job, as a new run would find it.
type InspectedTable struct {
	Plan     plan.Plan // the plan of this table alone
	Resolved bool      // the table's columns were resolved, and Plan has them
	Changes  []schema.Change
	Position *plan.TablePosition // nil without a cursor
	Review   []stage.Check       // what the source may leave out
	Source   source.Source       // usable until the request's source is closed
	Bytes    int64               // its estimated size; 0 if unknown
}

// Inspection describes the tables of a job.
type Inspection struct {
	Tables  []InspectedTable
	Missing []string             // the tables of the previous run that the source no longer has
	Stale   []outcome.StaleTable // the missing tables, and those frozen or postponed before
}

// InspectTables returns what a new run of req would export, and the problems that would stop it. The
// tables are returned along with the problems of their columns and destinations.
func (exporter *Exporter) InspectTables(ctx context.Context, req *request.Request) (found Inspection, err error) {
	d := exporter.newDraft(true)
	defer d.index.Close()

	pl := d.newPlacer(req)
	at, err := pl.listAtPosition(ctx)
	found.Stale = at.Tables.Stale()
	if err == nil {
		err = pl.foreseeTables(ctx)
	}
	if err == nil {
		err = at.Tables.TakeSnapshotNow(ctx)
	}
	if err != nil {
		return found, err
	}

	r := d.tablesOf(at)
	newKey := req.Key != "" && !req.Plan.Overwrite && exporter.committedMark(ctx, req) == nil
	err = request.Each(ctx, r.tables, func(ctx context.Context, t *table) error {
		if _, err := position.CheckReturned(ctx, t.Table); err != nil {
			return err
		}
		if err := r.resolveTable(ctx, t); err != nil {
			return err
		}
		if err := d.checkSets(ctx, t.Request); err != nil {
			return err
		}
		if err := r.split(ctx, t); err != nil {
			return err
		}
		if err := r.recordAccess(ctx, t); err != nil || !newKey {
			return err
		}
		return d.checkKeyFree(ctx, t)
	})

	for _, t := range r.tables {
		inspected := InspectedTable{Plan: t.Plan, Resolved: t.Input != nil, Changes: t.changes, Position: t.Record.Position, Source: t.Source}
		inspected.Bytes = t.estimatedBytes()
		if reviewer, ok := t.Source.(features.SourceReviewer); ok {
			inspected.Review = reviewer.Review()
		}
		inspected.Review = append(inspected.Review, t.risks.Checks()...)
		found.Tables = append(found.Tables, inspected)
	}
	found.Missing = req.Missing
	return found, err
}

// listAtPosition lists the tables as a new run would, without moving a position.
func (pl *placer) listAtPosition(ctx context.Context) (placement, error) {
	at := pl.placement
	if pl.req.Plan.Incremental == nil {
		return at, pl.listTables(ctx, at)
	}

	from, err := pl.start(ctx)
	if err != nil {
		return at, err
	}
	at.Previous = from.Previous
	return at, pl.job().ListTables(ctx, at.Tables, from)
}

// checkKeyFree fails if another job has committed the key at one of the table's destinations.
func (d draft) checkKeyFree(ctx context.Context, t *table) error {
	for _, s := range t.Plan.RowSinks() {
		mark, err := d.findMark(ctx, t.WithSinks([]plan.Sink{s})) // plan and doctor report an unreachable root
		taken, _ := errors.AsType[*publish.KeyTakenError](err)
		if mark != nil {
			taken = &publish.KeyTakenError{Run: mark.Run}
		}
		if taken != nil {
			return outcome.Failf(outcome.Usage, nil, "key %q at %s belongs to run %s of another job, so the rows would be duplicated; use another key, or leave the table out with --exclude-tables",
				t.Key, s.To, taken.Run).Because(cause.ForeignExport)
		}
	}
	return nil
}

// withTables calls use with a snapshot of the job's tables that match one of the patterns, or of
// all tables if there are no patterns. It ignores their positions.
func (exporter *Exporter) withTables(ctx context.Context, spec plan.Plan, key string, patterns []string, use func([]*table) error) error {
	return exporter.withDraft(ctx, spec, key, 0, func(pl *placer) error {
		if pl.req.SelectsFiles() { // without a position, all files are selected
			if err := pl.req.OpenSource(ctx); err != nil {
				return err
			}
		}

		if err := pl.listTables(ctx, pl.placement); err != nil {
			return err
		}
		if err := pl.Tables.Choose(patterns, "the job's tables"); err != nil {
			return err
		}
		if err := pl.Tables.TakeSnapshotNow(ctx); err != nil {
			return err
		}
		return use(pl.tablesOf(pl.placement).tables)
	})
}

// GuessedTable is the column declarations for one table.
type GuessedTable struct {
	Name    tablename.Name
	Table   string // as in plan.Source
	Columns []columnar.Column
}

// GuessTables proposes column declarations for each table of a job. It continues after a table that
// fails, and returns all errors together.
func (exporter *Exporter) GuessTables(ctx context.Context, spec plan.Plan, key string) (all []GuessedTable, _ error) {
	err := exporter.withTables(ctx, spec, key, nil, func(tables []*table) error {
		var errs []error
		for _, t := range tables {
			columns, err := t.resolver.GuessColumns(ctx, t.Plan, t.Source)
			all = append(all, GuessedTable{Name: t.Listed.Name, Table: t.Name, Columns: columns})
			errs = append(errs, streams.Named(t.Name, err))
		}
		return outcome.Combine(errs)
	})
	return all, err
}
