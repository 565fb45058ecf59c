package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// alreadyEnded returns the result for a request whose run has ended. It returns nil for a keyless
// run whose output has been removed.
func (e *Engine) alreadyEnded(ctx context.Context, ended Entry, req request) (*Result, error) {
	s := ended.View.State
	r := &Result{Already: true}
	r.fill(s)
	if !req.samePlan(s.Begun) {
		return nil, planMismatch(req.plan, s.Begun, committedKey, exportedWays)
	}
	if req.key == "" {
		published, missing, err := e.stillPublished(ctx, s.Begun, true)
		if errors.Is(err, stage.ErrElsewhere) {
			return nil, failf(Unavailable, "", "cannot determine whether the output of run %s still exists: %w; if the destination was replaced on purpose, use --again %d", s.Begun.Run, err, req.again+1)
		}
		if err != nil {
			return nil, fail(Unavailable, "", err)
		}
		if !published {
			return nil, nil
		}
		if len(missing) > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf("this export is no longer in %s but is still in the other destinations, so it was not repeated; --again %d exports it to all of them again",
				abbreviate(missing), req.again+1))
		}
	}
	if s.Ended.Outcome == runstate.Partial {
		r.failed(partial(s))
		return r, nil
	}
	if req.found == nil {
		r.Warnings = append(r.Warnings, "this key was already exported, and the source no longer exists")
	}
	if req.key != "" {
		r.Warnings = append(r.Warnings, e.warnMissing(ctx, s.Begun)...)
	}
	return r, nil
}

// lastOf returns the latest completed export of b's key, including --again copies.
func (e *Engine) lastOf(b *runstate.Begun) *runstate.Begun {
	runs, _ := e.workingSet(b.Job, exportName(b.Key, b.Fingerprint)) // only a hint depends on it
	for _, r := range runs {
		if o := r.begun(); o != nil && o.Key == b.Key && o.Again > b.Again && !r.open() && r.View.State.Ended.Outcome == runstate.Done {
			b = o
		}
	}
	return b
}

// warnMissing warns if a committed key's manifest is gone. An unreachable destination proves nothing.
func (e *Engine) warnMissing(ctx context.Context, b *runstate.Begun) []string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var missing []string
	for _, id := range b.Sinks {
		if id.Rejects {
			continue
		}
		if _, err := e.manifestAt(ctx, b, id, false); errors.Is(err, fs.ErrNotExist) || errors.Is(err, stage.ErrElsewhere) {
			missing = append(missing, id.To)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if e.isGone(ctx, b) {
		return e.warnGone(ctx, b)
	}
	return []string{fmt.Sprintf("this key was already exported, but its manifest is gone from %s, and the data may be too. Check with `%s`; %s",
		abbreviate(missing), e.command("verify %s", b.Job), redoHint(b))}
}

// warnGone warns that forget deleted a key's output, unless it has been exported again.
func (e *Engine) warnGone(ctx context.Context, b *runstate.Begun) []string {
	last := e.lastOf(b)
	if last != b && !e.isGone(ctx, last) {
		return nil
	}
	return []string{"this key was already exported, but clinkctl has since deleted or replaced that output; use --overwrite to export it again"}
}

// isGone reports whether forget has certainly deleted a committed run's output.
func (e *Engine) isGone(ctx context.Context, b *runstate.Begun) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	outcome, err := e.manifestOutcome(ctx, b)
	if err != nil || outcome != "" { // also if a deletion was started and abandoned
		return false
	}
	gone, err := e.forgotten(ctx, b)
	return err == nil && gone
}

// compareWithCommitted reports in r what the request asks for that an earlier run, which satisfied
// it, did not deliver.
func (e *Engine) compareWithCommitted(ctx context.Context, req request, r *Result) {
	b := r.state.Begun
	for _, s := range req.plan.Of(b.Export()).Sinks {
		if then, err := sinkOf(b, runstate.SinkID{To: s.To}); err == nil && s.Marker != "" && s.Marker != then.Marker {
			r.Warnings = append(r.Warnings, fmt.Sprintf("the marker %s was not written, because run %s started without it", s.Marker, b.Run))
		}
	}
	if req.found == nil {
		return
	}
	if !req.plan.Source.Traits().Fingerprinted {
		e.afterEarlierSnapshot(ctx, req, r)
		return
	}
	if req.key == "" {
		if _, others := req.compareFiles(b, byContent); len(others) > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf("finished the interrupted run only; these files were added or changed after it started, and their new rows were not exported: %s. "+
				"Another run exports every matching file, so add --incremental files to export only the new ones", abbreviate(others)))
		}
		return
	}
	last := e.lastOf(b)
	if req.found.Digest == b.Fingerprint || req.found.Digest == last.Fingerprint ||
		req.found.Content == b.Content && !b.Continues() && e.sourceIntact(ctx, r.state) {
		return
	}
	changed := "the source has changed since this key was exported, and the changes were not exported"
	if _, files := req.compareFiles(b, byContent); len(files) > 0 {
		changed += " (" + abbreviate(files) + ")"
	}
	if _, records := req.plan.Records(); !records {
		changed += "; use --overwrite to replace the export"
	}
	if req.plan.FailOnSourceChange {
		r.failed(failf(NeedsIntervention, "", "%s", changed))
		return
	}
	r.Warnings = append(r.Warnings, changed)
}

// wouldRepeat reports whether a keyless request would export rows that the run of o, which was
// just resumed, has committed to one of the same destinations.
func (e *Engine) wouldRepeat(ctx context.Context, req request, o Result) bool {
	if req.key != "" || req.sequel() || o.state == nil || o.state.Decision != runstate.Commit || o.Rows == 0 {
		return false
	}
	b := o.state.Begun
	if b.Key != "" || b.Again != req.again ||
		!slices.ContainsFunc(req.plan.Of(b.Export()).Sinks, func(s plan.Sink) bool { return slices.Contains(o.Sinks, s.To) }) {
		return false
	}
	if !req.plan.Source.Traits().Fingerprinted {
		return req.samePlan(b)
	}
	unchanged, _ := req.compareFiles(b, byContent)
	sameName, _ := req.compareFiles(b, byPath)
	return len(unchanged) > 0 || len(sameName) > 0 && e.sourceIntact(ctx, o.state)
}

// sourceIntact reports whether everything that a run read is still in its source.
func (e *Engine) sourceIntact(ctx context.Context, s *runstate.State) bool {
	p, err := planOf(s)
	if err == nil {
		_, _, err = e.Catalog.Sources().Reopen(ctx, p, s.Begun.Source, s.Begun.Splits, s.Staged())
	}
	return err == nil
}
