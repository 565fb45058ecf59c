package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// keyless is the mode of an export without a key. Its plan and the source's fingerprint identify
// it, and only the state remembers it.
type keyless struct{}

func (keyless) sequence(req Request) sequence {
	s := sequence{once: true}
	if req.Found != nil {
		s.indexed = []string{runstore.ExportName("", req.Found.Digest)}
	}
	return s
}

func (keyless) is(req Request, b *runstate.Begun) bool {
	return b.Key == "" && b.Again == req.Again && req.Found != nil && b.Fingerprint == req.Found.Digest && req.samePlan(b) &&
		(req.Run == "" || req.Plan.SameDay(req.Run, b.Export()))
}

// resumes accepts a run of the same plan that shares a source file, since a new run would export
// that file twice. Modification times are ignored, because resuming compares the content.
func (keyless) resumes(req Request, b *runstate.Begun) bool {
	if b.Key != "" || b.Again != req.Again || req.Found == nil || !req.samePlan(b) {
		return false
	}
	shared, _ := req.compareFiles(b, byContent)
	if b.Continues() { // the source may have been corrected
		shared, _ = req.compareFiles(b, byPath)
	}
	return b.Content == req.Found.Content || len(shared) > 0
}

func (keyless) takeOver(req Request, s *runstate.State) (run.ResumeOptions, error) {
	return takeOverSamePlan(req, s)
}

func (keyless) satisfiedBy(Request, *runstate.State) bool { return true }

func (keyless) plan(context.Context, *newRun) (*publish.Mark, error) { return nil, nil }

func (keyless) reserve(context.Context, *newRun) (*publish.Mark, error) { return nil, nil }

// confirm counts a run only while some destination, or its receiver, may still have its output.
func (keyless) confirm(ctx context.Context, exporter *Exporter, req Request, r *outcome.Result, readOnly bool) (bool, error) {
	b := r.State().Begun
	published, missing, err := exporter.Sinks.StillPublished(ctx, b, !readOnly)
	delivers := exporter.receiver(req.Plan) >= 0
	if errors.Is(err, stage.ErrElsewhere) && delivers {
		err = nil
	} else if errors.Is(err, stage.ErrElsewhere) && !readOnly {
		return false, outcome.Failf(outcome.Unavailable, "", "cannot determine whether the output of run %s still exists: %w; if the destination was replaced on purpose, use --again %d", b.Run, err, req.Again+1)
	}
	if err != nil {
		return false, outcome.Fail(outcome.Unavailable, "", err)
	}
	if !published && delivers {
		published = true
		r.Warnings = append(r.Warnings, fmt.Sprintf("the manifest of this export is gone, but the receiver may have its files, so it was not repeated; --again %d delivers it again", req.Again+1))
	} else if published && len(missing) > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("this export is no longer in %s but is still in the other destinations, so it was not repeated; --again %d exports it to all of them again",
			outcome.Abbreviate(missing), req.Again+1))
	}
	if published && r.Outcome == runstate.Partial {
		r.Failed(outcome.Partial(r.State()))
	}
	return published, nil
}

func (keyless) compare(_ context.Context, _ *Exporter, req Request, r *outcome.Result) {
	switch src := req.Plan.Source; {
	case src.Connector == plan.ConnectorPipe:
		r.Failed(outcome.Failf(outcome.NeedsIntervention, "", "finished the interrupted run %s and did not read the piped input; if that is new data, run the command again. Use --key to make retries unambiguous", r.Run))
	case !src.Traits().Fingerprinted:
		r.Warnings = append(r.Warnings, "finished the interrupted run only; run the command again to export the current data")
	default:
		if _, others := req.compareFiles(r.State().Begun, byContent); len(others) > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf("finished the interrupted run only; these files were added or changed after it started, and their new rows were not exported: %s. "+
				"Another run exports every matching file, so add --incremental files to export only the new ones", outcome.Abbreviate(others)))
		}
	}
}

func (keyless) advise(_ *Exporter, _ Request, err error) error { return err }
