package publish

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
)

// gc can prune the oldest slots of a mirror's position, in ascending order, and then their runs' receipts.
// For a stalled process or an old journal, a free slot or a missing receipt therefore proves nothing. What
// always remains is a later slot.

// MinPruneAge is the least age of a slot that may be pruned.
const MinPruneAge = time.Hour

// errOutdated keeps a run's changes from being applied on top of later ones.
var errOutdated = errors.New("later runs have committed since this one, so its changes must not be applied any more")

// isRecent reports whether the run is too young for its slot to have been pruned.
func (s *Settler) isRecent() bool {
	return s.Fresh && s.Patience.Now().Sub(s.state().Begun.Run.Began()) < MinPruneAge
}

// mayBePruned reports whether the run is of a kind and an age whose records gc deletes.
func (s *Settler) mayBePruned() bool {
	position := s.state().Begun.Position
	if position == nil || position.Cursor != runstate.LogCursor || s.isRecent() {
		return false
	}

	sinks := s.key().Sinks
	return len(sinks) == 1 && features.Of(sinks[0]).NotePruner != nil
}

// slotPruned reports whether later slots follow the run's, which it has just found free.
func (s *Settler) slotPruned(ctx context.Context) (bool, error) {
	b := s.state().Begun
	if b.Position == nil || s.isRecent() {
		return false, nil
	}
	last, err := s.key().own().highest(ctx)
	if err != nil || last.number <= b.Slot {
		return false, err
	}
	own, err := s.key().own().read(ctx, b.Slot) // both may have been taken meanwhile
	return own.free(), err
}

// confirmLatest returns errOutdated if a later run has committed. It is a features.TableLoad.Confirm.
func (s *Settler) confirmLatest(ctx context.Context) (err error) {
	if !s.mayBePruned() {
		return nil
	}

	// A search from the run's own slot could end at a gap.
	q := s.key().own()
	q.hint, err = q.list(ctx, true)
	if err != nil {
		return err
	}

	last, err := q.last(ctx)
	if err == nil && last.mark != nil && last.mark.state.Begun.Slot > s.state().Begun.Slot {
		return errOutdated
	}
	return err
}

// withdrawLateMark handles a run that has found its own mark. If the run has written that into a pruned
// slot, it deletes the mark, which could pass for the last one, and returns ErrSlotLost.
func (s *Settler) withdrawLateMark(ctx context.Context) error {
	if !s.mayBePruned() {
		return nil
	}

	q, b := s.key().own(), s.state().Begun
	if late, err := q.isDetached(ctx, b); !late || err != nil {
		return err
	}
	if err := features.Of(q.home).NotePruner.PruneNotes(ctx, []string{q.name(b.Slot)}); err != nil {
		return fmt.Errorf("delete an outdated commit record: %w", err)
	}
	return ErrSlotLost
}

// isDetached reports whether the slot before a run's is gone, and the sequence has continued without the run.
func (q sequence) isDetached(ctx context.Context, b *runstate.Begun) (bool, error) {
	if b.Slot > 0 {
		if _, err := q.home.Note(ctx, q.name(b.Slot-1)); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}

	highest, err := q.list(ctx, true)
	if err != nil {
		return false, err
	}
	for number := b.Slot + 1; number <= highest; number++ {
		switch next, err := q.read(ctx, number); {
		case err != nil:
			return false, err
		case next.fence == nil:
			return next.free() || next.mark.state.Begun.Follows != b.Run, nil
		case next.fence.Successor != nil:
			return false, nil
		}
	}
	return false, nil
}
