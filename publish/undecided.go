package publish

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/runstate"
)

// FindDecision journals the decision of a run whose mark exists although its journal is undecided. It
// returns *OwnMark if the mark was made from another journal. It inspects no artifact.
func FindDecision(ctx context.Context, s *Settler) error {
	if s.state().Decision != runstate.Undecided || !s.state().EverCommittable() {
		return nil
	}

	mark, err := s.findMark(ctx)
	_, foreign := errors.AsType[*ForeignMark](err)
	if foreign || errors.Is(err, ErrSlotLost) {
		return nil
	}
	if mark == nil {
		return err
	}
	return s.decideBy(ctx, mark)
}

// ReleaseKey releases the claims that an undecided run has put on its key at single sinks, so that a
// run with other sinks can have the key there. A run that had such claims can then never commit. It
// returns ErrDecided if the run has committed after all.
func ReleaseKey(ctx context.Context, s *Settler) error {
	if s.state().Begun.MarkKey() == "" || !s.state().EverCommittable() {
		return nil
	}

	claims, err := s.ownClaims(ctx)
	if err != nil || len(claims) == 0 {
		return err
	}
	return s.fenceSlot(ctx)
}
