package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// keyed is the mode of an export with an idempotency key, which commits once at its destinations.
type keyed struct{}

func (keyed) sequence(req request) sequence {
	return sequence{recorded: true, once: true, indexed: []string{exportName(req.key, "")}}
}

func (keyed) is(req request, b *runstate.Begun) bool { return b.Key == req.key && b.Again == req.again }

func (k keyed) resumes(req request, b *runstate.Begun) bool { return k.is(req, b) }

func (keyed) takeOver(req request, s *runstate.State) (ResumeOptions, error) {
	return takeOverSamePlan(req, s)
}

func (keyed) satisfiedBy(request, *runstate.State) bool { return true }

// plan checks the key early if inference would run a query or command. Errors recur in reserve.
func (keyed) plan(ctx context.Context, n *newRun) (mark *publish.Mark, _ error) {
	if !n.request.plan.Source.Traits().Rereadable {
		mark = n.committedMark(ctx)
	}
	return mark, nil
}

func (keyed) reserve(ctx context.Context, n *newRun) (*publish.Mark, error) {
	key := publish.Key{Name: n.request.key, Again: n.request.again, Sinks: publish.RowSinks(features.Sinks(n.sinks), n.begun.Sinks)}
	tail, err := key.Begin(ctx)
	if err != nil || tail.Mark != nil {
		return tail.Mark, cmp.Or(keyFailure(err), err)
	}
	n.aimAt(tail)
	return nil, nil
}

// confirm only warns, because a key stays committed whatever becomes of its output.
func (keyed) confirm(ctx context.Context, e *Engine, req request, r *Result, readOnly bool) (bool, error) {
	if readOnly || r.Outcome == runstate.Partial {
		return true, nil
	}
	if req.found == nil {
		r.Warnings = append(r.Warnings, "this key was already exported, and the source no longer exists")
	}
	r.Warnings = append(r.Warnings, e.warnMissing(ctx, r.state.Begun)...)
	return true, nil
}

func (keyed) compare(ctx context.Context, e *Engine, req request, r *Result) {
	if !req.plan.Source.Traits().Fingerprinted {
		if drainer, piped := req.source.(source.Drainer); piped {
			if err := drainer.Drain(ctx); err != nil {
				r.Warnings = append(r.Warnings, fmt.Sprintf("the key was already committed, and discarding the input failed: %v", err))
			}
		}
		return
	}
	b := r.state.Begun
	if req.found.Digest == b.Fingerprint || req.found.Digest == e.lastOf(b).Fingerprint ||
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
