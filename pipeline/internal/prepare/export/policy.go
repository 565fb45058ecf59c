package export

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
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
	commits() commits
	// is reports whether a run is the requested export.
	is(b *runstate.Begun) bool
	// resumes reports whether the request takes over an incomplete run instead of starting beside it.
	resumes(b *runstate.Begun) bool
	// takeOver says how to finish such a run.
	takeOver(s *runstate.State) (run.ResumeOptions, error)
	// satisfiedBy reports whether no further run is needed once that one, or a rival, has committed.
	satisfiedBy(s *runstate.State) bool
}

// planner prepares a new run. Either step can return the mark of a run to finish instead.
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
	recorded bool     // the destinations record them; otherwise only the state does
	once     bool     // an existing one satisfies the request; otherwise each request adds one
	indexed  []string // names in the run index of the ended runs that may satisfy it
}

// policyOf selects a request's export mode. plan.CheckModes has rejected the other combinations.
func policyOf(req *request.Request) policy {
	switch {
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

// takeOverSamePlan is takeOver for the modes in which a retry must have the run's plan.
func takeOverSamePlan(req *request.Request, s *runstate.State) (run.ResumeOptions, error) {
	if !req.SamePlan(s.Begun) {
		return run.ResumeOptions{}, run.PlanMismatch(req.Plan, req.Located(s.Begun), run.OpenKey, run.OpenWays)
	}
	return resumeOrAbort(req, s), nil
}

// resumeOrAbort applies whyAbort to the request's own run.
func resumeOrAbort(req *request.Request, s *runstate.State) run.ResumeOptions {
	why := whyAbort(req, s)
	abortsStarted := why != "" && len(s.Attempts) > 0
	if why == whyOtherKeys || abortsStarted {
		return run.ResumeOptions{Abandon: true, Why: why}
	}
	return run.OptionsFor(req.Plan)
}
