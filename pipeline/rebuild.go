package pipeline

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/task"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// publishAll finishes a decided run, rebuilding lost files from the source. A file that may have
// been published and then consumed is rebuilt only with opts.Rebuild.
func (ar *activeRun) publishAll(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	for round := 0; ; round++ {
		failed := settler.Finish(ctx)
		u, ok := errors.AsType[*publish.Unfinished](failed)
		if !ok || opts.CommitOnly || !ar.plan.Source.Traits().Rereadable || round == maxRounds {
			return failed
		}
		lost := map[runstate.HandleID]runstate.Handle{}
		for _, p := range u.Problems {
			// After the first round, an absent file may be the one that was just rebuilt.
			if p.NeverPublished() || p.Fate == publish.Lost && opts.Rebuild && round == 0 {
				lost[p.Handle.ID()] = p.Handle
			}
		}
		if len(lost) == 0 {
			return failed
		}
		err := ar.rebuild(ctx, settler, lost)
		if _, data := errors.AsType[*format.DataError](err); data || errors.Is(err, source.ErrChanged) || errors.Is(err, stage.ErrNotReproduced) ||
			errors.Is(err, stage.ErrRejected) || errors.Is(err, stage.ErrUnpublishable) {
			return failf(NeedsIntervention, ar.engine.command("resolve %s --all --as lost --reason '...'", ar.export()),
				"%w\ncannot rebuild from the source: %v. Restore the source or fix the destination, and run `%s`, or accept the loss",
				failed, err, ar.engine.command("resume %s --rebuild", ar.export()))
		}
		if err != nil {
			return fmt.Errorf("rebuild lost files: %w", err)
		}
	}
}

// rebuild restages the lost artifacts and removes each from lost.
func (ar *activeRun) rebuild(ctx context.Context, settler *publish.Settler, lost map[runstate.HandleID]runstate.Handle) error {
	if ar.engine.stopped() {
		return publish.ErrStopped
	}
	ar.engine.Log.Warn("staged files were lost after the commit decision; rebuilding them from the source", "run", ar.run(), "files", len(lost))
	b := ar.state().Begun
	ar.plan.Vars = ar.plan.RunVars(b.Key, b.Export())
	// No ranges are compared here: the digest of the output is the stronger check.
	src, _, err := ar.engine.Catalog.Sources().Reopen(ctx, ar.plan, b.Source, b.Splits, nil)
	if err != nil {
		return err
	}
	if err := ar.replayUnits(ctx, settler, src, lost); err != nil || len(lost) == 0 {
		return err
	}
	return stage.ErrNotReproduced
}

// replayUnits stages every unit that has a lost artifact again, and keeps the copies that match.
func (ar *activeRun) replayUnits(ctx context.Context, settler *publish.Settler, src source.Source, lost map[runstate.HandleID]runstate.Handle) error {
	// Attempt numbers keep staged names apart, and an adopted copy can have a higher one than ours.
	s := ar.state()
	last := len(s.Attempts)
	for _, h := range lost {
		last = max(last, h.Attempt)
	}
	for len(s.Attempts) <= last {
		if err := ar.newAttempt(1); err != nil {
			return err
		}
	}
	if err := ar.register(ctx); err != nil {
		return err
	}
	var sinks []*features.Sink
	for _, sink := range ar.sinks {
		sinks = append(sinks, lostOnly(sink, lost))
	}
	cfg, err := ar.taskConfig(ctx, src, sinks)
	if err != nil {
		return err
	}
	cfg.Rejected, cfg.Progress = 0, func(int, int64, int64) {}
	cfg.Emit = func(u runstate.Unit) error {
		for _, h := range u.Handles {
			if old, ok := lost[h.ID()]; ok && old.SameContent(h) {
				if err := settler.Restage(ctx, old, h); err != nil {
					return err
				}
				delete(lost, h.ID())
			}
		}
		return nil
	}
	for _, u := range s.Units {
		if slices.ContainsFunc(u.Handles, func(h runstate.Handle) bool { _, ok := lost[h.ID()]; return ok }) {
			if err := task.Replay(ctx, cfg, u, s.Attempts[u.Attempt-1].Subtasks); err != nil {
				return err
			}
		}
	}
	return nil
}
