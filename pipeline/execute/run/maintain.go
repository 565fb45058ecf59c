package run

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// maintain runs the maintenance of the tables of a run that this process has just completed. It
// returns warnings instead of errors, because the export is complete whatever happens here.
func (ar *Active) maintain(ctx context.Context) []message.Message {
	var tables []MaintainedTable
	for i, sink := range ar.Sinks {
		if sink.Maintainer != nil {
			tables = append(tables, MaintainedTable{To: ar.Plan.Sinks[i].To, Maintainer: sink.Maintainer})
		}
	}
	return ar.runner.Maintain(ctx, ar.Plan, tables)
}

// MaintainedTable is a table that may need maintenance.
type MaintainedTable struct {
	features.Maintainer
	To string // names the table in messages
}

// Maintain does the maintenance that is due after a run of the plan p, a few tables at a time. It
// returns a warning for each table whose maintenance is incomplete.
func (runner *Runner) Maintain(ctx context.Context, p plan.Plan, tables []MaintainedTable) []message.Message {
	random := stage.Locked(runner.Random)
	warnings := make([][]message.Message, len(tables))
	batch.Each(ctx, len(tables), batch.Width, func(ctx context.Context, i int) {
		// A table that waited for a batch would keep its memory while further tables start.
		if ctx.Err() == nil {
			warnings[i] = runner.maintainTable(batch.Alone(ctx), p, tables[i], random)
		}
	})
	return slices.Concat(warnings...)
}

func (runner *Runner) maintainTable(ctx context.Context, p plan.Plan, table MaintainedTable, random io.Reader) []message.Message {
	defer stall.Wait(ctx, "maintain the table at destination", table.To)()

	var steps []features.MaintenanceStep
	request, err := sinks.NewMaintenance(p, runner.Retry.Now(), random)
	if err == nil {
		request.AfterRun = true
		steps, err = table.Maintain(ctx, request)
	}

	// Skipped is the reason why a step was left out, and Warn says whether to report that reason.
	for _, step := range steps {
		if step.Warn {
			err = errors.Join(err, errors.New(step.Skipped))
		} else if step.Skipped == "" {
			runner.Log.Info("maintained the table", "destination", table.To, step.Kind, step.Name, "files", step.Files, "bytes", step.Bytes)
		}
	}

	if err != nil {
		return []message.Message{message.Warnf("incomplete_maintenance", "the maintenance of %s is incomplete, and the next run tries again: %v", table.To, err)}
	}
	return nil
}
