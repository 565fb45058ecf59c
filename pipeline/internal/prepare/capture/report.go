package capture

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/position"
)

// reportCopies is called once a window is read, also in a dry run, and before any row of its copies is.
func (c *Tracker) reportCopies(_ context.Context, j *position.Job) error {
	for _, table := range c.window.Copies {
		j.Log.Debug("copy", "table", table.Table, "phase", table.Phase, "percent", table.Percent())
	}
	return nil
}
