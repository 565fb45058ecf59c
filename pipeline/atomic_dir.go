package pipeline

import (
	"context"
	"errors"
	"io/fs"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// CheckSets fails if the target of `layout: dir` exists and is not the requested export's own. It
// modifies nothing.
func (e *Engine) CheckSets(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) error {
	req, err := e.describedRequest(p, key, again, found)
	if err != nil {
		return err
	}
	return e.checkSets(ctx, req)
}

func (e *Engine) checkSets(ctx context.Context, req request) error {
	for _, s := range req.plan.Sinks {
		if s.Layout != plan.LayoutDir || !req.sequence().once {
			continue
		}
		err := e.withSet(ctx, s.Place(), stage.Set.Free)
		if errors.Is(err, stage.ErrForeign) {
			if e.exported(ctx, req) {
				return nil
			}
			return failf(Usage, "", "destination %s already exists, but layout: dir needs a new directory; choose another name or move it away", s.To)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return destinationFailure(s.To, err)
		}
	}
	return nil
}

func (e *Engine) withSet(ctx context.Context, at stage.Place, do func(stage.Set, context.Context) error) (err error) {
	sink, err := e.openPlace(ctx, at, false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sink.Close()) }()
	if set := sink.Set; set != nil {
		return do(set, ctx)
	}
	return nil
}

// exported reports whether the request already has a run. After an error it returns true, and the
// later lookup reports the error.
func (e *Engine) exported(ctx context.Context, req request) bool {
	runs, err := e.runsFor(req)
	if err != nil {
		return true
	}
	for _, r := range runs {
		b := r.begun()
		if b == nil || !req.policy.is(req, b) || r.View.State.Decision == runstate.Abort {
			continue
		}
		if outcome, err := e.manifestOutcome(ctx, b); req.sequence().recorded || outcome != "" || err != nil {
			return true
		}
	}
	if !req.sequence().recorded {
		return false
	}
	mark, err := e.findMark(ctx, req)
	return mark != nil || err != nil
}
