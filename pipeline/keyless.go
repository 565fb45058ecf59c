package pipeline

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// keyless is the mode of an export without a key. Its plan and the source's fingerprint identify
// it, and only the state remembers it.
type keyless struct{}

func (keyless) sequence(req request) sequence {
	s := sequence{once: true}
	if req.found != nil {
		s.indexed = []string{exportName("", req.found.Digest)}
	}
	return s
}

func (keyless) is(req request, b *runstate.Begun) bool {
	return b.Key == "" && b.Again == req.again && req.found != nil && b.Fingerprint == req.found.Digest && req.samePlan(b)
}

// resumes accepts a run of the same plan that shares a source file, since a new run would export
// that file twice. Modification times are ignored, because resuming compares the content.
func (keyless) resumes(req request, b *runstate.Begun) bool {
	if b.Key != "" || b.Again != req.again || req.found == nil || !req.samePlan(b) {
		return false
	}
	shared, _ := req.compareFiles(b, byContent)
	if b.Continues() { // the source may have been corrected
		shared, _ = req.compareFiles(b, byPath)
	}
	return b.Content == req.found.Content || len(shared) > 0
}

func (keyless) takeOver(req request, s *runstate.State) (ResumeOptions, error) {
	return takeOverSamePlan(req, s)
}

func (keyless) satisfiedBy(request, *runstate.State) bool { return true }

func (keyless) plan(context.Context, *newRun) (*publish.Mark, error) { return nil, nil }

func (keyless) reserve(context.Context, *newRun) (*publish.Mark, error) { return nil, nil }

// confirm counts a run only while some destination still has its output.
func (keyless) confirm(ctx context.Context, e *Engine, req request, r *Result, readOnly bool) (bool, error) {
	b := r.state.Begun
	published, missing, err := e.stillPublished(ctx, b, !readOnly)
	if errors.Is(err, stage.ErrElsewhere) && !readOnly {
		return false, failf(Unavailable, "", "cannot determine whether the output of run %s still exists: %w; if the destination was replaced on purpose, use --again %d", b.Run, err, req.again+1)
	}
	if err != nil {
		return false, fail(Unavailable, "", err)
	}
	if published && len(missing) > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("this export is no longer in %s but is still in the other destinations, so it was not repeated; --again %d exports it to all of them again",
			abbreviate(missing), req.again+1))
	}
	return published, nil
}

func (keyless) compare(_ context.Context, _ *Engine, req request, r *Result) {
	switch src := req.plan.Source; {
	case src.Connector == plan.ConnectorPipe:
		r.failed(failf(NeedsIntervention, "", "finished the interrupted run %s and did not read the piped input; if that is new data, run the command again. Use --key to make retries unambiguous", r.Run))
	case !src.Traits().Fingerprinted:
		r.Warnings = append(r.Warnings, "finished the interrupted run only; run the command again to export the current data")
	default:
		if _, others := req.compareFiles(r.state.Begun, byContent); len(others) > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf("finished the interrupted run only; these files were added or changed after it started, and their new rows were not exported: %s. "+
				"Another run exports every matching file, so add --incremental files to export only the new ones", abbreviate(others)))
		}
	}
}
