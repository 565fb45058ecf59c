package pipeline

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// alreadyEnded returns the result for a request whose run has ended, or nil if that run no longer
// counts. With readOnly it creates nothing at the destinations.
func (e *Engine) alreadyEnded(ctx context.Context, ended Entry, req request, readOnly bool) (*Result, error) {
	s := ended.View.State
	if !req.samePlan(s.Begun) {
		return nil, planMismatch(req.plan, s.Begun, committedKey, exportedWays)
	}
	r := &Result{Already: true}
	r.fill(s)
	if counts, err := req.policy.confirm(ctx, e, req, r, readOnly); !counts {
		return nil, err
	}
	if r.Outcome == runstate.Partial {
		r.failed(partial(s))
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
	_, gone, err := e.outputOf(ctx, b)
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
	if req.found != nil {
		req.policy.compare(ctx, e, req, r)
	}
}

// wouldRepeat reports whether a keyless request would export rows that the run of o, which was
// just resumed, has committed to one of the same destinations.
func (e *Engine) wouldRepeat(ctx context.Context, req request, o Result) bool {
	if req.sequence().recorded || o.state == nil || o.state.Decision != runstate.Commit || o.Rows == 0 {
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
