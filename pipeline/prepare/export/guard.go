package export

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// guard is the planner of an export that has on_existing: fail or --overwrite, but neither a key nor a
// position. It lets a run begin only if its destinations have no rows, or --overwrite replaces them.
//
// Such runs share one sequence of commit records (history.Ledger.KeylessKey). A run looks at its
// destinations after the sequence's last commit has ended, and can commit only in the next slot. What it
// has seen therefore still holds when it commits, as far as other guarded runs are concerned.
//
// The other files of this mode are guard_repeat.go (nothing to do), guard_overwrite.go,
// guard_refusal.go and guard_stale.go (runs and keys that come after an export).
type guard struct{ *request.Request }

// isGuarded reports whether guard plans a request. --again asks for duplicates, and an upsert or a
// replacement makes none. An overwrite of a table takes a slot too, which stops any earlier append.
func isGuarded(req *request.Request) bool {
	p := req.Plan
	mayAppend := !p.FailExisting && !p.Overwrite
	if mayAppend || req.Key != "" || p.Incremental != nil || req.Again > 0 {
		return false
	}
	return anyTableSink(p, addsRows) || p.Overwrite && anyTableSink(p, plan.Sink.ReplacesAll)
}

// addsRows reports whether a sink is a directory, or a table or topic that a run appends to.
func addsRows(s plan.Sink) bool { return !s.File && accumulates(s) }

// anyTableSink reports whether the row sink of any table of a plan satisfies match.
func anyTableSink(p plan.Plan, match func(plan.Sink) bool) bool {
	for i, s := range p.Sinks {
		if !s.Rejects && slices.ContainsFunc(p.SinksUnder(i), match) {
			return true
		}
	}
	return false
}

// place checks the destinations before any of them is created, and before the source's snapshot is
// taken. It returns a *repeatedError if the request has nothing to do.
func (req guard) place(ctx context.Context, pl *placer, _ position.Tracker) (*publish.Mark, error) {
	last, err := req.finishLast(ctx, pl)
	if err != nil {
		return nil, err
	}
	if last != nil {
		pl.Follows = last.Begun.Run
	}

	known := pl.knownCommits(pl.req, last)
	if err := req.checkRepeat(ctx, pl.draft, known); err != nil {
		return nil, err
	}

	if err := pl.listTables(ctx, pl.placement); err != nil {
		return nil, err
	}
	if err := req.checkTables(ctx, pl, known); err != nil {
		return nil, err
	}
	if err := req.checkOtherCommits(ctx, pl.draft); err != nil {
		return nil, err
	}
	return nil, pl.Tables.TakeSnapshot(ctx)
}

// checkOtherCommits fails if a run of another mode has begun to publish, and has not ended. The root of
// many tables is not checked, because its other jobs may have other tables.
func (req guard) checkOtherCommits(ctx context.Context, d draft) error {
	if req.Plan.ManyTables() {
		return nil
	}

	ledger, err := d.OpenLedger(ctx, req.Expanded().RowSinks(), true)
	defer ledger.Release()
	if err != nil || len(ledger.Open) == 0 {
		return err
	}

	s, err := ledger.OtherUnfinished(ctx, req.Plan)
	if s == nil || err != nil {
		return err
	}
	problem := fmt.Sprintf("%s is receiving the rows of run %s, of job %s", ledger.Plans[0].To, s.Begun.Export(), s.Begun.Job)
	return occupied(problem, "\n  to finish that run: let it end or, if it has stopped, repeat its command"+offerAppend(req.Request))
}

// finishLast returns the last commit of the shared sequence, or nil. Its rows may not be visible yet, so
// a draft that may write finishes it first.
func (req guard) finishLast(ctx context.Context, pl *placer) (_ *runstate.State, err error) {
	pl.ledger, err = pl.OpenLedger(ctx, req.Expanded().RowSinks(), pl.readOnly)
	defer pl.ledger.Release()
	if err != nil {
		return nil, err
	}

	mark, err := pl.ledger.LastGuarded(ctx, req.Plan)
	if mark == nil || err != nil {
		return nil, err
	}

	presence, err := pl.ledger.Presence(ctx, mark.State())
	if err != nil {
		return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	s := mark.State()
	if !presence.Interrupted || len(presence.Losses) > 0 || pl.readOnly {
		return s, nil
	}

	// Rows that only another machine has would seem lost here, although that machine may be loading them.
	isElsewhere := pl.Store.Entry(s.Begun.Job, s.Begun.Run).Begun() == nil && !req.Compare(s.Begun).Plan.Source.Traits().Rereadable
	if isElsewhere && !req.Plan.Overwrite && !canPublish(ctx, pl.ledger, s) {
		return nil, req.refuseUnfinished(s.Begun)
	}

	_, err = pl.finishPredecessor(ctx, mark, presence)
	return s, err
}

// knownCommits returns the job's recent commits according to its state, and last, which may be nil.
// They are sorted oldest first.
func (exporter *Exporter) knownCommits(req *request.Request, last *runstate.State) (known []*runstate.State) {
	runs, _ := exporter.Store.WorkingSet(req.Plan.Name) // beginning the run reports the error
	for _, r := range exporter.Store.WithCommit(runs, last) {
		if r.Committed() && !r.View.State.Undone() {
			known = append(known, r.View.State)
		}
	}
	return known
}

// checkTables fails if the run would add rows beside others that may be the same. For an overwrite, it
// also lists the exports to replace.
func (req guard) checkTables(ctx context.Context, pl *placer, known []*runstate.State) error {
	found, err := pl.readContents(ctx, pl.Tables.All, history.ContentsQuery{Known: known, All: req.Plan.Overwrite}, addsRows)
	if err != nil {
		return err
	}

	if req.Plan.Overwrite {
		if err := req.checkReplacedTables(ctx, pl, known); err != nil {
			return err
		}
		return req.overwrite(pl, found, known)
	}
	found = slices.DeleteFunc(found, func(c history.Contents) bool { return !c.HasRows })
	if len(found) > 0 {
		return req.refuse(found, known)
	}
	return nil
}

// readContents looks into those destinations of some tables that match. The result has their order.
func (d draft) readContents(ctx context.Context, tables []*request.Table, q history.ContentsQuery, match func(plan.Sink) bool) (found []history.Contents, _ error) {
	var mu sync.Mutex
	byTable := map[*request.Table][]history.Contents{}
	err := request.Each(ctx, tables, func(ctx context.Context, t *request.Table) error {
		for _, s := range t.Expanded().RowSinks() {
			if !match(s) {
				continue
			}
			c, err := d.ReadContents(ctx, s, q)
			if err != nil {
				return err
			}

			mu.Lock()
			byTable[t] = append(byTable[t], c)
			mu.Unlock()
		}
		return nil
	})

	for _, t := range tables {
		found = append(found, byTable[t]...)
	}
	return found, err
}

// reserve assigns the run the slot after the commit that place has seen. If there is a later one, the
// command starts over.
func (req guard) reserve(ctx context.Context, o *opened, _ position.Tracker) (*publish.Mark, error) {
	key := o.ledgerOf(o.root).KeylessKey(req.Plan)
	tail, err := key.Begin(ctx)
	if err != nil {
		return nil, err
	}

	slot, follows := position.SlotAfter(tail)
	if follows != "" && follows != o.Follows {
		return nil, outcome.Fail(outcome.Locked, nil, stage.Overtaken(o.root.plans[0].To, follows)).
			Because(cause.LostRace)
	}
	o.Sequence, o.Slot, o.Follows = key.Name, slot, follows

	// Only with a history does a commit record show that its run has yet to end.
	o.req.Plan.History = new(o.History)
	if tail.Mark == nil {
		return nil, nil
	}
	return nil, req.noteRemoved(ctx, o, tail.Mark.State())
}

// noteRemoved records that the last export is deleted from the directories that someone has emptied.
// Its commit record would otherwise make verify miss its files, and take the new ones for duplicates.
func (req guard) noteRemoved(ctx context.Context, o *opened, last *runstate.State) error {
	if req.Plan.ManyTables() {
		return nil
	}

	for i, s := range o.root.plans {
		if s.Rejects || s.File || s.Records != nil {
			continue
		}

		c, err := o.ReadContents(ctx, s, history.ContentsQuery{Known: []*runstate.State{last}})
		if err != nil {
			return err
		}
		isLast := func(m *publish.Manifest) bool { return m.Run == last.Begun.Run }
		if last.Rows() == 0 || slices.ContainsFunc(slices.Concat(c.Exports, c.Spent), isLast) {
			continue
		}

		notes := cmp.Or(o.root.manifests[i], o.root.Open[i])
		if err := sinks.PutNote(ctx, notes, stage.ForgottenNote(last.Begun.Run), struct{}{}); err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
	}
	return nil
}

// foreseeRefusal makes the checks of on_existing: fail for a new run, and modifies nothing. It returns an
// earlier run if the request has nothing to do. InspectTables checks the tables of a job that has many.
func (exporter *Exporter) foreseeRefusal(ctx context.Context, described *request.Request) (*Standing, error) {
	req := new(*described)
	req.Run = plan.NextRun(exporter.Retry.Now())

	d := exporter.newDraft(true)
	defer d.index.Close()

	if !isGuarded(req) {
		return nil, d.checkKeyAfterKeyless(ctx, req)
	}
	if req.Plan.ManyTables() {
		return nil, nil
	}

	_, err := guard{req}.place(ctx, d.newPlacer(req), nil)
	if r := repeatedResult(err); r != nil {
		return standingOf(r.State(), true), nil
	}
	if ctx.Err() != nil { // comparing large files may take longer than a lookup is given
		return nil, outcome.Fail(outcome.Unavailable, nil, ctx.Err()).Because(cause.Records)
	}
	return nil, err
}

// foreseeTables is foreseeRefusal for the listed tables of a job that has many.
func (pl *placer) foreseeTables(ctx context.Context) error {
	if !isGuarded(pl.req) || !pl.req.Plan.ManyTables() {
		return nil
	}

	// The rows of a run that is still committing are no obstacle, because the command would finish it.
	runs, _ := pl.Store.WorkingSet(pl.req.Plan.Name) // Standing reports the error
	if slices.ContainsFunc(runs, func(r runstore.Entry) bool { return r.Open() && r.Committed() }) {
		return nil
	}

	req := guard{pl.req}
	last, err := req.finishLast(ctx, pl)
	if err != nil {
		return err
	}
	return req.checkTables(ctx, pl, pl.knownCommits(pl.req, last))
}
