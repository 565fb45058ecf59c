package export

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// --overwrite also serves to reload a destination that has lost a key. A key's rows cannot be
// deleted from a table that the job appends to, so such a table is left out of the run while it is
// "full": it still has all of them. That is allowed only in order to reload another destination.

// holdings checks which of a ledger's sinks still have a key, given the key's runs. full has the
// addresses of the appended tables with a whole export, and lacking reports whether any sink has
// none. It fails if an appended table has only part of an export.
func holdings(ctx context.Context, req *request.Request, ledger *history.Ledger, runs []history.KeyRun) (full []string, lacking bool, _ error) {
	lacking = len(ledger.Absent) > 0
	for i, s := range ledger.Plans {
		whole, part, err := ledger.Holds(ctx, i, runs)
		switch {
		case err != nil:
			return nil, false, err
		case whole == nil && part && s.Appends():
			return nil, false, outcome.Failf(outcome.Usage, nil,
				"%s has only some checkpoints of key %q, which --overwrite cannot delete. %s",
				s.To, req.Key, req.Plan.OverwriteRefusal()).Because(cause.Irreplaceable)
		case whole == nil:
			lacking = true
		case s.Appends():
			full = append(full, s.To)
		}
	}

	return full, lacking, nil
}

// leaveOutFullSinks removes the full tables from the sinks of a single-table job. It refuses an
// overwrite that reloads nothing, unless all destination tables have replace_where.
//
// The set of sinks decides where the key's commit records are, so the key's runs are found without
// those records.
func (pl *placer) leaveOutFullSinks(ctx context.Context) error {
	p := &pl.req.Plan
	if _, tables := p.Records(); !tables || p.ManyTables() {
		return nil
	}

	ledger, err := pl.OpenLedger(ctx, p.RowSinks(), false)
	defer ledger.Release()
	if err != nil {
		return err
	}
	runs, err := ledger.RunsOfKey(ctx, p.Name, pl.req.Key)
	if err != nil {
		return err
	}
	full, lacking, err := holdings(ctx, pl.req, ledger, runs)
	if err != nil {
		return err
	}

	reloads := len(runs) > 0 && lacking
	if !reloads && !p.OnlyScopedTables() {
		return outcome.Failf(outcome.Usage, nil, "%s", p.OverwriteRefusal()).
			Because(cause.Irreplaceable)
	}

	for _, to := range full {
		message.Warnf("kept_rows", "a destination still has this key's rows, and is left as it is").Log(pl.Log, "destination", to)
	}
	p.Sinks = slices.DeleteFunc(slices.Clone(p.Sinks), func(s plan.Sink) bool { return slices.Contains(full, s.To) })
	return nil
}

// leaveOutFullMembers leaves out of an overwrite of many tables each source table (member) that has
// a full sink. A member must be written to all of the job's destinations, so it is left out as a
// whole. If one is left out, another must need reloading, or the overwrite is refused.
func (d draft) leaveOutFullMembers(ctx context.Context, at placement) error {
	if len(at.Supersedes) == 0 {
		return nil
	}

	var runs []history.KeyRun
	for _, old := range at.Supersedes {
		runs = append(runs, history.KeyRun{Run: old.Run, Final: true})
	}

	// The members are checked concurrently.
	var reloads atomic.Bool // a member of an overwritten run has lost its rows
	var full sync.Map       // the set of members that have a full sink
	tables := at.Tables
	err := request.Each(ctx, tables.Members(), func(ctx context.Context, t *request.Table) error {
		t.Plan = replacingFiles(t.Plan)
		ledger, err := d.OpenLedger(ctx, history.TableSinks(t.Plan), false)
		defer ledger.Release()
		if err != nil {
			return err
		}

		fullSinks, lacking, err := holdings(ctx, t.Request, ledger, runs)
		if len(fullSinks) > 0 {
			full.Store(t, true)
		}
		hasTable := func(views map[string]*runstate.State) bool { return views[t.Name] != nil }
		if lacking && slices.ContainsFunc(at.overwritten, hasTable) {
			reloads.Store(true)
		}
		return err
	})

	tables.LeaveOut(func(t *request.Table) bool {
		_, isFull := full.Load(t)
		return isFull
	})
	if err != nil || len(tables.Left) == 0 {
		return err
	}

	if !reloads.Load() || len(tables.All) == 0 {
		return outcome.Failf(outcome.Usage, nil, "%s", tables.Left[0].Plan.OverwriteRefusal()).
			Because(cause.Irreplaceable)
	}
	message.Warnf("kept_rows", "the appended tables that still have this key's rows are left as they are, so they and the others come from different snapshots").
		Log(d.Log, "tables", len(tables.Left))
	return nil
}

// unlessPresent marks a failure that does not apply if every sink has the key after all.
type unlessPresent struct{ error }

func (e unlessPresent) Unwrap() error { return e.error }

// planMismatch marks a mismatch as unlessPresent if the run differs only by leaving out appended tables.
func planMismatch(req *request.Request, b *runstate.Begun, mismatch error) error {
	leftOut := func(s plan.Sink) bool { return s.Appends() && !request.HasAddress(req.Located(b), s) }
	if req.WithSinks(slices.DeleteFunc(slices.Clone(req.Plan.Sinks), leftOut)).SamePlan(b) {
		return unlessPresent{mismatch}
	}
	return mismatch
}

// presentEverywhere returns a successful result for a key that err reports as lost or taken,
// although every sink has it. That happens after an overwrite has left out a full sink and reloaded
// the others, because no single commit record then covers them all. It returns nil if err stands.
func (exporter *Exporter) presentEverywhere(ctx context.Context, req *request.Request, err error) *outcome.Result {
	_, lost := errors.AsType[unlessPresent](err)
	_, taken := errors.AsType[*publish.KeyTakenError](err)
	rows := req.Plan.RowSinks()
	repeatsKey := req.Key != "" && req.Again == 0 && !req.Plan.Overwrite
	mayLeaveOut := len(rows) > 1 && !req.Plan.ManyTables() && slices.ContainsFunc(rows, plan.Sink.Appends)
	inDoubt := lost || taken
	if !inDoubt || !repeatsKey || !mayLeaveOut {
		return nil
	}

	ledger, err := exporter.OpenLedger(ctx, rows, true)
	defer ledger.Release()
	if err != nil || len(ledger.Absent) > 0 {
		return nil
	}
	runs, _ := ledger.RunsOfKey(ctx, req.Plan.Name, req.Key) // without them, the failure stands
	runs = slices.DeleteFunc(runs, func(r history.KeyRun) bool { return r.Job != req.Plan.Name })

	// Every sink must have a whole export of the key. The result describes the newest.
	r := outcome.Result{Job: req.Plan.Name, Key: req.Key, Already: true, Outcome: runstate.Done}
	exports := map[runstate.Token]bool{}
	for i, s := range ledger.Plans {
		whole, _, _ := ledger.Holds(ctx, i, runs)
		if whole == nil {
			return nil
		}
		exports[whole.Export] = true
		r.Sinks = append(r.Sinks, s.To)
		if whole.Export > r.Run {
			r.Run, r.Rows = whole.Export, whole.Rows
		}
	}

	// If all sinks have the same export, no reload explains the failure.
	if len(exports) < 2 {
		return nil
	}
	return &r
}
