package position

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A job without a position may be new, or may have been renamed, moved or edited. Starting over would
// then repeat its rows, so it first looks for earlier exports that could be its own.

// first returns the position of a job whose sequence holds none.
func (s *search) first(ctx context.Context) (at history.Position, _ error) {
	if s.own.Mark == nil {
		losses, err := s.Ledger.LostAfter(ctx, s.own.Key, nil)
		if err != nil {
			return at, err
		}
		if loss, refused := blockingLoss(losses); refused {
			return at, s.lostRowsError(ctx, nil, loss)
		}
	}
	earlier, err := s.findEarlier(ctx)
	if err != nil {
		return at, err
	}
	start := s.Plan.Incremental.Start
	usable := !earlier.startUsed || s.Again > 0
	if start != "" && usable {
		s.Changed = true // so that the starting position is not needed again
		return s.startingPosition(ctx, start)
	}
	if at, moved, err := s.continueEarlier(ctx, earlier.sequences); moved || err != nil {
		return at, err
	}
	at, err = s.startingPosition(ctx, "")
	if err != nil {
		return at, err
	}
	// A cursor cannot tell which rows another kind of export covered.
	uncovered := at.Cursor != "" && len(earlier.complete) > 0
	hasUnclearExports := len(earlier.sequences) > 0 || len(earlier.unknown) > 0
	if uncovered || hasUnclearExports || earlier.startUsed || s.own.taken != nil {
		return at, s.refuseToStart(ctx, s.own, earlier)
	}
	s.absorb(&at, earlier.complete)
	if len(s.lastInState) > 0 {
		return at, s.checkStartOver(ctx)
	}
	return at, nil
}

// at returns the position that a value of start_from stands for.
func (j *Job) startingPosition(ctx context.Context, start string) (history.Position, error) {
	switch column := cursorOf(j.Plan); column {
	case "":
		return j.filesBefore(ctx, start)
	case runstate.LogCursor, runstate.TableCursors:
		return history.Position{Cursor: column}, nil
	default:
		return history.Position{Start: start, Cursor: column, High: cursorValue(start)}, nil
	}
}

// cursorValue returns the High of a cursor that starts from a value of start_from or --move-to.
func cursorValue(start string) string {
	if start == plan.StartBeginning {
		return ""
	}
	return start
}

// predecessors returns the sequences that are provably the job's under an earlier source or name, the most
// recently used first, and the position of that one.
func (s *search) predecessors(ctx context.Context, sequences []history.Sequence) (found []history.Sequence, at history.Position, _ error) {
	for _, q := range sequences {
		last := q.Mark.State()
		similar := s.Compare(last.Begun)
		sourceMoved := similar.SameJob && similar.SameFilter
		renamedOrEdited := similar.SameSource && similar.Related()
		plausible := sourceMoved || renamedOrEdited
		canContinue := !q.Moved && q.Again == s.own.Again && q.SameSinks(s.own.Key)
		if !canContinue || !plausible {
			continue
		}
		candidate, same, err := s.positionFrom(ctx, q.Key, last)
		if err != nil {
			return nil, at, err
		}
		if !same {
			continue
		}
		if found == nil {
			at = candidate
		}
		found = append(found, q)
	}
	return found, at, nil
}

// continueEarlier takes over the position of the job's predecessor, if it has exactly one.
func (s *search) continueEarlier(ctx context.Context, sequences []history.Sequence) (at history.Position, moved bool, _ error) {
	found, at, err := s.predecessors(ctx, sequences)
	if len(found) != 1 {
		return at, false, err
	}
	from := found[0]
	if err := s.compareSettings(from.Mark.State().Begun); err != nil {
		return at, false, err
	}
	if _, err := s.finishLast(ctx, from.Key, from.Mark); err != nil {
		return at, false, err
	}
	s.Log.Info("continuing the position that the job had before its source or name changed", "run", from.Mark.State().Begun.Export())
	s.Changed = true
	return at, true, s.takeOver(ctx, from.Key, from.Tail)
}

// positionFrom reads the position of a commit in any sequence, as it applies to the request's source.
// It reports whether that is provably the same source.
func (s *search) positionFrom(ctx context.Context, key publish.Key, commit *runstate.State) (at history.Position, same bool, err error) {
	at, err = s.Ledger.PositionAt(ctx, key, commit)
	if err != nil {
		return at, false, err
	}
	at.Last = nil
	switch similar := s.Compare(commit.Begun); {
	case similar.SameSource:
		same = true
	case cursorOf(s.Plan) == "":
		at, same, err = s.rebase(ctx, at, similar.Plan.Source)
	default:
		same = s.Plan.CapturesChanges() && at.Cursor == runstate.LogCursor
	}
	if err == nil {
		err = s.absorbIndexed(ctx, &at, commit)
	}
	return at, same, err
}

// absorbIndexed adds to a position the files that the job has exported by key since a commit, as in a backfill.
func (s *search) absorbIndexed(ctx context.Context, at *history.Position, commit *runstate.State) error {
	if found := s.Index.Read(ctx, s.Plan); !found || at.Cursor != "" {
		s.Index.Current = true
		return nil
	}
	runs, err := s.Index.Since(ctx, s.Plan, commit.Begun, s.Sequence)
	if err != nil {
		return err
	}
	var exports []*runstate.State
	for _, r := range runs {
		export, err := s.keyedExport(ctx, r)
		if err != nil {
			return err
		}
		if export != nil {
			exports = append(exports, export)
		}
	}
	known := len(at.Files)
	s.absorb(at, exports)
	s.Changed = s.Changed || len(at.Files) > known
	return nil
}

// keyedExport returns the export of an indexed key if it covers its files for this job, or nil. It
// keeps the run in the index only while it may still commit.
func (s *search) keyedExport(ctx context.Context, r history.IndexedRun) (*runstate.State, error) {
	key := s.Ledger.Key(r.Key, r.Again)
	tail, err := key.Tail(ctx)
	if err != nil {
		return nil, err
	}
	if tail.Mark != nil || s.Retry.Now().Sub(r.Run.Began()) > history.IndexedFor {
		s.Index.Last.Runs = slices.DeleteFunc(slices.Clone(s.Index.Last.Runs), func(o history.IndexedRun) bool { return o == r })
	}
	if tail.Mark == nil || tail.Closed || !s.Compare(tail.Mark.State().Begun).Related() {
		return nil, nil
	}
	export := tail.Mark.State()
	if !export.Final() {
		return nil, outcome.Failf(outcome.Incomplete, "", "key %q of this job is only partly published; run it again to finish it first", r.Key)
	}
	if present, err := s.stillPresent(ctx, export); !present || err != nil {
		return nil, err
	}
	previous := s.Previous
	err = s.finishIfPresent(ctx, key, tail.Mark)
	s.Previous = previous
	return export, err
}
