package export

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/savedrequest"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/runstate"
)

// mayNeedNewRun reports whether a run of a plan can be resumed, and yet fail for a reason that a new
// run removes. Such a run saves its request.
func mayNeedNewRun(p plan.Plan) bool {
	return p.Resolved.Sampled || p.Resolved.Provisional || p.Checks.Sampled || p.Source.ByRanges || len(p.Resolved.Limits) > 0
}

// Continue takes the result of a run that an earlier command began, and does what that command would
// have done next. If the run was aborted because of sampled types or a changed table, it enters the
// loop of Run with the saved request. Otherwise it returns r alone. The last result is the export's.
func (exporter *Exporter) Continue(ctx context.Context, r outcome.Result) []outcome.Result {
	spec, ok := exporter.requestToRepeat(ctx, r)
	if !ok {
		return []outcome.Result{r}
	}

	b := r.State().Begun
	c := exporter.newCommand(spec)
	c.ownRunOnly = true
	return c.run(ctx, b.Key, b.Again, func(context.Context) ending { return c.endingOf(&r, nil) })
}

// requestToRepeat returns the saved request of an aborted run, if a new run can replace that run.
func (exporter *Exporter) requestToRepeat(ctx context.Context, r outcome.Result) (_ plan.Plan, ok bool) {
	// A cluster's coordinator can begin runs only for its own submission.
	if r.Outcome != runstate.Aborted || r.State() == nil || exporter.Runner.OnBind != nil {
		return plan.Plan{}, false
	}

	b := r.State().Begun
	journaled, _ := plan.Decode(b.Plan) // an unreadable plan has no request
	spec, isSaved := savedrequest.Decode(journaled)
	bad, isBadRow := errors.AsType[*format.DataError](r.Err())
	sampleFailed := isBadRow && schema.MayFitOtherTypes(journaled, bad)
	_, exceedsLimit := errors.AsType[*plan.LimitError](r.Err())
	needsNewRun := sampleFailed || exceedsLimit || errors.Is(r.Err(), keyranges.ErrRedefined)
	if !isSaved || !needsNewRun {
		return plan.Plan{}, false
	}

	// A new run would read the files of another {date}, or lack those that have been removed.
	if spec.Source.Traits().Files {
		next, err := runstate.NewToken(exporter.Retry.Now(), exporter.Random)
		if err != nil || !exporter.Runner.FilesExist(ctx, spec.Of(next), b) {
			return plan.Plan{}, false
		}
	}

	spec, err := exporter.WithEnv(savedrequest.WithURL(exporter.Sinks, spec))
	return spec, err == nil
}
