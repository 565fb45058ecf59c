package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// keyless is the mode of an export without a key. Its plan and the source's fingerprint identify
// it, and only the state remembers it.
type keyless struct{ *request.Request }

func (req keyless) commits() commits {
	c := commits{once: true}
	if req.Found != nil {
		c.indexed = []string{runstore.ExportName("", req.Found.Digest)}
	}
	return c
}

func (req keyless) is(b *runstate.Begun) bool {
	if b.Key != "" || b.Again != req.Again || req.Found == nil || b.Fingerprint != req.Found.Digest || !req.SamePlan(b) {
		return false
	}
	return req.Run == "" || req.Plan.SameDay(req.Run, b.Export())
}

// resumes accepts a run of the same plan that shares a source file, since a new run would export
// that file twice. Modification times are ignored, because resuming compares the content.
func (req keyless) resumes(b *runstate.Begun) bool {
	if b.Key != "" || b.Again != req.Again || req.Found == nil || !req.SamePlan(b) {
		return false
	}
	id := request.ByContent
	if b.Continues() { // the source may have been corrected
		id = request.ByPath
	}
	shared, _ := req.CompareFiles(b, id)
	return b.Content == req.Found.Content || len(shared) > 0
}

func (req keyless) takeOver(s *runstate.State) (run.ResumeOptions, error) {
	return takeOverSamePlan(req.Request, s)
}

func (keyless) satisfiedBy(*runstate.State) bool                       { return true }
func (keyless) plan(context.Context, *draft) (*publish.Mark, error)    { return nil, nil }
func (keyless) reserve(context.Context, *draft) (*publish.Mark, error) { return nil, nil }

// confirm counts a run only while some destination, or its receiver, may still have its output.
func (req keyless) confirm(ctx context.Context, c *command, r *outcome.Result) (bool, error) {
	b := r.State().Begun
	published, missing, err := c.StillPublished(ctx, b, !c.readOnly)
	reloads := c.Unrecorded(req.Plan).Action(history.Keyless) == history.Reload
	switch replaced := errors.Is(err, stage.ErrElsewhere); {
	case replaced && !reloads:
	case replaced && !c.readOnly:
		return false, outcome.Failf(outcome.Unavailable, "", "cannot determine whether the output of run %s still exists: %w; if the destination was replaced on purpose, use --again %d", b.Run, err, req.Again+1)
	case err != nil:
		return false, outcome.Fail(outcome.Unavailable, "", err)
	}
	switch {
	case !published && reloads:
		return false, nil
	case !published:
		r.Warnings = append(r.Warnings, fmt.Sprintf("the manifest of this export is gone, but the receiver may have its files, so it was not repeated; --again %d delivers it again", req.Again+1))
	case len(missing) > 0:
		r.Warnings = append(r.Warnings, fmt.Sprintf("this export is no longer in %s but is still in the other destinations, so it was not repeated; --again %d exports it to all of them again",
			outcome.Abbreviate(missing), req.Again+1))
	}
	if r.Outcome == runstate.Partial {
		r.Failed(outcome.Partial(r.State()))
	}
	return true, nil
}

func (req keyless) compare(_ context.Context, _ *Exporter, r *outcome.Result) {
	switch src := req.Plan.Source; {
	case src.Connector == plan.ConnectorPipe:
		r.Failed(outcome.Failf(outcome.NeedsIntervention, "", "finished the interrupted run %s and did not read the piped input; if that is new data, run the command again. Use --key to make retries unambiguous", r.Run))
	case !src.Traits().Fingerprinted:
		r.Warnings = append(r.Warnings, "finished the interrupted run only; run the command again to export the current data")
	default:
		if _, others := req.CompareFiles(r.State().Begun, request.ByContent); len(others) > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf("finished the interrupted run only; these files were added or changed after it started, and their new rows were not exported: %s. "+
				"Another run exports every matching file, so add --incremental files to export only the new ones", outcome.Abbreviate(others)))
		}
	}
}
