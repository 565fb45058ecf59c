package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// table is one table of a new run. In a job of many tables, which are called members and have a
// Name, one further table stands for the job as a whole (the root).
type table struct {
	*request.Table
	resolver *schema.Resolver // nil unless the run reads it
	splits   []runstate.Split
	rangeKey []string // the columns that bound its key ranges, if it has any

	// These fields are copied from the table's schema.Resolution.
	changes, compared []schema.Change   // the schema changes, and the comparison with every destination table
	stale             string            // why the rows exported earlier no longer match the source, or ""
	needsCopy         bool              // the job reads those rows again
	renamed           map[string]string // the columns that its mirrors rename

	searched map[string]*history.Previous // of a member; see schema.Resolution

	definitions []schema.Definition
	risks       schema.Risks
}

// resolveColumns detects the table's format and infers its columns. It stores the resolved plan and
// source in t, and sets t.Input once the columns are known.
func resolveColumns(ctx context.Context, t *table) error {
	r, err := t.resolver.Explain(ctx, t.Expanded(), t.Source)
	t.Plan = r.Plan
	t.Source = r.Source
	t.compared = r.Compared
	t.stale = r.Stale
	t.needsCopy = r.NeedsCopy
	if err != nil {
		return err
	}

	t.Input = r.Source
	t.changes = r.Changes
	t.renamed = r.Renamed
	t.definitions = r.Definitions
	t.risks = r.Risks
	if t.Name != "" {
		t.searched = r.Searched
	}
	if rebound, ok := t.Source.(source.Rebinder); ok {
		t.Found = new(*t.Found)
		t.Found.Own, err = rebound.Own()
	}
	return err
}

// resolveTable resolves a table's columns for a run. It tells the resolver what the previous commit
// has recorded about the table, and then updates that record for the run's own commit.
func (r *resolved) resolveTable(ctx context.Context, t *table) error {
	stillNotNull := func(name string) bool { return slices.Contains(t.Listed.NotNull, name) }
	t.resolver.Relaxed = slices.DeleteFunc(slices.Clone(t.Record.NotNull), stillNotNull)
	t.resolver.Listed = t.Listed
	t.resolver.Absent = t.Record.Absent
	t.resolver.Sampling = r.sampling
	t.resolver.Exceeded = r.exceeded
	t.resolver.Distributed = r.Runner.OnBind != nil
	t.resolver.Written = r.lastWritten(t)
	t.resolver.Copies = t.Joins || t.Copied
	t.resolver.Migration = t.Migration
	t.resolver.Copy = t.Copy
	t.resolver.Resynced = t.Resynced
	t.resolver.OnlyNewRisks = t.Name == "" // plan and doctor resolve members here too
	if err := resolveColumns(ctx, t); err != nil {
		return err
	}

	if err := checkMaskedPositions(t); err != nil {
		return err
	}

	// A member stores the written columns in its record instead of its plan.
	if t.Name != "" {
		t.Record.Written = t.Plan.Resolved.Written
		t.Plan.Resolved.Written = nil
	}
	if _, toTables := t.Plan.Records(); toTables {
		t.Record.NotNull = t.Listed.NotNull
	}
	t.Record.Replaced = t.Replaced
	t.Record.Absent = t.Plan.Resolved.Optional

	// A member that is read whole writes its schema even if it has no rows. It is read whole unless
	// the range of its cursor or log has a bound. Finding no rows in a bounded range means only
	// that there are no new ones, and not that the table is empty.
	whole := t.Range == nil || t.Range.Low+t.Range.High == ""
	if t.Name != "" && len(t.Plan.Columns) > 0 && whole {
		t.Plan.OnEmpty = plan.EmptyWrite
	}
	return nil
}

// lastWritten returns the columns that the table's last commit has written to destination tables,
// or nil.
func (r *resolved) lastWritten(t *table) *origin.Written {
	_, toTables := t.Plan.Records()
	switch {
	case !toTables, t.Record.Written != nil:
		return t.Record.Written
	case t.Name != "":
		return schema.WrittenBy(t.Previous)
	case t.Plan.Incremental != nil:
		return schema.WrittenBy(r.Previous)
	}
	return schema.WrittenBy(r.lastCommit(r.placement))
}

// split divides the table's input into the ranges that subtasks read, and checks that the table's
// sinks can take its columns.
func (r *resolved) split(ctx context.Context, t *table) (err error) {
	defer stall.Wait(ctx, "split source", t.Plan.Source.Path)()
	stream := &streams.Stream{Table: t.Name, Plan: t.Plan, Source: t.Input}
	t.splits, err = r.Runner.Executor.Split(ctx, stream, t.Found.Bytes, t.Open)
	t.Plan.Source.Layout = stream.Plan.Source.Layout
	t.rangeKey = stream.RangeKey
	if err != nil {
		return outcome.SourceFailure(err)
	}
	if err := checkMaskedPositions(t); err != nil {
		return err
	}
	if r.Narrow != nil {
		t.splits, err = r.Narrow(ctx, t.Input, t.splits)
		if err != nil {
			return err
		}
	}

	head, err := t.Input.Head(ctx) // report missing columns before the run starts
	if err != nil {
		return outcome.SourceFailure(err)
	}
	if err := r.Sinks.CheckWritable(t.Plan, head); err != nil {
		return outcome.Fail(outcome.Usage, nil, err).Because(cause.FormatColumns)
	}
	return nil
}
