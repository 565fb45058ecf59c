package gc

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

func maintainable(s *history.Site) bool { return s.Data != nil && s.Data.Maintainer != nil }

// maintain compacts a table and expires its history.
func (c *collector) maintain(ctx context.Context, s *history.Site) error {
	if !c.Maintain || !maintainable(s) {
		return nil
	}
	request, err := sinks.NewMaintenance(c.latestPlan(), c.Retry.Now(), c.Random)
	if err != nil {
		return err
	}
	request.DryRun = !c.Remove
	for _, r := range c.Journals {
		if r.Open() && r.Run.Began().Before(request.KeepSince) {
			request.KeepSince = r.Run.Began()
		}
	}
	steps, err := s.Data.Maintainer.Maintain(ctx, request)
	for _, step := range steps {
		if step.Warn {
			message.Warnf("incomplete_maintenance", "the table's maintenance is incomplete: %s", step.Skipped).
				Log(c.Log, "destination", s.At.To)
		}
		c.found = append(c.found, Leftover{Kind: step.Kind, In: s.At.To, Name: step.Name, Files: step.Files, Bytes: step.Bytes,
			Since: request.Now.UTC(), Kept: step.Skipped, Removed: c.Remove && step.Skipped == ""})
	}
	return err
}

// latestPlan returns the job file's plan, or else that of the job's last run, or else none.
func (c *collector) latestPlan() plan.Plan {
	if c.Plan != nil {
		return *c.Plan
	}
	for _, r := range slices.Backward(c.Journals) {
		if r.Job == c.Job && r.Begun() != nil {
			p, _ := outcome.PlanOf(r.View.State) // the defaults apply to an unreadable one
			return p
		}
	}
	return plan.Plan{}
}
