package run

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// publishAll finishes a decided run, rebuilding lost files from the source. A file that may have
// been published and then consumed is rebuilt only with opts.Rebuild.
func (ar *Active) publishAll(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	for round := 0; ; round++ {
		failed := settler.Finish(ctx)
		u, ok := errors.AsType[*publish.Unfinished](failed)
		if !ok || opts.CommitOnly || round == maxRounds {
			return failed
		}

		// Sort out which files can be sent again as they are, and which have to be rebuilt.
		lost := map[runstate.HandleID]runstate.Handle{}
		resend := false
		for _, p := range u.Problems {
			// After the first round, an absent file may be the one that was just rebuilt.
			requested := p.Fate == publish.Lost && opts.Rebuild && round == 0
			switch {
			case requested && ar.canResend(p):
				if err := ar.Sinks[p.Handle.Sink].Inbox.MarkUnsent(ctx, p.Handle); err != nil {
					return err
				}
				resend = true
			case (requested || p.NeverPublished()) && ar.whyNotRebuilt(p.Handle) == nil:
				lost[p.Handle.ID()] = p.Handle
			}
		}
		if len(lost) == 0 {
			if resend {
				continue
			}
			return failed
		}

		err := ar.rebuild(ctx, settler, lost)
		_, badData := errors.AsType[*format.DataError](err)
		sourceDiffers := badData || errors.Is(err, source.ErrChanged) || errors.Is(err, stage.ErrNotReproduced)
		sinkRefuses := errors.Is(err, stage.ErrRejected) || errors.Is(err, stage.ErrUnpublishable)
		if sourceDiffers || sinkRefuses {
			return outcome.Failf(outcome.NeedsIntervention, ar.skipCommand(),
				"%w\ncannot rebuild from the source: %w. Restore the source or fix the destination, and run `%s`, or accept the loss",
				failed, err, ar.runner.Command("resume %s --rebuild", ar.Export())).Because(cause.LostFiles)
		}
		if err != nil {
			return fmt.Errorf("rebuild lost files: %w", err)
		}
	}
}

// whyNotRebuilt returns the reason why a staged file cannot be made again with the same bytes, or
// nil if it can.
func (ar *Active) whyNotRebuilt(h runstate.Handle) error {
	if !ar.Plan.Source.Traits().Rereadable {
		return source.ErrNotReplayable
	}
	if h.Sink < len(ar.Plan.Sinks) && ar.Plan.Sinks[h.Sink].PGP != nil {
		return errors.New("encryption gives other bytes each time")
	}
	return nil
}

// canResend reports whether a file whose delivery is in doubt can be sent again without the source,
// because the sink has kept a copy.
func (ar *Active) canResend(p publish.Problem) bool {
	inbox := ar.Sinks[p.Handle.Sink].Inbox
	return p.InDoubt() && inbox != nil && inbox.Spooled(p.Handle)
}

// rebuild stages the lost files again from the source, and removes each from lost. It returns
// stage.ErrNotReproduced unless all of them come out with their original content.
func (ar *Active) rebuild(ctx context.Context, settler *publish.Settler, lost map[runstate.HandleID]runstate.Handle) error {
	if ar.runner.Stopped() {
		return publish.ErrStopped
	}
	message.Warnf("recovering", "staged files were lost after the commit decision; rebuilding them from the source").
		Log(ar.runner.Log, "run", ar.ID(), "files", len(lost))

	all := ar.streams()
	for _, s := range all {
		// No ranges are compared here: the digest of the output is the stronger check.
		var err error
		if s.Source, _, err = ar.runner.Catalog.Sources().Reopen(ctx, s.Plan, s.Fingerprint, s.Splits, nil); err != nil {
			return err
		}
	}

	// Attempt numbers keep staged names apart, so start an attempt above all that are in use. A copy
	// adopted from another process can have a higher number than any in this journal.
	last := len(ar.State().Attempts)
	for _, h := range lost {
		last = max(last, h.Attempt)
	}
	for len(ar.State().Attempts) <= last {
		if err := ar.newAttempt(1); err != nil {
			return err
		}
	}
	if err := ar.register(ctx); err != nil {
		return err
	}

	for _, s := range all {
		if err := ar.replayUnits(ctx, settler, s, lost); err != nil {
			return err
		}
	}
	if len(lost) > 0 {
		return stage.ErrNotReproduced
	}
	return nil
}

// replayUnits stages again every unit (checkpoint) of a stream that has a lost file. Each copy that
// matches its original takes the original's place, and is removed from lost.
func (ar *Active) replayUnits(ctx context.Context, settler *publish.Settler, s *streams.Stream, lost map[runstate.HandleID]runstate.Handle) error {
	var replaying []*features.Sink
	for _, i := range s.Sinks {
		replaying = append(replaying, lostOnly(ar.Sinks[i], i, lost))
	}
	cfg, err := ar.taskConfig(ctx, ar.baseConfig(), s, replaying)
	if err != nil {
		return err
	}

	// These rows have been counted and their units journaled, so only the new files are recorded.
	cfg.Rejected = 0
	cfg.Progress = func(int, int64, int64) {}
	cfg.Emit = func(u runstate.Unit) error {
		for _, h := range s.ForJournal(u).Handles {
			if old, ok := lost[h.ID()]; ok && old.SameContent(h) {
				if err := settler.Restage(ctx, old, h); err != nil {
					return err
				}
				delete(lost, h.ID())
			}
		}
		return nil
	}

	isLost := func(h runstate.Handle) bool {
		_, ok := lost[h.ID()]
		return ok
	}
	state := ar.State()
	for _, u := range state.Units {
		ranges := s.Ranges(u.Ranges)
		ofOtherStream := len(ranges) < len(u.Ranges)
		if ofOtherStream || !slices.ContainsFunc(u.Handles, isLost) {
			continue
		}

		u.Ranges, u.Round = ranges, s.Ranges(u.Round)
		if err := task.Replay(ctx, cfg, u, state.Attempts[u.Attempt-1].Subtasks); err != nil {
			return err
		}
	}
	return nil
}
