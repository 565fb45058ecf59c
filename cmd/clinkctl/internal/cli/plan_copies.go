package cli

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// plannedCopy is the copy of a table that exceeds a step, in a job that copies in steps.
type plannedCopy struct {
	Table string `json:"table"`
	Bytes int64  `json:"bytes"`           // an estimate of what remains to be copied
	Steps int64  `json:"steps"`           // an estimate of the remaining steps
	Whole string `json:"whole,omitempty"` // why it cannot be divided
}

// planCopies returns the large copies that a job's next run would make or continue.
func planCopies(ctx context.Context, e *pipeline.Engine, p plan.Plan, again int) (large []plannedCopy, _ error) {
	if !p.CapturesChanges() || !p.Incremental.Changes.CopyInSteps {
		return nil, nil
	}

	step := p.Incremental.Changes.StepBytes
	copies, err := e.Copies(ctx, p, again)
	for _, c := range copies {
		switch {
		case c.Whole != "":
			large = append(large, plannedCopy{Table: c.Table, Bytes: c.Bytes, Steps: 1, Whole: c.Whole})
		case c.Bytes > step:
			left := c.Bytes - c.Done
			large = append(large, plannedCopy{Table: c.Table, Bytes: left, Steps: left/step + 1})
		}
	}
	return large, err
}

func (c plannedCopy) String() string {
	subject := fmt.Sprintf("%s (%sB)", c.Table, ui.FormatSI(c.Bytes))
	if c.Whole != "" {
		return subject + " in one step, because " + c.Whole
	}
	return subject + " in about " + ui.Plural(c.Steps, "step", "steps")
}
