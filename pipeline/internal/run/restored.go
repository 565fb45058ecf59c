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
	b, lost := ar.State().Begun, false
	for _, sink := range ar.Sinks {
		loss, err := history.PredecessorLoss(ctx, sink, b)
		if err != nil {
			return err
		}
		lost = lost || loss != ""
	}
	return settler.CheckRestored(ctx, history.Builds(b), lost)
}
