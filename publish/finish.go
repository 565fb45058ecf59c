package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Finish carries out the decision: it publishes or aborts every outstanding handle and ends the
// run. Handles that fail stay pending in the journal and are returned as *Unfinished.
func (s *Settler) Finish(ctx context.Context) error {
	switch {
	case s.state().Ended != nil:
		return nil
	case s.state().Decision == runstate.Commit:
		return s.finishCommit(ctx)
	case s.state().Decision == runstate.Abort:
		return s.finishAbort(ctx)
	}
	return errors.New("the run has no commit decision")
}

// publishAll commits every outstanding artifact, using a rebuilt copy where one is recorded.
func (s *Settler) publishAll(ctx context.Context) error {
	for announced := false; ; {
		outstanding := s.state().Outstanding()
		held, groups := s.publishTables(ctx, outstanding)
		if len(held) > 0 {
			outstanding = held
		} else {
			if !announced {
				if err := s.announce(ctx); err != nil {
					return err
				}
			}
			announced, groups = true, s.publishGroups(ctx, slices.DeleteFunc(slices.Clone(outstanding), s.atTable))
			s.commitJoint(ctx, outstanding, groups)
		}
		batches := s.batches(outstanding)
		failed := s.all(ctx, outstanding, func(ctx context.Context, h runstate.Handle) error {
			if err := groups[h.Sink]; err != nil {
				return s.groupProblem(ctx, h, err)
			}
			return s.publishWith(ctx, batches[h.ID()], h)
		}, s.stopsBefore(outstanding))
		if failed == nil && len(held) > 0 {
			continue // another process has applied them
		}
		u, ok := errors.AsType[*Unfinished](failed)
		if !ok {
			return failed
		}
		if found, err := s.adoptCopies(ctx, u); !found {
			return cmp.Or(err, failed)
		}
	}
}

// stopsBefore returns the function that tells when to stop publishing some handles. A shutdown does
// not keep this process from committing its own transactions, whose locks would outlast it.
func (s *Settler) stopsBefore(handles []runstate.Handle) func() bool {
	locks := func(h runstate.Handle) bool { return holdsLocks(s.Sinks[h.Sink]) }
	if s.Fresh && slices.ContainsFunc(handles, locks) {
		return neverStop
	}
	return s.stopped
}

func (s *Settler) publishOne(ctx context.Context, h runstate.Handle) error {
	if err := s.abortReplaced(ctx, h); err != nil {
		return err
	}
	if err := s.withdrawTriggers(ctx, h); err != nil {
		return err
	}
	err := s.at(h.Sink).commit(ctx, h)
	if p, ok := errors.AsType[Problem](err); ok {
		s.unanswered(p)
	}
	if err != nil {
		return err
	}
	if err := s.checkNotRebuilt(ctx, h); err != nil {
		return err
	}
	return s.finished(h)
}

func (s *Settler) finishCommit(ctx context.Context) error {
	s.Log.Debug("committing", "run", s.state().Begun.Run, "handles", len(s.state().Outstanding()))
	if !s.Fresh {
		if ended, err := s.endIfDeleted(ctx); ended || err != nil {
			return err
		}
	}
	failed := s.publishRun(ctx)
	// A concurrent overwrite explains missing files, and must not get our manifests back.
	if u, ok := errors.AsType[*Unfinished](failed); failed == nil || ok && u.NeedsIntervention() {
		if ended, err := s.endIfDeleted(ctx); ended || err != nil {
			return err
		}
	}
	if failed != nil {
		return failed
	}
	return s.end(ctx, runstate.Ended{Outcome: s.state().Outcome()})
}

// publishRun publishes the files, deletes those that they replace and writes the manifests.
func (s *Settler) publishRun(ctx context.Context) error {
	done, err := s.skipFinishedSinks(ctx)
	if err != nil {
		return err
	}
	if err := s.publishAll(ctx); err != nil {
		return err
	}
	if err := s.removeSuperseded(ctx); err != nil {
		return err
	}
	if s.BeforeManifests != nil {
		if err := s.BeforeManifests(ctx); err != nil {
			return err
		}
	}
	if err := s.endMembers(ctx, done); err != nil {
		return err
	}
	for i := range s.state().Begun.OwnSinks() {
		if s.stopped() {
			return ErrStopped
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if done[i] {
			err = s.adoptManifest(i)
		} else {
			err = s.publishEnding(ctx, i)
		}
		if err != nil {
			return err
		}
	}
	return s.putDoneNotes(ctx)
}

func (s *Settler) finished(h runstate.Handle) error {
	id := h.ID()
	return s.Journal.Append(runstate.Record{Finished: &id})
}

func unfinished(problems []Problem) error {
	if len(problems) == 0 {
		return nil
	}
	return &Unfinished{problems}
}

// publishManifest journals a sink's manifest and then publishes it. If another process has already
// published a manifest for this run, that one is adopted.
func (s *Settler) publishManifest(ctx context.Context, sink int) error {
	name := runstate.ManifestName(s.state().Begun.Run)
	if _, ok := s.state().Manifests[sink]; !ok {
		outcome, text, err := s.manifestFor(sink)
		if err == nil {
			text, err = withVersions(ctx, s.Sinks[sink], text, s.publishedAt(sink))
		}
		if err != nil {
			return err
		}
		if err := s.fixManifest(sink, outcome, text); err != nil {
			return err
		}
	}
	ours := s.state().Manifests[sink].Bytes
	err := s.manifests(sink).PutNote(ctx, name, []byte(ours))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("publish the manifest in %s: %w", s.state().Begun.Sinks[sink].To, err)
	}
	there, err := s.manifests(sink).Note(ctx, name)
	if err != nil {
		return fmt.Errorf("read the manifest in %s back: %w", s.state().Begun.Sinks[sink].To, err)
	}
	if string(there) == ours {
		return nil
	}
	m, err := s.ownManifest(sink, there)
	if err != nil {
		return err
	}
	message.Warnf("recovering", "another process has already published this run's manifest").Log(s.Log, "outcome", m.Outcome)
	return s.fixManifest(sink, m.Outcome, there)
}

// ownManifest decodes the file that a sink has under the name of the run's manifest.
func (s *Settler) ownManifest(sink int, text []byte) (*Manifest, error) {
	b := s.state().Begun
	m, err := ReadManifest(text)
	if err != nil || m.Run != b.Run {
		err = errors.Join(err, fmt.Errorf("%s in %s is not this run's manifest; move it away and resume", runstate.ManifestName(b.Run), b.Sinks[sink].To))
		return nil, &ManifestConflict{err}
	}
	return m, nil
}

// publishedAt returns a sink's handles, except those declared lost.
func (s *Settler) publishedAt(sink int) (handles []runstate.Handle) {
	for h := range s.state().Kept() {
		if h.Sink == sink && s.state().Resolved[h.ID()].As != runstate.AsLost {
			handles = append(handles, h)
		}
	}
	return handles
}

// ManifestConflict reports that another file has the name of the run's manifest.
type ManifestConflict struct{ Err error }

func (e *ManifestConflict) Error() string { return e.Err.Error() }

func (e *ManifestConflict) Unwrap() error { return e.Err }

// manifestFor returns a sink's manifest: the one in the mark, unless files were lost or rebuilt since.
func (s *Settler) manifestFor(sink int) (runstate.Outcome, []byte, error) {
	if s.state().Fixed != nil && len(s.state().Lost()) == 0 && len(s.state().Replaced) == 0 {
		return runstate.Done, []byte(s.state().Fixed[sink]), nil
	}
	return manifest(s.state(), sink)
}

func (s *Settler) fixManifest(sink int, outcome runstate.Outcome, text []byte) error {
	return s.Journal.Append(runstate.Record{Manifest: &runstate.ManifestRecord{
		Sink: sink, Outcome: outcome, Digest: runstate.DigestOf(text), Bytes: string(text)}})
}

// end removes leftover staged data and writes the journal's last record.
func (s *Settler) end(ctx context.Context, ended runstate.Ended) error {
	var mu sync.Mutex
	err := s.eachSink(ctx, func(ctx context.Context, i int) error {
		sink := s.Sinks[i]
		if claimer := features.Of(sink).Claimer; claimer != nil {
			if err := claimer.Release(ctx, s.state().Begun.Run); err != nil {
				return fmt.Errorf("release the claim on %s: %w", s.state().Begun.Sinks[i].To, err)
			}
		}
		for _, at := range []stage.Sink{sink, s.ending(i).Manifests} {
			if at == nil {
				continue
			}
			if err := at.Sweep(ctx, s.state().Begun.Run, nil); err != nil && holdsLocks(at) {
				return fmt.Errorf("roll back the transactions in %s: %w", s.state().Begun.Sinks[i].To, err)
			} else if err != nil {
				// Leftovers are invisible to readers and no handle refers to them.
				mu.Lock()
				ended.Warnings = append(ended.Warnings, fmt.Sprintf("clean up %s: %v", s.state().Begun.Sinks[i].To, err))
				mu.Unlock()
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, w := range ended.Warnings {
		if w != runstate.WhyUndone && w != runstate.WhyRetracted {
			message.Warnf("not_deleted", "could not delete leftover staged files").Log(s.Log, "error", w)
		}
	}
	if s.BeforeEnd != nil && !ended.Superseded {
		if err := s.BeforeEnd(ctx); err != nil {
			return err
		}
	}

	wasAborted := s.state().Decision == runstate.Abort && !s.state().Yielded() && !s.state().Undone()
	if s.NotCommitted != nil && (wasAborted || slices.Contains(ended.Warnings, runstate.WhyRetracted)) {
		s.NotCommitted(ctx)
	}
	return s.Journal.Append(runstate.Record{Ended: &ended})
}

// Abort records the decision to abort and removes the staged data. It returns ErrDecided if the run
// is committed, and *OlderError if a destination shows published output of the run.
func (s *Settler) Abort(ctx context.Context, why string) error {
	switch s.state().Decision {
	case runstate.Commit:
		return ErrDecided
	case runstate.Undecided:
		if err := s.checkUnpublished(ctx); err != nil {
			return err
		}
		if err := s.Here(); err != nil {
			return err
		}
		if err := s.fenceSlot(ctx); err != nil {
			return err
		}
		if err := s.Journal.Append(runstate.Record{Decided: &runstate.Decided{Decision: runstate.Abort, Why: why}}); err != nil {
			return err
		}
	}
	return s.Finish(ctx)
}

// checkUnpublished verifies that the run has no mark and no visible output.
func (s *Settler) checkUnpublished(ctx context.Context) error {
	mark, err := s.findMark(ctx)
	if _, foreign := errors.AsType[*ForeignMark](err); err != nil && !foreign && !errors.Is(err, ErrSlotLost) {
		return err
	}
	if mark != nil {
		return ErrDecided
	}
	if err := s.checkVisible(ctx); err != nil {
		return err
	}
	at, err := s.manifestAt(ctx)
	if err != nil {
		return err
	}
	if at != "" {
		return &OlderError{"the run's manifest is in " + at}
	}
	return s.all(ctx, slices.Collect(s.state().Kept()), func(ctx context.Context, h runstate.Handle) error {
		e, err := s.at(h.Sink).inspect(ctx, h)
		switch {
		case err != nil:
			return Problem{h, Unknown, err}
		case e.State == stage.Published:
			return &OlderError{fmt.Sprintf("%s is published in %s", h.Name, h.Place)}
		}
		return nil
	}, neverStop)
}

func (s *Settler) finishAbort(ctx context.Context) error {
	open := s.state().Outstanding()
	s.Log.Debug("aborting", "run", s.state().Begun.Run, "handles", len(open))
	var mu sync.Mutex
	var warnings []string
	err := s.each(ctx, open, func(ctx context.Context, h runstate.Handle) error {
		err := s.Sinks[h.Sink].Abort(ctx, h)
		switch {
		case err == nil:
			return s.finished(h)
		case ctx.Err() != nil:
			return err
		case errors.Is(err, stage.ErrPublished):
			return Problem{h, Conflict, err}
		case holdsLocks(s.Sinks[h.Sink]):
			return Problem{h, Unknown, err}
		}
		mu.Lock()
		defer mu.Unlock()
		warnings = append(warnings, fmt.Sprintf("abort %s: %v", h.Name, err)) // harmless: it is never published
		return nil
	})
	if err != nil {
		return err
	}
	return s.end(ctx, runstate.Ended{Outcome: runstate.Aborted, Warnings: warnings})
}

// Resolve records an operator's verdict on an artifact of a committed run, unless the destination
// contradicts it. An artifact declared lost is aborted first, so that a late request cannot publish
// it.
func (s *Settler) Resolve(ctx context.Context, id runstate.HandleID, as runstate.Verdict, why string) error {
	h, ok := s.state().Handle(id)
	if !ok {
		return fmt.Errorf("the run has no file named %s", id.Name)
	}
	var aborted error
	if as == runstate.AsLost {
		aborted = errors.Join(s.abortReplaced(ctx, h), s.Sinks[h.Sink].Abort(ctx, h))
	}
	e, err := s.at(h.Sink).inspect(ctx, h)
	switch {
	case err == nil && e.State == stage.Published && as == runstate.AsLost:
		return fmt.Errorf("%s is already published; run `clinkctl resume`", h.Name)
	case aborted != nil:
		return fmt.Errorf("cannot rule out that %s will still be published: %w", h.Name, aborted)
	case as == runstate.AsLost:
	case err == nil && e.State == stage.Staged:
		return fmt.Errorf("%s is still staged; run `clinkctl resume` to publish it", h.Name)
	case err == nil && e.State == stage.Foreign:
		return fmt.Errorf("a different file is named %s: %s", h.Name, e.Detail)
	case err == nil && e.NeverPublished: // an artifact that is merely absent may have been consumed
		return fmt.Errorf("%s was never published: %s", h.Name, e.Detail)
	}
	return s.Journal.Append(runstate.Record{Resolved: &runstate.Resolved{HandleID: id, As: as, Why: why}})
}
