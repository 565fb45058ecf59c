package publish

import (
	"context"
	"time"
)

// gc can prune the oldest slots of a mirror's position, in ascending order. A run that finds its slot free
// must therefore make sure that it has not been taken and pruned since the run began.

// MinPruneAge is the least age of a slot that may be pruned.
const MinPruneAge = time.Hour

// slotPruned reports whether later slots follow the run's, which it has just found free.
func (s *Settler) slotPruned(ctx context.Context) (bool, error) {
	b := s.state().Begun
	recent := s.Fresh && s.Patience.Now().Sub(b.Run.Began()) < MinPruneAge
	if b.Position == nil || recent {
		return false, nil
	}
	last, err := s.key().own().highest(ctx)
	if err != nil || last.number <= b.Slot {
		return false, err
	}
	own, err := s.key().own().read(ctx, b.Slot) // both may have been taken meanwhile
	return own.free(), err
}
