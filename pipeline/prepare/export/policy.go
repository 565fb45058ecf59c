package export

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// policy is the export mode of one request: which runs count as the requested export, and how a new
// one relates to the earlier commits.
type policy interface {
	matcher
	planner
	reviewer
}

// matcher compares the request with existing runs. It does no I/O.
type matcher interface {
	// commits describes how the mode's commits are recorded and counted.
	commits() commits

	// is reports whether a run is the requested export.
	is(b *runstate.Begun) bool

	// resumes reports whether the request takes over an incomplete run instead of starting beside it.
	resumes(b *runstate.Begun) bool

	// takeOver says whether to finish or abandon a run that resumes has accepted. It fails if the
	// request conflicts with that run.
	takeOver(s *runstate.State) (run.ResumeOptions, error)

	// satisfiedBy reports whether the request needs no further run once the run s has committed. s
	// is the request's own run, or a rival that has come first.
	satisfiedBy(s *runstate.State) bool
}

// planner prepares a new run. Either step can return a mark (the commit record of an existing run),
// in which case that run is finished instead.
type planner interface {
	// place runs before the source's columns are resolved. It fills in the placer's placement, and may
	// restrict the source.
	place(ctx context.Context, pl *placer, tracker position.Tracker) (*publish.Mark, error)

	// reserve runs once the sinks are open, and checks that the run can commit there.
	reserve(ctx context.Context, o *opened, tracker position.Tracker) (*publish.Mark, error)
}

// reviewer examines an earlier run that satisfies the request.
type reviewer interface {
	// confirm checks an ended run from the state against the destinations. It reports whether the
	// run still counts, and adds warnings to r.
	confirm(ctx context.Context, c *command, r *outcome.Result) (bool, error)

	// compare reports in r what the source has that the run did not export.
	compare(ctx context.Context, exporter *Exporter, r *outcome.Result)
}

// commits describes the commits of an export mode.
type commits struct {
	recorded bool     // the destinations have commit records; otherwise only the state knows
	once     bool     // an existing commit satisfies the request; otherwise each request adds one
	indexed  []string // the run index's names for the ended runs that may satisfy the request
}

// policyOf selects a request's export mode. plan.CheckModes has rejected the other combinations.
func policyOf(req *request.Request) policy {
	switch {
	case req.Plan.OverwritesPosition():
		return incrementalOverwrite{incremental{keyless{req}}}
	case req.Plan.Overwrite && req.Key == "":
		return keylessOverwrite{overwrite{keyed{req}}}
	case req.Plan.Overwrite:
		return overwrite{keyed{req}}
	case req.Plan.Amendment != nil:
		return amendment{incremental{keyless{req}}}
	case req.Plan.Incremental != nil:
		return incremental{keyless{req}}
	case req.Key != "":
		return keyed{req}
	}
	return keyless{req}
}

// takeOverSamePlan implements takeOver for the modes in which a retry must have the same plan as
// the interrupted run.
func takeOverSamePlan(req *request.Request, s *runstate.State) (run.ResumeOptions, error) {
	if !req.SamePlan(s.Begun) {
		return run.ResumeOptions{}, run.PlanMismatch(req.Plan, req.Located(s.Begun), run.OpenKey, run.OpenWays)
	}
	return resumeOrAbort(req, s), nil
}

// resumeOrAbort returns the options that finish the request's own run, or that abandon it if
// whyAbort has a reason. on_pending: abort spares a run that has made no attempt yet, such as the
// one that this command has just begun.
func resumeOrAbort(req *request.Request, s *runstate.State) run.ResumeOptions {
	why := whyAbort(req, s)
	abortsStarted := why != "" && len(s.Attempts) > 0
	if why == whyOtherKeys || why == whySnapshot || abortsStarted {
		return run.ResumeOptions{Abandon: true, Why: why}
	}
	return run.OptionsFor(req.Plan)
}
