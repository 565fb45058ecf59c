package position

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A job without a position may be new, or may have been renamed, moved or edited. Starting over would
// then repeat its rows, so it first looks for earlier exports that could be its own.

// first returns the position of a job that has none recorded. In order of preference, that is its
// start_from, the position that it had under another name or source, or the beginning. It fails if
// starting from the beginning might repeat earlier exports.
func (s *search) first(ctx context.Context) (at history.Position, _ error) {
	// The commit records may have been lost, in which case another destination has seen a commit.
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

	// Using a start_from twice would repeat or skip rows, so that needs --again.
	start := s.Plan.Incremental.Start
	usable := !earlier.startUsed || s.Again > 0
	if start != "" && usable {
		s.Changed = true // commit the starting position, so that start_from is not needed again
		return s.startingPosition(ctx, start)
	}

	if at, moved, err := s.continueEarlier(ctx, earlier.sequences); moved || err != nil {
		return at, err
	}

	// Start from the beginning, unless there are earlier exports that cannot be accounted for.
	at, err = s.startingPosition(ctx, "")
	if err != nil {
		return at, err
	}
	occupied, err := s.findOccupied(ctx, s.Plan, earlier.accounted)
	if err != nil {
		return at, err
	}
	if earlier.own || earlier.unknown != "" || s.own.taken != nil || occupied != "" {
		return at, s.refuseToStart(ctx, earlier, occupied)
	}

	s.absorb(&at, earlier.complete)
	if len(s.lastInState) > 0 {
		return at, s.checkStartOver(ctx)
	}
	return at, nil
}

// startingPosition returns the position that a value of start_from stands for. An empty value means
// the beginning.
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

// predecessors selects the sequences (commit histories) that provably belong to the job under an
// earlier source or name. They keep their order, the most recently used first. at is the position
// of the first one.
func (s *search) predecessors(ctx context.Context, sequences []history.Sequence) (found []history.Sequence, at history.Position, _ error) {
	for _, q := range sequences {
		last := q.Mark.State()
		similar := s.Compare(last.Begun)
		mayHaveMoved := similar.SameJob && similar.SameFilter
		canContinue := !q.Moved && q.Again == s.own.Again && q.SameSinks(s.own.Key)
		if !canContinue || !similar.SamePosition && !mayHaveMoved {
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

// continueEarlier takes over the position of the job's predecessor, if it has exactly one. moved
// reports whether it has done so; otherwise at must not be used.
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

// positionFrom reads the position of a commit in any sequence, and adapts it to the request's
// source. same reports whether the commit provably read the same source.
func (s *search) positionFrom(ctx context.Context, key publish.Key, commit *runstate.State) (at history.Position, same bool, err error) {
	at, err = s.Ledger.PositionAt(ctx, key, commit)
	if err != nil {
		return at, false, err
	}

	at.Last = nil // the next commit must list all files
	switch similar := s.Compare(commit.Begun); {
	case similar.SameSource:
		same = true
	case cursorOf(s.Plan) == "":
		at, same, err = s.rebase(ctx, at, similar.Plan.Source)
	default:
		// A cursor value fits any table, so it proves nothing. A position in a log is safe to use,
		// because the source checks it.
		same = s.Plan.CapturesChanges() && at.Cursor == runstate.LogCursor
	}

	if err == nil {
		err = s.absorbIndexed(ctx, &at, commit)
	}
	return at, same, err
}

// absorbIndexed adds to a position the files that the job has exported with an idempotency key
// since a commit, as in a backfill, so that they are not exported twice. It finds those runs in the
// job's index. Only a position of files is affected.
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

// keyedExport returns the commit of a key in the job's index if its files count as exported for
// this job, and otherwise nil. It also makes sure that the commit's run has ended.
func (s *search) keyedExport(ctx context.Context, r history.IndexedRun) (*runstate.State, error) {
	key := s.Ledger.Key(r.Key, r.Again)
	tail, err := key.Tail(ctx)
	if err != nil {
		return nil, err
	}

	// Keep the run in the index only while it may still commit.
	if tail.Mark != nil || s.Retry.Now().Sub(r.Run.Began()) > history.IndexedFor {
		s.Index.Last.Runs = slices.DeleteFunc(slices.Clone(s.Index.Last.Runs), func(o history.IndexedRun) bool { return o == r })
	}

	if tail.Mark == nil || tail.Closed || !s.Compare(tail.Mark.State().Begun).SameFilter {
		return nil, nil
	}
	export := tail.Mark.State()
	if !export.Final() {
		return nil, outcome.Failf(outcome.Incomplete, nil, "key %q of this job is only partly published; run it again to finish it first", r.Key).
			Because(cause.EarlierRun)
	}
	if present, err := s.stillPresent(ctx, export); !present || err != nil {
		return nil, err
	}

	// finishIfPresent sets Previous, which must remain the job's last incremental commit.
	previous := s.Previous
	err = s.finishIfPresent(ctx, key, tail.Mark)
	s.Previous = previous
	return export, err
}
