package position

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// search is the state of one search for a job's Start. It may finish earlier runs, and close a sequence
// that the job has left.
type search struct {
	*Job
	Start
}

// find returns the job's Start, or the mark of a chain that must be finished first.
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

// current returns how far the job has come, or the mark of a chain that must be finished first.
func (s *search) current(ctx context.Context) (at history.Position, _ *publish.Mark, err error) {
	if s.Plan.ResyncsAll() {
		at, err = s.restart(ctx)
		return at, nil, err
	}
	if !s.own.holdsPosition() {
		at, err = s.first(ctx)
		if s.own.Mark == nil && outcome.CodeOf(err) == outcome.Usage {
			if tail, _ := s.own.Key.Tail(ctx); tail.Mark != nil {
				err = stage.ErrOvertaken
			}
		}
		return at, nil, err
	}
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

// restart is current for a run that copies every table again. It relies on no earlier rows, but its own must
// sort after them, so it still needs the last position.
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

// restartMoved is restart for a job whose source or name may have changed. It follows its latest predecessor.
func (s *search) restartMoved(ctx context.Context) (history.Position, error) {
	none := history.Position{Cursor: runstate.LogCursor}
	commits, err := s.Ledger.Commits(ctx)
	if err != nil {
		return none, err
	}
	sequences, err := s.Ledger.Sequences(ctx, commits)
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
