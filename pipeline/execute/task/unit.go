package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// discardTime bounds the cleanup after a failure. Leftovers are removed when the run ends.
const discardTime = 10 * time.Second

// openWriters opens the outputs of the current unit (checkpoint), unless they are already open. It
// leaves out the rejects sink, which is opened for the first rejected record.
func (s *subtask) openWriters(ctx context.Context) error {
	if len(s.writers) > 0 {
		return nil
	}

	for i, sink := range s.Sinks {
		if i == s.rejects {
			continue
		}

		done := stall.Wait(ctx, "write to destination", s.Plan.Sinks[i].To)
		w, err := s.output(opener{ctx: ctx, sink: sink, schema: s.schema, limit: s.Plan.Sinks[i].MaxFileBytes,
			artifact: s.artifact(i)})
		done()
		if err != nil {
			return err
		}
		s.writers = append(s.writers, w)
	}
	return nil
}

// prepare makes the current unit durable at every sink and emits it, unless it is empty.
func (s *subtask) prepare(ctx context.Context) error {
	if len(s.unit.Ranges) == 0 && len(s.writers) == 0 {
		return nil
	}

	if s.rejectWriter != nil { // the rejects sink is last
		s.writers, s.rejectWriter = append(s.writers, single{s.rejectWriter}), nil
	}
	s.unit.Attempt, s.unit.Subtask = s.Attempt, s.number
	s.unit.Checkpoint = s.checkpoint

	for i := 0; len(s.writers) > 0; i++ {
		done := stall.Wait(ctx, "complete a checkpoint at destination", s.Plan.Sinks[i].To)
		err := s.prepareNext(ctx)
		done()
		if err != nil {
			return err
		}
	}

	// Make sure that the source did not change while it was being read.
	done := stall.Wait(ctx, "check source", s.Plan.Source.Path)
	warnings, err := s.Source.Check(ctx, s.unit.Ranges)
	done()
	s.Warn(warnings...)
	if err != nil {
		return err
	}

	if err := s.emitAggregates(); err != nil {
		return err
	}

	unit := s.unit
	s.unit, s.writers = runstate.Unit{}, nil
	err = s.Emit(unit)
	s.checkpoint++
	if errors.Is(err, vfs.ErrFenced) {
		s.unit = unit // the unit is certainly not journaled, so leave it for discard
	}
	return err // after any other error the unit may be journaled and must be kept
}

// prepareNext makes the first open output durable, and moves its files to the unit.
func (s *subtask) prepareNext(ctx context.Context) error {
	handles, err := s.writers[0].Prepare(ctx)
	if err != nil {
		return err
	}
	s.unit.Handles = append(s.unit.Handles, handles...)
	s.writers = s.writers[1:]

	// A Batcher syncs its staging directory once for all files, instead of once for each.
	if len(handles) == 0 || s.Sinks[handles[0].Sink].Batcher == nil {
		return nil
	}
	return s.Sinks[handles[0].Sink].Batcher.SyncStaged(ctx, s.Run)
}

// discard deletes the current unit's staged data, even if ctx is cancelled.
func (s *subtask) discard(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), discardTime)
	defer cancel()

	var errs []error
	for _, h := range s.unit.Handles {
		errs = append(errs, cleanupError(s.Sinks[h.Sink].Abort(ctx, h)))
	}

	if s.rejectWriter != nil {
		s.writers = append(s.writers, single{s.rejectWriter})
	}
	for _, w := range s.writers {
		errs = append(errs, cleanupError(w.Discard(ctx)))
	}

	s.unit = runstate.Unit{}
	s.writers, s.rejectWriter = nil, nil
	return errors.Join(errs...)
}

// cleanupError explains the consequence of a failed cleanup.
func cleanupError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("could not delete staged files; they are removed when the run ends: %w", err)
}

// artifact names the current unit's file at a sink.
func (s *subtask) artifact(sink int) runstate.Artifact {
	to := s.Plan.Sinks[sink]
	return runstate.Artifact{
		Run:        s.Run,
		Attempt:    s.Attempt,
		Sink:       sink,
		Subtask:    s.number,
		Checkpoint: s.checkpoint,
		Ext:        to.Ext,
		As:         to.Place().File,
		Batched:    s.Sinks[sink].Batcher != nil,
	}
}
