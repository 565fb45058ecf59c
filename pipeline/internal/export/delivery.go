package export

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// A directory loses its files along with its commit records, but a receiver keeps those that it has
// collected. At such a sink, a commit still counts if only the state knows it.

// receiver returns the index of a row sink whose files a receiver collects, or -1.
func (exporter *Exporter) receiver(p plan.Plan) int {
	return slices.IndexFunc(p.RowSinks(), func(s plan.Sink) bool {
		b, err := exporter.Catalog.Backend(s.To)
		return err == nil && b.Delivers
	})
}

// startOver decides about a job whose commits only the state knows.
func (n *positioner) startOver(ctx context.Context) error {
	if i := n.exporter.receiver(n.request.Plan); i >= 0 {
		return outcome.Failf(outcome.NeedsIntervention, "", "this job has exported before, but the commit records of %s hold no position for it. Nothing was delivered. "+
			"Restore the job's settings and its records, or choose a position:%s%s", n.request.Plan.RowSinks()[i].To, n.offerToSkip(), n.offers(ctx, nil))
	}
	n.exporter.Log.Warn("this job has exported before, but these destinations hold no position for it, so it starts over")
	return nil
}

// checkDeliveries fails if a receiver's commit records, whose last is given, are older than the state.
func (n *positioner) checkDeliveries(last *runstate.Begun) error {
	p, known := n.request.Plan, n.lastInState[last.Sequence]
	i := n.exporter.receiver(p)
	if i < 0 || p.Amendment != nil || known == nil || known.Slot <= last.Slot || !history.Wrote(known, n.rowSinks[i]) {
		return nil
	}
	return outcome.Failf(outcome.NeedsIntervention, "", "the commit records of %s lack run %s, as after a restore, so its rows would be delivered again. Nothing was delivered. "+
		"Restore newer records, or choose a position:%s\n  to continue after run %s, which repeats the later deliveries: `%s`",
		p.RowSinks()[i].To, known.Export(), n.offerToSkip(), last.Export(), n.exporter.amend("--move-to", string(last.Export())))
}

// offerToSkip suggests a move past the deliveries that only the state knows, if one value describes them.
func (n *positioner) offerToSkip() string {
	if cursorOf(n.request.Plan) == "" {
		return fmt.Sprintf("\n  to skip all files that the source has now, delivered or not: `%s`", n.exporter.amend("--move-to", plan.StartNow))
	}
	var last *runstate.Begun
	for _, b := range n.lastInState {
		if last == nil || b.Run > last.Run {
			last = b
		}
	}
	if c := n.request.Plan.Source.Cursor; c == nil || last.Position.Cursor != c.Column || last.Position.High == "" {
		return ""
	}
	return fmt.Sprintf("\n  to continue after the last delivery that the state knows: `%s`", n.exporter.amend("--move-to", last.Position.High))
}

// checkDoubt fails if the request would repeat another run, whose delivery is in doubt.
func (req Request) checkDoubt(other outcome.Result) error {
	u, ok := errors.AsType[*publish.Unfinished](other.Err())
	if !ok || other.State() == nil || !slices.ContainsFunc(u.Problems, publish.Problem.InDoubt) {
		return nil
	}
	if b := other.State().Begun; b.Key != req.Key || b.Again >= req.Again {
		return nil
	}
	return outcome.Failf(outcome.NeedsIntervention, "", "--again was not started, because the receiver may have the files of run %s; decide about that run first", other.Run)
}
