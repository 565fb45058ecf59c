package capture

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/capacity"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
)

// reportCopies is called once a window is read, also in a dry run, and before any row of its copies is.
// It passes the copies to the progress display, and warns if they may not fit.
func (c *Tracker) reportCopies(ctx context.Context, j *position.Job) {
	if c.request.DryRun {
		for _, risk := range c.copyRisks(ctx, j) {
			c.window.Diagnosis.Report(risk.Check, risk.Warning())
		}
		return
	}

	hasNewCopy := outcome.FollowCopies(j.Progress, c.window.Copies)
	if hasNewCopy {
		for _, risk := range c.copyRisks(ctx, j) {
			risk.Warning().Log(j.Log, "run", j.Run)
		}
	}
}

// copyRisks compares the window's copies with the limits of the disk and the servers. It skips a server
// that does not answer: whatever needs that server next reports why.
func (c *Tracker) copyRisks(ctx context.Context, j *position.Job) []capacity.Risk {
	demand := capacity.OfCopies(j.Plan, c.window.Copies)
	if demand.Bytes < capacity.Negligible {
		return nil
	}

	risks := demand.Spools(j.Plan, j.Ledger.Sinks.LocalSpool())
	if log, ok := c.log.(limitedLog); ok {
		if name, limit, err := log.LogLimit(ctx); err == nil {
			risks = append(risks, demand.Log(name, limit)...)
		}
	}

	tableSinks := outline.TableSinks(j.Plan)
	for i, s := range j.Plan.Of(j.Run).RowSinks() {
		backend, _ := j.Catalog.Backend(s.To) // the job has been validated
		limiter, ok := backend.Tables.(features.TxLimiter)
		if !ok || !tableSinks[i].Mirrors() {
			continue
		}
		if name, limit, err := limiter.TxLimit(ctx, j.Ledger.Sinks.Localize(s.Place())); err == nil {
			risks = append(risks, demand.Transaction(s.Written(), name, limit)...)
		}
	}

	if len(risks) > 0 { // they name the option already
		return risks
	}
	return demand.Undivided()
}

// limitedLog is a changes.Log whose server may limit the size of the log that it keeps for a job.
type limitedLog interface {
	// LogLimit returns the setting's name and its value in bytes, which is 0 without a limit.
	LogLimit(ctx context.Context) (name string, bytes int64, err error)
}
