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

	// compare reports in r what the source has that an earlier run, which satisfies the request, did not export.
	compare(ctx context.Context, exporter *Exporter, r *outcome.Result)
}

// matcher compares the request with existing runs. It does no I/O.
type matcher interface {
	// commitsOnce reports whether an existing commit can satisfy the request. Otherwise each request adds one.
	commitsOnce() bool

	// resumes reports whether an incomplete run has the request's place, so that none can start beside it.
	resumes(b *runstate.Begun) bool

	// takeOver says whether to finish or abandon such a run.
	takeOver(s *runstate.State) run.ResumeOptions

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

// policyOf selects a request's export mode. plan.CheckModes has rejected the other combinations.
func policyOf(req *request.Request) policy {
	base := common{req}
	switch {
	case req.Plan.OverwritesPosition():
		return incrementalOverwrite{incremental{base}}
	case req.Plan.Amendment != nil:
		return amendment{incremental{base}}
	case req.Plan.Incremental != nil:
		return incremental{base}
	case req.Key == "":
		return plain{base}
	case req.Plan.Overwrite:
		return overwrite{keyed{base}}
	}
	return keyed{base}
}

// common has the methods that most policies share.
type common struct{ *request.Request }

// takeOver finishes the request's own run, or abandons it if whyAbort has a reason. on_pending: abort
// spares a run that has made no attempt yet, such as the one that this command has just begun.
func (req common) takeOver(s *runstate.State) run.ResumeOptions {
	why := whyAbort(req.Request, s)
	abortsStarted := why != "" && len(s.Attempts) > 0
	if why == whyOtherKeys || why == whySnapshot || abortsStarted {
		return run.ResumeOptions{Abandon: true, Why: why}
	}
	return run.OptionsFor(req.Plan)
}

// wantsKeyOnce reports whether a commit of the request's key satisfies it.
func wantsKeyOnce(req *request.Request) bool { return req.Key != "" && !req.Plan.Overwrite }

// isRequested reports whether a run has the request's key or, without one, its files.
func isRequested(req *request.Request, b *runstate.Begun) bool {
	sameFiles := req.Found != nil && b.Fingerprint == req.Found.Digest
	return b.Key == req.Key && b.Again == req.Again && (b.Key != "" || sameFiles)
}
