package repair

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/runstate"
)

// Resolve records an operator's verdict on an artifact of a committed run and resumes the run. sink
// is needed only if several sinks have a pending artifact of that name.
func (operator *Operator) Resolve(ctx context.Context, runID runstate.Token, artifact, sink string, as runstate.Verdict, why string) outcome.Result {
	if artifact == "" {
		return outcome.FailedResult(outcome.Failf(outcome.Usage, nil, "the file name is empty: name a file, or use --all").
			Because(cause.Arguments))
	}
	return operator.resolve(ctx, runID, run.Verdict{Artifact: artifact, Sink: sink, As: as, Reason: why})
}

// ResolveAll publishes every file that it can and applies the verdict to the missing ones, at one
// sink or, if sink is empty, at all.
func (operator *Operator) ResolveAll(ctx context.Context, runID runstate.Token, sink string, as runstate.Verdict, why string) outcome.Result {
	return operator.resolve(ctx, runID, run.Verdict{Sink: sink, As: as, Reason: why})
}

func (operator *Operator) resolve(ctx context.Context, runID runstate.Token, v run.Verdict) outcome.Result {
	r, err := operator.Store.Find(runID)
	if err != nil {
		return outcome.FailedResult(err)
	}
	if r.Err != nil {
		return outcome.FailedResult(operator.Store.Unreadable(r))
	}
	if err := v.Check(r.View.State); err != nil {
		return outcome.FailedResult(outcome.Fail(outcome.Usage, operator.Command("status"), err).Because(cause.WrongRunState))
	}
	if v.Reason == "" {
		return outcome.FailedResult(outcome.Failf(outcome.Usage, nil, "--reason is required").Because(cause.Arguments))
	}
	out := operator.Runner.Resume(ctx, r, run.ResumeOptions{Resolve: &v})
	if out.Outcome == runstate.Partial { // the command succeeded; later runs of the key exit 4
		out.Code = outcome.Done
		out.Error = ""
		out.Reason = ""
	}
	return out
}
