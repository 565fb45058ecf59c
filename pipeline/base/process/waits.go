package process

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// WaitOnSinks names a step that involves each of a plan's destinations; see stall.Wait.
func WaitOnSinks(ctx context.Context, action string, p plan.Plan) (done func()) {
	var names []string
	for _, s := range p.Sinks {
		if s.Under == "" {
			names = append(names, s.To)
		}
	}
	return stall.Wait(ctx, action, "destination "+strings.Join(names, " or "))
}

// TrackExport applies a plan's max_run to the work that follows.
func TrackExport(ctx context.Context, p plan.Plan, export string) {
	stall.Track(ctx, p.Name, export, cmp.Or(time.Duration(p.MaxRun), plan.DefaultMaxRun))
}
