package run

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/publish"
)

// checkRestored ends an interrupted run if a destination has lost the output that it adds to.
func (ar *Active) checkRestored(ctx context.Context, settler *publish.Settler) error {
	if ar.Fresh || ar.Plan.History == nil {
		return nil
	}
	b := ar.State().Begun
	lost, err := history.LostPredecessor(ctx, ar.Sinks, b)
	if err != nil {
		return err
	}
	return settler.CheckRestored(ctx, history.Builds(b), lost)
}
