package export

import (
	"context"
	"errors"
	"io/fs"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// CheckSets fails if the target of `layout: dir` exists and is not the requested export's own. It
// modifies nothing.
func (exporter *Exporter) CheckSets(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) error {
	req, err := exporter.describedRequest(p, key, again, found)
	if err != nil {
		return err
	}
	return exporter.checkSets(ctx, req)
}

func (exporter *Exporter) checkSets(ctx context.Context, req Request) error {
	for _, s := range req.Plan.Sinks {
		if s.Layout != plan.LayoutDir || !req.sequence().once {
			continue
		}
		err := exporter.withSet(ctx, s.Place(), stage.Set.Free)
		if errors.Is(err, stage.ErrForeign) {
			if exporter.exported(ctx, req) {
				return nil
			}
			return outcome.Failf(outcome.Usage, "", "destination %s already exists, but layout: dir needs a new directory; choose another name or move it away", s.To)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return outcome.DestinationFailure(s.To, err)
		}
	}
	return nil
}

func (exporter *Exporter) withSet(ctx context.Context, at stage.Place, do func(stage.Set, context.Context) error) (err error) {
	sink, err := exporter.Sinks.Open(ctx, at, false)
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
func (exporter *Exporter) exported(ctx context.Context, req Request) bool {
	runs, err := exporter.runsFor(req)
	if err != nil {
		return true
	}
	for _, r := range runs {
		b := r.Begun()
		if b == nil || !req.policy.is(req, b) || r.View.State.Decision == runstate.Abort {
			continue
		}
		if outcome, err := exporter.Sinks.ManifestOutcome(ctx, b); req.sequence().recorded || outcome != "" || err != nil {
			return true
		}
	}
	if !req.sequence().recorded {
		return false
	}
	mark, err := exporter.findMark(ctx, req)
	return mark != nil || err != nil
}
