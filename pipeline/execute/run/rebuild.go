package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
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
			case (requested || p.NeverPublished()) && ar.canRebuild():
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
		if errors.Is(err, errOtherFiles) {
			return outcome.Failf(outcome.NeedsIntervention, ar.skipCommand(),
				"%w\ncannot rebuild from the source: %w. Declare the files lost, and then export their rows again", failed, err).
				Because(cause.LostFiles)
		}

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

// canRebuild reports whether the run's source can be read again.
func (ar *Active) canRebuild() bool { return ar.Plan.Source.Traits().Rereadable }

// canResend reports whether a file whose delivery is in doubt can be sent again without the source,
// because the sink has kept a copy.
func (ar *Active) canResend(p publish.Problem) bool {
	inbox := ar.Sinks[p.Handle.Sink].Inbox
	return p.InDoubt() && inbox != nil && inbox.Spooled(p.Handle)
}

// rebuild stages the lost files again from the source, and removes each from lost. It returns
// stage.ErrNotReproduced or errOtherFiles unless all of them come out with their original rows.
func (ar *Active) rebuild(ctx context.Context, settler *publish.Settler, lost map[runstate.HandleID]runstate.Handle) error {
	if ar.runner.Stopped() {
		return publish.ErrStopped
	}
	message.Warnf("recovering", "staged files were lost after the commit decision; rebuilding them from the source").
		Log(ar.runner.Log, "run", ar.ID(), "files", len(lost))

	all := ar.streams()
	for _, s := range all {
		// No ranges are compared here: checkSameRows does that for the units that are read again.
		var err error
		s.Plan.Source.ReadsArchive = true
		s.Source, err = ar.runner.Catalog.Sources().Reopen(ctx, s.Plan, s.Fingerprint, s.Splits, nil)
		if err != nil {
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

	// Every unit is tried, so that as few files as possible stay lost.
	r := &rebuilder{Active: ar, settler: settler, lost: lost}
	for _, s := range all {
		if err := r.replayUnits(ctx, s); err != nil {
			return err
		}
	}
	if len(lost) > 0 {
		return cmp.Or(r.mismatch, stage.ErrNotReproduced)
	}
	return nil
}

// rebuilder replaces the lost files of a run.
type rebuilder struct {
	*Active
	settler  *publish.Settler
	lost     map[runstate.HandleID]runstate.Handle // the files that are not replaced yet
	mismatch error                                 // the first reason why one of them cannot be
}

// replayUnits stages again every unit (checkpoint) of a stream that has a lost file.
func (r *rebuilder) replayUnits(ctx context.Context, s *streams.Stream) error {
	var replaying []*features.Sink
	for _, i := range s.Sinks {
		replaying = append(replaying, lostOnly(r.Sinks[i], i, r.lost))
	}
	cfg, err := r.taskConfig(ctx, r.baseConfig(), s, replaying)
	if err != nil {
		return err
	}

	// These rows have been counted and their units journaled, so only the new files are recorded.
	cfg.Rejected = 0
	cfg.Progress = func(int, int64, int64) {}

	isLost := func(h runstate.Handle) bool {
		_, ok := r.lost[h.ID()]
		return ok
	}
	state := r.State()
	for _, u := range state.Units {
		ranges := s.Ranges(u.Ranges)
		ofOtherStream := len(ranges) < len(u.Ranges)
		if ofOtherStream || !slices.ContainsFunc(u.Handles, isLost) {
			continue
		}

		original := u.Unit
		cfg.Emit = func(replayed runstate.Unit) error { return r.replace(ctx, original, s.ForJournal(replayed)) }

		u.Ranges, u.Round = ranges, s.Ranges(u.Round)
		if err := task.Replay(ctx, cfg, u, state.Attempts[u.Attempt-1].Subtasks); err != nil {
			return err
		}
	}
	return nil
}

// replace gives each lost file's place to its copy in a replayed unit, if that has the same rows.
// It deletes the other copies.
func (r *rebuilder) replace(ctx context.Context, original, replayed runstate.Unit) error {
	for _, h := range replayed.Handles {
		old, ok := r.lost[h.ID()]
		if !ok {
			continue
		}

		if mismatch := checkSameRows(original, replayed, old, h); mismatch != nil {
			r.mismatch = cmp.Or(r.mismatch, mismatch)
			_ = r.Sinks[h.Sink].Abort(ctx, h) // nothing refers to it, so the end of the run removes it too
			continue
		}

		if err := r.settler.Restage(ctx, old, h); err != nil {
			return err
		}
		delete(r.lost, h.ID())
	}
	return nil
}

// errOtherFiles means that a unit's rows are the same, but its files end at other rows, as when
// they have a size limit and another release encodes them.
var errOtherFiles = errors.New("the source is unchanged, but this version of clinkctl divides its rows into other files")

// checkSameRows returns nil if a rebuilt file provably has the rows of a lost one. Equal bytes prove
// that, but another release, or encryption, gives other bytes.
//
// A unit's rows depend only on the journaled plan and on what it reads, of which its ranges have the
// digests. The files of one directory take its rows in source order, so their row counts then decide
// which file has which rows.
func checkSameRows(original, replayed runstate.Unit, lost, rebuilt runstate.Handle) error {
	if rebuilt.SameContent(lost) {
		return nil
	}

	lacksDigest := func(r runstate.Range) bool { return r.Digest == "" }
	sameInput := slices.Equal(original.Ranges, replayed.Ranges) && !slices.ContainsFunc(original.Ranges, lacksDigest)
	sameCounts := original.Rows == replayed.Rows && original.Rejected == replayed.Rejected && original.Filtered == replayed.Filtered
	if !sameInput || !sameCounts {
		return stage.ErrNotReproduced
	}

	if !maps.Equal(rowsBeside(original, lost), rowsBeside(replayed, lost)) {
		return errOtherFiles
	}
	return nil
}

// rowsBeside returns the row counts, by name, of a unit's files that share the sink and directory of file.
func rowsBeside(u runstate.Unit, file runstate.Handle) map[string]int64 {
	rows := map[string]int64{}
	for _, h := range u.Handles {
		isDroppedTable := h.Name == ""
		if !isDroppedTable && h.Sink == file.Sink && path.Dir(h.Name) == path.Dir(file.Name) {
			rows[h.Name] = h.Rows
		}
	}
	return rows
}
