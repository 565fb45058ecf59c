package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// relocate returns b with the addresses of the sinks that have the same identities. open holds the
// opened sinks.
func relocate(b *runstate.Begun, sinks []plan.Sink, open []*features.Sink) *runstate.Begun {
	p, err := plan.Decode(b.Plan)
	if err != nil || len(p.Sinks) != len(b.OwnSinks()) {
		return b // its users report that
	}
	moved := *b
	moved.Sinks = slices.Clone(b.Sinks)
	for i, id := range b.OwnSinks() {
		j := slices.IndexFunc(open, func(s *features.Sink) bool { return s.Identity() == id.Identity })
		if j < 0 || sameAddress(sinks[j], p.Sinks[i]) {
			continue
		}
		s := &p.Sinks[i]
		s.To, s.Reach, moved.Sinks[i].To = sinks[j].To, sinks[j].Reach, sinks[j].To
		if moved.Plan, err = json.Marshal(p); err != nil {
			return b
		}
	}
	return &moved
}

func sameAddress(a, b plan.Sink) bool {
	return a.To == b.To && (len(a.Reach)+len(b.Reach) == 0 || reflect.DeepEqual(a.Reach, b.Reach))
}

// locate finds a run at open sinks by their IDs. Unless they are a copy, the run is from now on reached
// through them.
func (exporter *Exporter) locate(ctx context.Context, req Request, b *runstate.Begun, ours openSinks) run.Location {
	at := exporter.findOriginal(ctx, req, b, ours.plans, ours.open)
	req.found.located[b.Run] = at.Begun
	for i, id := range b.OwnSinks() {
		j := slices.IndexFunc(ours.open, func(s *features.Sink) bool { return s.Identity() == id.Identity })
		if then, err := sinks.SinkOf(b, id); err == nil && j >= 0 && at.Original == "" && at.Begun.Sinks[i].To != id.To {
			exporter.Sinks.Redirect(then, ours.plans[j])
		}
	}
	return at
}

// locateOpen locates the interrupted runs that have addresses which the request has not.
func (exporter *Exporter) locateOpen(ctx context.Context, req Request, runs []runstore.Entry) {
	for _, r := range runs {
		b := r.Begun()
		if b == nil || !r.Open() {
			continue
		}
		ours := req.Plan.ForKey(b.Key).Of(b.Export()).Sinks
		if slices.ContainsFunc(b.OwnSinks(), func(id runstate.SinkID) bool {
			return !slices.ContainsFunc(ours, func(s plan.Sink) bool { return s.To == id.To })
		}) {
			at, _ := exporter.openExisting(ctx, ours) // the run is then resumed at its own addresses
			if here := exporter.locate(ctx, req, b, at); here.Original != "" {
				delete(req.found.located, b.Run)
			}
			at.close()
		}
	}
}

// locate finds a mark's run at the request's open row sinks, and warns if they are a copy.
func (n *newRun) locate(ctx context.Context, mark *publish.Mark) (run.Location, error) {
	at := n.exporter.locate(ctx, n.request, mark.State().Begun, openSinks{plans: n.request.Plan.RowSinks(), open: n.rowSinks})
	if at.Original == "" {
		return at, nil
	}
	// This state would take the replacement in the copy for one in the original.
	if known := n.exporter.Store.Entry(at.Begun.Job, mark.Run); n.request.Plan.Overwrite && !errors.Is(known.Err, runstate.ErrNoRun) {
		return at, outcome.Failf(outcome.Usage, "", "cannot overwrite run %s, which this state knows in %s: %s", mark.Run, at.Original, copyAdvice(at))
	}
	n.warnOnce(at)
	return at, nil
}

// warnCopy warns if the job's previous run wrote to another directory with one of our IDs.
func (n *newRun) warnCopy(ctx context.Context, runs []runstore.Entry) {
	if len(runs) > 0 && runs[len(runs)-1].Begun() != nil && !n.copyReported {
		n.warnOnce(n.exporter.findOriginal(ctx, n.request, runs[len(runs)-1].Begun(), n.request.Plan.Sinks, n.sinks[:len(n.request.Plan.Sinks)]))
	}
}

func (n *newRun) warnOnce(at run.Location) {
	if at.Original != "" && !n.copyReported {
		n.copyReported = true
		n.exporter.Log.Warn(copyAdvice(at))
	}
}

// findOriginal relocates a run and checks whether its recorded directories still exist separately.
func (exporter *Exporter) findOriginal(ctx context.Context, req Request, b *runstate.Begun, opened []plan.Sink, open []*features.Sink) run.Location {
	at := run.Location{Begun: relocate(b, opened, open)}
	for j, ours := range open {
		i := slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool { return id.Identity == ours.Identity() })
		if i < 0 || opened[j].Records != nil {
			continue
		}
		then, err := sinks.SinkOf(b, b.Sinks[i])
		if err == nil && !sameAddress(then, opened[j]) && exporter.isSeparate(ctx, req, then.Place(), ours) {
			at.Original, at.Copy = then.To, opened[j]
			break
		}
	}
	return at
}

// isSeparate reports whether a directory has the ID of ours, but is not ours under another address.
// It only reads there.
func (exporter *Exporter) isSeparate(ctx context.Context, req Request, at stage.Place, ours *features.Sink) bool {
	ctx, cancel := context.WithTimeout(ctx, sinks.LookupTimeout)
	defer cancel()
	at.Passive = true
	theirs, err := exporter.Sinks.Open(ctx, at, false)
	if err != nil {
		return false // moved or unreachable, so nothing can be written there either
	}
	defer theirs.Close()
	probe := stage.DoctorScratch(req.Run)
	remover := ours.Remover
	if remover == nil || theirs.Identity() != ours.Identity() {
		return false
	}
	if err := sinks.PutNote(ctx, ours, probe, struct{}{}); err != nil {
		return false // the run's own probe reports that
	}
	_, err = theirs.Note(ctx, probe)
	_ = remover.Remove(ctx, probe) // gc removes a leftover
	return errors.Is(err, fs.ErrNotExist)
}

// copyAdvice explains a copied destination.
func copyAdvice(at run.Location) string {
	hidden := at.Copy.Place().To + "/" + stage.Hidden
	if at.Copy.Layout == plan.LayoutDir {
		hidden = "the " + stage.Hidden + " directory beside it"
	}
	return fmt.Sprintf("%s is a copy of %s and has the same ID. If it replaces the original, move the original away. "+
		"To use both, give the copy its own --state, or its own ID by deleting %s, which also deletes its commit records and positions",
		at.Copy.To, at.Original, hidden)
}
