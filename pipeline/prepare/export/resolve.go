package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/runstate"
)

// resolved is the result of the second phase of preparing a run: its tables and their columns.
type resolved struct {
	draft
	placement

	// job has the plan's own sinks, which hold the commit records. In a job of one table, it is that
	// table. Otherwise it is the root of the tables, which are called its members.
	job    *table
	tables []*table // the tables that the run reads
}

// resolve lists the run's tables, unless the position tracker has done so, and resolves their
// columns. It returns the tables even if some of them fail.
func (d draft) resolve(ctx context.Context, at placement) (*resolved, error) {
	if at.Tables.All == nil && !at.Empty {
		if err := d.takeSnapshot(ctx, at); err != nil {
			return &resolved{}, err
		}
	}

	at.req.Plan = at.req.Expanded()
	r := d.tablesOf(at)
	if err := request.Each(ctx, r.tables, r.resolveTable); err != nil {
		return r, err
	}

	return r, each(ctx, r.job, r.memberTables(), func(ctx context.Context, t *table) error {
		return d.checkSets(ctx, t.Request)
	})
}

// takeSnapshot lists the tables, leaves out those that an overwrite must not load again, and takes
// the source's snapshot of the rest.
func (d draft) takeSnapshot(ctx context.Context, at placement) error {
	if err := d.listTables(ctx, at); err != nil {
		return err
	}
	if err := d.leaveOutFullMembers(ctx, at); err != nil {
		return err
	}
	return at.Tables.TakeSnapshot(ctx)
}

// listTables fills in at.Tables from the source, with what the latest known commit has recorded
// about each table.
func (d draft) listTables(ctx context.Context, at placement) error {
	last := d.lastCommit(at)
	if last == nil {
		var err error
		last, err = d.lastPlainLoad(ctx, at.req)
		if err != nil {
			return err
		}
	}

	if last == nil {
		return at.Tables.List(ctx, nil, nil)
	}
	return at.Tables.List(ctx, history.TablesAfter(last), last)
}

// lastCommit returns the job's latest commit according to the state and the destinations
// (at.Previous), or nil. It skips the state's commits that were undone or had other variables.
func (d draft) lastCommit(at placement) *runstate.State {
	runs, _ := d.Store.WorkingSet(at.req.Plan.Name) // beginning the run reports the error
	for _, r := range slices.Backward(d.Store.WithCommit(history.OwnRuns(at.req.Plan, runs), at.Previous)) {
		if r.Committed() && !r.View.State.Undone() && !at.req.Compare(r.Begun()).OtherValue {
			return r.View.State
		}
	}
	return at.Previous
}

// tablesOf returns the listed tables of a placement, whose columns are not resolved yet.
func (d draft) tablesOf(at placement) *resolved {
	r := &resolved{draft: d, placement: at, job: &table{Table: &request.Table{Request: at.req}}}
	if at.Empty {
		return r
	}

	for _, listed := range at.Tables.All {
		t := &table{Table: listed, resolver: new(*d.Schema)}
		if listed.Name == "" {
			r.job = t
			t.resolver.Latest = at.Previous
		} else {
			// A member has its own logger, and its only history is its part of the last commit.
			t.resolver.Scanner = &history.Scanner{Env: t.Env, Store: d.Store, Sinks: d.Sinks}
			t.resolver.Runs = d.Store.WithCommit([]runstore.Entry{}, t.Previous)
			t.resolver.Rules = at.req.Plan.Rules
			t.resolver.MasksAreFitted = at.req.Plan.Incremental != nil
		}
		t.resolver = t.resolver.For(at.req.Plan)
		r.tables = append(r.tables, t)
	}
	return r
}

// memberTables returns the tables of a job of many tables, and none for a job of one.
func (r *resolved) memberTables() []*table {
	return slices.DeleteFunc(slices.Clone(r.tables), func(t *table) bool { return t == r.job })
}

// each calls do for the root, and then concurrently for the members.
func each[T interface{ Member() string }](ctx context.Context, root T, members []T, do func(context.Context, T) error) error {
	if err := do(ctx, root); err != nil {
		return err
	}
	return request.Each(ctx, members, do)
}

// staleTables returns an error that asks for new copies of the tables whose rows before their positions
// no longer match the source. If the job may not copy such a table, it records a loss with the
// table's position instead.
func (r *resolved) staleTables() error {
	var stale request.NeedCopies
	for _, t := range r.tables {
		switch {
		case t.needsCopy && t.Copied: // the table cannot hold old and new rows side by side
			return request.NotInPlace{t.Name: t.stale}
		case t.needsCopy:
			message.Warnf("copying_again", "copying the table again, because %s", t.stale).Log(t.Log)
			stale = append(stale, t.Name)
		case t.stale != "":
			losses := &r.History.Losses
			if t.Name != "" {
				losses = &t.Record.Position.Losses
			}
			*losses, _ = cursorcheck.Add(*losses, cursorcheck.Loss{Kind: cursorcheck.StaleRows, Change: t.stale})
		}
	}

	if len(stale) == 0 {
		return nil
	}
	return stale
}

// unloadedTables returns the job's destination tables that the run does not load, but that foreign
// keys may join to the loaded ones. They matter only with on_schema_change: follow.
func (r *resolved) unloadedTables() (all []schema.Change) {
	if !r.req.Plan.Follow {
		return nil
	}

	for _, t := range r.Tables.Left {
		all = append(all, r.Schema.Unloaded(t.Plan.RowSinks(), false)...)
	}
	return append(all, r.Schema.Unloaded(r.Tables.Dropped, true)...)
}

// compared returns how each destination table of the run compares with its source's columns.
func (r *resolved) compared() (all []schema.Change) {
	for _, t := range r.tables {
		all = append(all, t.compared...)
	}
	return all
}
