package run

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A mirror's transaction commits after the decision. A host that vanishes in between takes with it both
// the transaction and the spools from which it could be replayed. The source still has the changes,
// because its log is acknowledged only after a run has ended, so the job needs no operator.

// hasLostChanges reports whether err shows that a run has lost a spool, and settleUnapplied can end
// that run. That requires a job with only mirrors, since other destinations would show rows twice.
func hasLostChanges(ar *Active, err error) bool {
	unfinished, ok := errors.AsType[*publish.Unfinished](err)
	if !ok || !ar.Plan.CapturesChanges() || !history.HasOnlyMirrors(ar.Plan) {
		return false
	}

	// A table of files cannot be fenced, and a dropped table may yet be put back.
	for _, h := range ar.State().Outstanding() {
		if table := ar.Sinks[h.Sink]; table.Mirror == nil || table.IsDropped() {
			return false
		}
	}

	return slices.ContainsFunc(unfinished.Problems, func(p publish.Problem) bool { return p.Fate == publish.Lost })
}

// settleUnapplied ends a run whose changes cannot be applied, for the reason why. If no mirror has any of
// its rows, it takes the commit back and returns publish.ErrRetracted. Otherwise it declares the rest lost,
// so that the next run copies those tables.
func settleUnapplied(ctx context.Context, ar *Active, settler *publish.Settler, why string) error {
	unapplied, err := publish.FenceMirrors(ctx, settler)
	if err != nil {
		return err
	}
	if len(unapplied) == 0 { // the process that has the spools was still alive, and has committed
		return settler.Finish(ctx)
	}

	retractable, err := publish.CanRetractUnapplied(ctx, settler, unapplied)
	if err != nil {
		return err
	}

	if retractable && !mustKeepCommit(ar) {
		ar.warnRetraction(why)
		return publish.RetractUnapplied(ctx, settler)
	}

	ar.runner.Log.Warn(why+", and the run cannot be taken back, so its tables need a new copy", "run", ar.ID())
	for _, h := range unapplied {
		if err := settler.Resolve(ctx, h.ID(), runstate.AsLost, why); err != nil {
			return err
		}
	}
	return settler.Finish(ctx)
}

// mustKeepCommit reports whether a run has --resync. Its commit is the only record of that request. It may
// also have replaced the replication slot, so that the log no longer leads on from the previous position.
func mustKeepCommit(ar *Active) bool { return len(ar.Plan.Incremental.Changes.Resync) > 0 }
