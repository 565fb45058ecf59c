package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A directory keeps its ID (its identity) and its commit records when it is moved or copied, but
// those records still name the old address. This file finds earlier runs at the job's current
// addresses, and tells a move from a copy, whose original still exists.

// relocate returns a version of a run's first record in which each sink has the address of the
// ledger's sink with the same ID. It does not modify b.
func relocate(b *runstate.Begun, ours *history.Ledger) *runstate.Begun {
	p, err := outline.Plan(b)
	if err != nil || len(p.Sinks) != len(b.OwnSinks()) {
		return b // the code that uses the plan reports the problem
	}

	moved := *b
	moved.Sinks = slices.Clone(b.Sinks)
	for j, sink := range ours.Open {
		i := history.SinkIndex(b, sink)
		now := ours.Plans[j]
		if i < 0 || i >= len(p.Sinks) || sameAddress(now, p.Sinks[i]) {
			continue
		}

		p.Sinks[i].To = now.To
		p.Sinks[i].Reach = now.Reach
		moved.Sinks[i].To = now.To
		p.History = plan.HistoryOf(b)
		moved.Plan, err = json.Marshal(p)
		if err != nil {
			return b
		}
	}
	return &moved
}

// sameAddress reports whether two sinks have the same URL and connection options.
func sameAddress(a, b plan.Sink) bool {
	sameOptions := len(a.Reach)+len(b.Reach) == 0 || reflect.DeepEqual(a.Reach, b.Reach)
	return a.To == b.To && sameOptions
}

// locate finds a run at a ledger's sinks by their IDs, and stores its current addresses in
// req.Relocated. Unless those sinks are a copy, opening one of the run's old addresses is from now
// on redirected to the current one.
func (exporter *Exporter) locate(ctx context.Context, req *request.Request, b *runstate.Begun, ours *history.Ledger) run.Location {
	at := exporter.findOriginal(ctx, req, b, ours)
	req.Relocated[b.Run] = at.Begun

	for j, sink := range ours.Open {
		i := history.SinkIndex(b, sink)
		if i < 0 || at.Original != "" || at.Begun.Sinks[i].To == b.Sinks[i].To {
			continue
		}
		if then, err := sinks.SinkOf(b, b.Sinks[i]); err == nil {
			exporter.Sinks.Redirect(then, ours.Plans[j])
		}
	}
	return at
}

// locateOpen calls locate for each incomplete run that wrote to an address that the job no longer
// has, so that the run can be resumed at a moved destination. If the job's destination is a copy or
// cannot be opened, the run is resumed at its own addresses.
func (exporter *Exporter) locateOpen(ctx context.Context, req *request.Request, runs []runstore.Entry) {
	for _, r := range runs {
		b := r.Begun()
		if b == nil || !r.Open() {
			continue
		}

		ours := req.Plan.ForKey(b.Key).Of(b.Export()).Sinks
		elsewhere := func(id runstate.SinkID) bool {
			return !slices.ContainsFunc(ours, func(s plan.Sink) bool { return s.To == id.To })
		}
		if slices.ContainsFunc(b.OwnSinks(), elsewhere) {
			ledger, _ := exporter.OpenLedger(ctx, ours, false)
			if here := exporter.locate(ctx, req, b, ledger); here.Original != "" {
				delete(req.Relocated, b.Run)
			}
			ledger.Release()
		}
	}
}

// locateMark finds the run of a commit record at the placer's ledger, and warns once if the
// destination is a copy.
func (pl *placer) locateMark(ctx context.Context, mark *publish.Mark) (run.Location, error) {
	at := pl.locate(ctx, pl.req, mark.State().Begun, pl.ledger)
	if at.Original == "" {
		return at, nil
	}

	// If the state knows the run, it would mistake an overwrite in the copy for one in the original.
	known := pl.Store.Entry(at.Begun.Job, mark.Run)
	if pl.req.Plan.Overwrite && !errors.Is(known.Err, runstate.ErrNoRun) {
		return at, outcome.Failf(outcome.Usage, nil, "cannot overwrite run %s, which this state knows in %s: %s",
			mark.Run, at.Original, copyAdvice(at)).Because(cause.CopiedDestination)
	}

	if !pl.copyWarned {
		pl.copyWarned = true
		message.Warnf("copied_destination", "%s", copyAdvice(at)).Log(pl.Log)
	}
	return at, nil
}

// warnIfCopy warns if the job's previous run wrote to another directory with one of our IDs.
func (o *opened) warnIfCopy(ctx context.Context, runs []runstore.Entry) {
	if len(runs) == 0 || runs[len(runs)-1].Begun() == nil || o.copyWarned {
		return
	}

	ours := &history.Ledger{Plans: o.root.plans, Open: o.root.Open} // including the sink for rejects
	if at := o.findOriginal(ctx, o.req, runs[len(runs)-1].Begun(), ours); at.Original != "" {
		message.Warnf("copied_destination", "%s", copyAdvice(at)).Log(o.Log)
	}
}

// findOriginal returns a run's location at the ledger's sinks. If one of those is a copy of a
// directory that still exists at the recorded address, the location names both.
func (exporter *Exporter) findOriginal(ctx context.Context, req *request.Request, b *runstate.Begun, ours *history.Ledger) run.Location {
	at := run.Location{Begun: relocate(b, ours)}
	for j, sink := range ours.Open {
		i := history.SinkIndex(b, sink)
		now := ours.Plans[j]
		if i < 0 || now.Records != nil {
			continue
		}

		then, err := sinks.SinkOf(b, b.Sinks[i])
		if err == nil && !sameAddress(then, now) && exporter.isSeparate(ctx, req, then.Place(), sink) {
			at.Original, at.Copy = then.To, now
			break
		}
	}
	return at
}

// isSeparate reports whether the directory at has the same ID as the sink ours, but is not merely
// another address of it. It writes nothing to that directory, and returns false if in doubt.
func (exporter *Exporter) isSeparate(ctx context.Context, req *request.Request, at stage.Place, ours *features.Sink) bool {
	ctx, cancel := context.WithTimeout(ctx, sinks.LookupTimeout)
	defer cancel()

	at.Passive = true
	theirs, err := exporter.Sinks.Open(ctx, at, false)
	if err != nil {
		return false // moved or unreachable, so nothing can be written there either
	}
	defer theirs.Close()
	if ours.Directory == nil || theirs.Identity() != ours.Identity() {
		return false
	}

	// Write a scratch note to our directory, and see whether it appears in the other one.
	probe := stage.DoctorScratch(req.Run)
	if err := sinks.PutNote(ctx, ours, probe, struct{}{}); err != nil {
		return false // the run's own probe reports that
	}
	_, err = theirs.Note(ctx, probe)
	_ = ours.Directory.Remove(ctx, probe) // gc removes a leftover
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
