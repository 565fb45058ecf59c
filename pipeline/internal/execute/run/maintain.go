package run

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// maintain runs the maintenance of the tables of a run that this process has just completed, one
// table at a time. It returns warnings instead of errors, because the export is complete whatever
// happens here.
func (ar *Active) maintain(ctx context.Context) (warnings []string) {
	for i, sink := range ar.Sinks {
		if sink.Maintainer == nil || ctx.Err() != nil {
			continue
		}
		warnings = append(warnings, ar.runner.Maintain(ctx, ar.Plan, ar.Plan.Sinks[i].To, sink.Maintainer)...)
	}
	return warnings
}

// Maintain does the maintenance that is due at a table after a run of the plan p, and returns a
// warning if it is incomplete. to names the table in messages.
func (runner *Runner) Maintain(ctx context.Context, p plan.Plan, to string, table features.Maintainer) []string {
	defer process.WaitOnSinks(ctx, "maintain the table at", p)()

	var steps []features.MaintenanceStep
	request, err := sinks.NewMaintenance(p, runner.Retry.Now(), runner.Random)
	if err == nil {
		request.AfterRun = true
		steps, err = table.Maintain(ctx, request)
	}

	// Skipped is the reason why a step was left out, and Warn says whether to report that reason.
	for _, step := range steps {
		if step.Warn {
			err = errors.Join(err, errors.New(step.Skipped))
		} else if step.Skipped == "" {
			runner.Log.Info("maintained the table", "destination", to, step.Kind, step.Name, "files", step.Files, "bytes", step.Bytes)
		}
	}

	if err != nil {
		return []string{fmt.Sprintf("the maintenance of %s is incomplete, and the next run tries again: %v", to, err)}
	}
	return nil
}
