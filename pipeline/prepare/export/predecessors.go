package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// finishPredecessor makes sure that the run of an earlier commit record (mark) has ended, and
// returns its result. It fails for an incomplete export at a destination that is a copy.
func (pl *placer) finishPredecessor(ctx context.Context, mark *publish.Mark, presence history.Presence) (outcome.Result, error) {
	here, err := pl.locateMark(ctx, mark)
	if err != nil {
		return outcome.Result{}, err
	}

	here.Interrupted = presence.Interrupted
	r := pl.Runner.SettleAt(ctx, mark, here)
	if run.UnfinishedChain(r) && here.Original != "" {
		return r, here.Unfinished()
	}
	return r, pl.noteFinished(r)
}

// noteFinished takes the result of finishing an earlier run, and keeps it for the command's report
// if this command has completed the export. It returns the run's error if the run is still
// incomplete or was retracted.
func (pl *placer) noteFinished(r outcome.Result) error {
	if r.Outcome == "" || r.State().Retracted() {
		return r.Err()
	}

	// A mirror's partial run is not a failure of this command, which goes on to copy its tables.
	p := pl.req.Plan
	repairs := r.Outcome == runstate.Partial && p.CapturesChanges() && p.Amendment == nil && history.HasOnlyMirrors(p)
	if !r.Already && !run.UnfinishedChain(r) && !repairs {
		pl.finished = append(pl.finished, r)
	}
	return nil
}

// reviewIndex goes through the job's index, a list of its recent runs at the destination, and
// finishes the other keys that were interrupted while publishing. The index keeps the runs that are
// still unfinished, and the latest run with rows, which becomes pl.Previous. Finally, it checks
// whether earlier keys have been lost.
func (pl *placer) reviewIndex(ctx context.Context) {
	pl.index.Read(ctx, pl.req.Plan)

	var kept []history.IndexedRun
	for _, r := range slices.Backward(pl.index.Last.Runs) {
		finished, keep := pl.reviewIndexed(ctx, r)
		if finished != nil && finished.Totals().Rows > 0 && pl.Previous == nil {
			pl.Previous = finished
			keep = true
		}
		if keep {
			kept = slices.Insert(kept, 0, r)
		}
	}
	pl.index.Last.Runs = kept
	pl.reviewEarlierKeys(ctx)
}

// reviewIndexed finds out what has become of a run in the job's index, and finishes it if it can.
// It returns the state of a finished run. Otherwise pending reports whether the run may still
// finish.
func (pl *placer) reviewIndexed(ctx context.Context, r history.IndexedRun) (finished *runstate.State, pending bool) {
	known := pl.Store.Entry(pl.req.Plan.Name, r.Run)
	switch {
	case errors.Is(known.Err, runstate.ErrNoRun):
		// The state has no journal of the run.
	case known.Open():
		return nil, true // the state's incomplete runs have been tried already
	case known.View.State.Decision == runstate.Abort || known.View.State.Undone():
		return nil, false
	case known.View.State.Final():
		return known.View.State, false
	}

	// The state cannot tell, so look for the commit record of the run's key.
	other := pl.req.WithSinks(pl.req.Plan.ForKey(r.Key).Of(r.Run).Sinks)
	other.Key, other.Again = r.Key, r.Again
	ledger, mark, err := pl.lookUpKey(ctx, other, false)
	defer ledger.Release()
	if mark == nil || mark.State().Begun.Slot < r.Slot {
		// No commit was found. A recent run may yet commit, unless its key is unusable.
		return nil, outcome.KeyFailure(err) == nil && pl.Retry.Now().Sub(r.Run.Began()) < history.IndexedFor
	}

	if r.Key != pl.req.Key && !pl.finishIndexed(ctx, other, ledger, mark) {
		return nil, true
	}
	return mark.State(), false
}

// finishIndexed finishes another key's commit if it can reach the staged data, and warns otherwise.
// other is the request for that key. It reports whether the export needs no further attention,
// which includes one that a destination has lost.
func (pl *placer) finishIndexed(ctx context.Context, other *request.Request, ledger *history.Ledger, mark *publish.Mark) bool {
	s := mark.State()
	presence, err := ledger.Presence(ctx, s)
	if err != nil || len(presence.Losses) > 0 {
		return err == nil
	}

	interrupted := presence.Interrupted
	if interrupted && canPublish(ctx, ledger, s) && pl.Store.Entry(s.Begun.Job, s.Begun.Run).Begun() == nil {
		here := pl.locate(ctx, other, s.Begun, ledger)
		if err := pl.noteFinished(pl.Runner.SettleAt(ctx, mark, here)); err != nil {
			return false
		}
		interrupted = false
	}

	if !interrupted && s.Final() {
		return true
	}
	if tail, _ := ledger.Key(other.Key, other.Again).Tail(ctx); tail.Closed {
		return true // an operator has abandoned it
	}
	message.Warnf("partial_export", "another key of this job is only partly published; unless it is still running, run it again to finish it").
		Log(pl.Log, "key", s.Begun.Key, "run", s.Begun.Export())
	return false
}

// canPublish reports whether all of a run's artifacts are at a ledger's sinks, staged or published.
func canPublish(ctx context.Context, ledger *history.Ledger, s *runstate.State) bool {
	for h := range s.Kept() {
		id := s.Begun.Sinks[h.Sink]
		i := slices.IndexFunc(ledger.Open, func(sink *features.Sink) bool { return sink.Identity() == id.Identity })
		if i < 0 {
			continue // the sink for rejects is not in the ledger
		}
		if e, _ := ledger.Open[i].Inspect(ctx, h); e.State != stage.Staged && e.State != stage.Published {
			return false
		}
	}
	return true
}

// lastPlainLoad asks the destination database for the latest plain commit of a job of many tables. It
// returns nil for other jobs. That commit's table records guard against deleting rows, so finding them
// must not depend on the state.
func (d draft) lastPlainLoad(ctx context.Context, req *request.Request) (*runstate.State, error) {
	p := req.Expanded()
	if _, toTables := p.Records(); !toTables || !p.ManyTables() || req.Key != "" {
		return nil, nil
	}

	ledger, err := d.OpenLedger(ctx, p.RowSinks(), true)
	defer ledger.Release()
	if err != nil {
		return nil, nil // opening the sinks reports it, after the problems of the tables
	}

	return ledger.LastPlain(ctx, p, func(b *runstate.Begun) bool {
		similar := req.Compare(b)
		return similar.SameJob || similar.OtherUser
	})
}
