package export

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// CheckSets fails if the target of `layout: dir` exists and is not the requested export's own. It
// modifies nothing.
func (exporter *Exporter) CheckSets(ctx context.Context, p plan.Plan, key string, again int, found *source.Fingerprint) error {
	req, err := request.Described(exporter.Env, p, key, again, found)
	if err != nil {
		return err
	}
	return exporter.checkSets(ctx, req)
}

// checkSets fails if a destination with `layout: dir` already exists, unless the request has a run
// that explains it. Such a directory (a stage.Set) is published atomically, so it must be new.
// Modes that commit repeatedly, such as --overwrite, are not checked here.
func (exporter *Exporter) checkSets(ctx context.Context, req *request.Request) error {
	for _, s := range req.Plan.Sinks {
		if s.Layout != plan.LayoutDir || !policyOf(req).commitsOnce() {
			continue
		}

		err := exporter.Sinks.Visit(ctx, s.Place(), func(sink *features.Sink) error {
			if sink.Set == nil {
				return nil
			}
			return sink.Set.Free(ctx)
		})
		if errors.Is(err, stage.ErrForeign) {
			runs, unreadable := exporter.runsFor(req)
			own, err := exporter.standing(ctx, req, runs)
			if own != nil || unreadable != nil || err != nil {
				return nil // any error is reported when the request's run is looked up
			}
			return outcome.Failf(outcome.Usage, nil,
				"destination %s already exists, but layout: dir needs a new directory; choose another name or move it away",
				s.To).Because(cause.Occupied)
		}
		if outcome.IgnoreAbsent(err) != nil {
			return outcome.DestinationFailure(s.To, err)
		}
	}
	return nil
}

// checkSwaps fails if a directory with `layout: dir`, which an overwrite replaces as a whole, holds
// anything but the output of the runs that it supersedes.
func (o *opened) checkSwaps(ctx context.Context) error {
	b, open := o.outline(), o.openSinks()
	sinks.PrepareSwaps(b, open)

	for i, sink := range open {
		if sink.Set == nil {
			continue
		}

		to := b.Sinks[i].To
		err := sink.Set.Free(ctx)
		if errors.Is(err, stage.ErrForeign) || errors.Is(err, stage.ErrUnlisted) {
			// The unknown files may be those of a rival, which has replaced the directory meanwhile.
			latest, _ := o.ledgerOf(o.root).Lookup(ctx, o.req.Key, 0)
			if latest != nil && latest.Run != o.Follows {
				return outcome.Fail(outcome.Locked, nil, stage.Overtaken(to, latest.Run)).
					Because(cause.LostRace)
			}
			return outcome.Failf(outcome.Usage, nil, "cannot overwrite %s: %w; move away what this key did not export", to, err).
				Because(cause.Occupied)
		}
		if err != nil {
			return outcome.DestinationFailure(to, err)
		}
	}
	return nil
}
