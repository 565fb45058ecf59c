package sinks

import (
	"cmp"
	"io"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// NewMaintenance returns a request that keeps what a run of p may need to resume.
func NewMaintenance(p plan.Plan, now time.Time, random io.Reader) (features.Maintenance, error) {
	keep := cmp.Or(time.Duration(p.MaxRun+p.MaxDowntime), plan.DefaultMaxRun+plan.DefaultMaxDowntime)
	id, err := runstate.NewToken(now, random)
	return features.Maintenance{ID: id, Now: now, KeepSince: now.Add(-keep)}, err
}
