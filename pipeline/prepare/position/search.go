package position

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// search is the state of one search for a job's Start. The position is in the last mark (commit
// record) of the job's sequence of commits. A search is not read-only: it may finish earlier runs,
// and close a sequence that the job has left.
type search struct {
	*Job
	Start
}

// find returns the job's Start. If an export of several commits must be finished first, it returns
// that export's last mark, and the Start has no position.
func (j *Job) find(ctx context.Context) (Start, *publish.Mark, error) {
	s, err := j.newSearch(ctx)
	if err != nil {
		return Start{}, nil, err
	}

	at, mark, err := s.current(ctx)
	s.At = at
	return s.Start, mark, err
}

// newSearch begins a search at the end of the job's sequence.
func (j *Job) newSearch(ctx context.Context) (*search, error) {
	own, err := j.chooseSequence(ctx)
	slot, follows := SlotAfter(own.Tail)
	start := Start{own: own, Sequence: own.Name, Slot: slot, Follows: follows}
	return &search{Job: j, Start: start}, err
}

// current returns the job's position, after checking that the job may continue from it. If an
// export of several commits must be finished first, it returns that export's last mark instead.
func (s *search) current(ctx context.Context) (at history.Position, _ *publish.Mark, err error) {
	if s.Plan.ResyncsAll() {
		at, err = s.restart(ctx)
		return at, nil, err
	}

	if !s.own.holdsPosition() {
		at, err = s.first(ctx)

		// The earlier export that stopped the job may be a concurrent first run of the same job. If the
		// sequence has gained a commit, have the request start over.
		if s.own.Mark == nil && outcome.CodeOf(err) == outcome.Usage {
			if tail, _ := s.own.Key.Tail(ctx); tail.Mark != nil {
				err = stage.ErrOvertaken
			}
		}
		return at, nil, err
	}

	// Both checks run, and the first error is returned.
	last := s.own.Mark.State()
	deliveriesErr := s.checkDeliveries(last.Begun)
	settingsErr := s.compareSettings(last.Begun)
	if err := cmp.Or(deliveriesErr, settingsErr); err != nil {
		return at, nil, err
	}

	unfinished, err := s.finishLast(ctx, s.own.Key, s.own.Mark)
	if unfinished && !s.own.Closed && s.Plan.Amendment == nil {
		return at, s.own.Mark, err
	}
	if err != nil {
		return at, nil, err
	}

	at, err = s.Ledger.PositionAt(ctx, s.own.Key, last)
	if lacksEarlyRecords(at, err) {
		return at, nil, s.deletedRecordsError(ctx, at)
	}
	if err == nil {
		err = s.absorbIndexed(ctx, &at, last)
	}
	return at, nil, err
}

// restart returns the position of a change capture job that copies every table again. Such a run
// relies on no earlier rows, so lost rows do not stop it. It still needs the last position in the
// log, because its rows must sort after the earlier ones.
func (s *search) restart(ctx context.Context) (history.Position, error) {
	none := history.Position{Cursor: runstate.LogCursor}
	s.Inherits = s.own.Mark != nil || s.own.taken != nil
	if !s.own.holdsPosition() {
		return s.restartMoved(ctx)
	}

	last := s.own.Mark.State()
	if err := s.finishIfPresent(ctx, s.own.Key, s.own.Mark); err != nil {
		return none, err
	}
	if last.Begun.Position.Cursor != runstate.LogCursor {
		return none, nil
	}
	return s.Ledger.PositionAt(ctx, s.own.Key, last)
}

// restartMoved finds the position for restart if the job's own sequence has none. The job's source
// or name may have changed, so it takes over the latest sequence that provably was the job's.
// Without such a sequence, it returns an empty position.
func (s *search) restartMoved(ctx context.Context) (history.Position, error) {
	none := history.Position{Cursor: runstate.LogCursor}
	sequences, err := s.Ledger.Sequences(ctx)
	if err != nil {
		return none, err
	}

	sequences = slices.DeleteFunc(sequences, func(q history.Sequence) bool {
		return q.Mark.State().Begun.Position.Cursor != runstate.LogCursor
	})
	found, at, err := s.predecessors(ctx, sequences)
	if len(found) == 0 {
		return none, err
	}

	from := found[0]
	if err := s.finishIfPresent(ctx, from.Key, from.Mark); err != nil {
		return none, err
	}
	return at, s.takeOver(ctx, from.Key, from.Tail)
}
