package task

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/stage"
)

// inPair reports whether the current unit (checkpoint) would separate the halves of an update, its
// update_before and update_after rows, if it ended here.
func (s *subtask) inPair() bool {
	if s.workers[0].decoder.InPair() {
		return true
	}
	return s.Plan.CommitCheckpoints && slices.ContainsFunc(s.writers, func(o output) bool {
		pairer, ok := writerAs[stage.Pairer](o)
		return ok && pairer.InPair()
	})
}

// extend reads past the unit's limits until the unit no longer ends between the halves of an update.
// After a stop request it tries only one step. A unit that still cannot end is marked as torn, and
// will be discarded.
func (s *subtask) extend(ctx context.Context) error {
	defer func() { s.extendTo = 0 }()

	// A replay (s.until is set) reads on until it stops by itself, where the original unit ended.
	start := s.rows
	for !s.done() && !s.atGap() && (s.inPair() || s.until != nil) {
		if s.extendTo > 0 && s.stopRequested() {
			s.stopped, s.torn = true, true
			return nil
		}

		// Take single rows at first, because steps that grow quickly would keep landing in other
		// pairs.
		s.extendTo = s.rows + 1 + (s.rows-start)/16
		s.expired = false
		if err := s.runWorkers(ctx); err != nil {
			return err
		}
	}

	// Add the positions just read to the unit's ranges.
	if s.reader != nil && s.from < s.at {
		s.cover()
	}
	if !s.done() && s.stopRequested() {
		s.stopped = true
	}

	if w := &s.workers[0]; w.decoder.InPair() {
		return w.flush(ctx, s)
	}
	return nil
}

// atGap reports whether the unit must end because another one has the next rows.
func (s *subtask) atGap() bool { return s.reader == nil && s.beforeGap() }

// flush appends the row that the decoder has held back, when no record follows it.
func (w *worker) flush(ctx context.Context, s *subtask) error {
	p := &part{blocks: []readBlock{{}}} // a nil block tells the decoder that the input has ended
	result, err := w.encode(ctx, s, p)
	if err != nil {
		return err
	}
	return s.append(ctx, p, &result)
}
