package publish

import (
	"cmp"
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ErrUndone reports that an interrupted run was ended because of a restore. A new run must decide
// what the destinations lack.
var ErrUndone = errors.New(runstate.WhyUndone)

// CheckRestored compares an interrupted run with destinations that may have been restored from a
// backup since it stopped. builds says that the run adds to the output of the one that it follows, and
// lost that a table is known to lack that output.
//
// If a sink has lost that run, or the mark is gone along with the files beside it, CheckRestored ends
// the run and returns ErrUndone. If a sink has lost only files that the journal counts as published,
// it returns *OwnMark, so that the run is finished again from its mark. If another process has taken
// the run back with RetractUnapplied, it ends the run and returns ErrRetracted.
func (s *Settler) CheckRestored(ctx context.Context, builds, lost bool) error {
	b, decided := s.state().Begun, s.state().Decision == runstate.Commit
	if b.MarkKey() == "" || s.state().Decision == runstate.Abort || !decided && !builds {
		return nil
	}
	own, err := s.key().own().read(ctx, b.Slot)
	if _, bad := errors.AsType[*BadMarkError](err); bad {
		return nil // a decided run does not need its mark, and any other will report it
	} else if err != nil {
		return err
	}
	if decided && own.fence != nil && own.fence.Unapplied && own.fence.Run == b.Run {
		return RetractUnapplied(ctx, s)
	}

	marked := own.mark != nil && own.mark.Run == b.Run
	if !decided && !marked && !own.free() {
		return nil // it has lost its slot
	}
	if marked && !decided {
		if err := s.withdrawLateMark(ctx); errors.Is(err, ErrSlotLost) {
			return nil
		} else if err != nil {
			return err
		}
	}

	// A run whose commit record was pruned has ended long ago, whatever its journal says.
	undone := lost
	if decided && own.free() && !undone && s.mayBePruned() {
		undone, err = s.slotPruned(ctx)
	}
	if builds && !undone && err == nil {
		undone, err = s.lacksPredecessor(ctx)
	}
	if decided && !marked && !undone && err == nil {
		undone, err = s.nothingAtHome(ctx)
	}
	switch {
	case err != nil:
		return err
	case undone:
		return cmp.Or(s.undo(ctx, marked), ErrUndone)
	case decided && marked && s.lostFinished(ctx):
		return &OwnMark{own.mark}
	}
	return nil
}

func (s *Settler) lacksPredecessor(ctx context.Context) (bool, error) {
	for _, sink := range s.markedRowSinks {
		if trace, err := EndAt(ctx, sink, s.state().Begun.Follows); trace == NoTrace || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// nothingAtHome reports whether the sink that stored the mark shows none of the run's output.
// Otherwise only the mark was deleted.
func (s *Settler) nothingAtHome(ctx context.Context) (bool, error) {
	home := s.key().Home()
	if trace, err := EndAt(ctx, home, s.state().Begun.Run); trace != NoTrace || err != nil {
		return false, err
	}
	for h := range s.state().Kept() {
		if s.Sinks[s.state().Begun.RootOf(h.Sink)].Identity() != home.Identity() {
			continue
		}
		if e, err := s.Sinks[h.Sink].Inspect(ctx, h); e.State == stage.Published || err != nil {
			return false, err
		}
	}
	return true, nil
}

// lostFinished reports whether a finished handle is provably unpublished again. A failed request
// proves nothing.
func (s *Settler) lostFinished(ctx context.Context) bool {
	pending := map[runstate.HandleID]bool{}
	for _, h := range s.state().Outstanding() {
		pending[h.ID()] = true
	}
	for i, sink := range s.markedRowSinks {
		trace, err := TraceAt(ctx, sink, s.state().Begun)
		if err != nil || trace > Committed {
			continue
		}
		for h := range s.state().Kept() {
			if _, resolved := s.state().Resolved[h.ID()]; resolved || pending[h.ID()] || s.state().Begun.RootOf(h.Sink) != i {
				continue
			}
			if e, _ := s.Sinks[h.Sink].Inspect(ctx, h); e.State == stage.Staged || e.State == stage.Gone && (e.NeverPublished || trace == NoTrace) {
				return true
			}
		}
	}
	return false
}

// undo ends the run without publishing more. It takes no slot, which would leave a gap.
func (s *Settler) undo(ctx context.Context, marked bool) error {
	s.BeforeEnd = nil
	if s.state().Decision == runstate.Undecided && (!marked || s.state().Committable() != nil) {
		if err := s.Journal.Append(runstate.Record{Decided: &runstate.Decided{Decision: runstate.Abort, Why: runstate.WhyUndone}}); err != nil {
			return err
		}
		return s.Finish(ctx)
	}
	if err := s.decide(nil); err != nil {
		return err
	}
	return s.end(ctx, runstate.Ended{Outcome: runstate.Done, Superseded: true, Warnings: []string{runstate.WhyUndone}})
}
