package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// withKey opens the row sinks and calls read with the request's sequence at them. It serves the
// modes that must see the earlier commits before they open the source.
func (n *newRun) withKey(ctx context.Context, read func(publish.Key) error) (err error) {
	req := n.request
	defer func() { err = errors.Join(err, sinks.CloseAll(slices.Concat(n.rowSinks, n.formerSinks))) }()
	for _, s := range req.Plan.Of(req.Run).RowSinks() {
		sink, err := n.createSink(ctx, s)
		if n.readOnly && errors.Is(err, fs.ErrNotExist) {
			n.request.Plan.Sinks = slices.DeleteFunc(slices.Clone(n.request.Plan.Sinks), func(o plan.Sink) bool { return o.To == s.To })
			continue
		}
		if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
		n.rowSinks = append(n.rowSinks, sink)
	}
	if len(n.rowSinks) == 0 {
		return fs.ErrNotExist
	}
	err = read(publish.Key{Name: cmp.Or(req.Key, req.sequence().name), Again: req.Again, Sinks: features.Sinks(n.rowSinks)})
	return cmp.Or(outcome.KeyFailure(err), err)
}

// key returns the sequence that an incremental run has chosen, while withKey has the sinks open.
func (n *newRun) key() publish.Key {
	return publish.Key{Name: n.begun.Sequence, Again: n.request.Again, Sinks: features.Sinks(n.rowSinks)}
}

// aimAt makes the run commit in the slot after tail.
func (n *newRun) aimAt(tail publish.Tail) {
	n.begun.Slot = tail.Next
	if tail.Mark != nil {
		n.begun.Follows = tail.Mark.Run
	}
}

// settled takes the result of finishing a predecessor and fails unless that run has ended.
func (n *newRun) settled(r outcome.Result) error {
	if r.Outcome == "" || r.State().Retracted() {
		return r.Err()
	}
	if !r.Already && !run.UnfinishedChain(r) {
		n.finished = append(n.finished, r)
	}
	return nil
}

// manifestsAt reads all manifests of a destination.
func (exporter *Exporter) manifestsAt(ctx context.Context, s plan.Sink) (manifests []*publish.Manifest, err error) {
	at := s.Place()
	if s.ManifestTo != nil {
		at = s.ManifestTo.Place()
	}
	notes, err := exporter.Sinks.Open(ctx, at, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, outcome.DestinationFailure(at.To, err)
	}
	if notes.ManifestLister == nil {
		return nil, notes.Close()
	}
	stored, err := history.ReadIntactManifests(ctx, notes)
	for _, m := range stored {
		manifests = append(manifests, m.Manifest)
	}
	return manifests, errors.Join(err, notes.Close())
}

// outputOf looks for a commit at the open row sinks.
func (n *newRun) outputOf(ctx context.Context, s *runstate.State) (history.Output, error) {
	return n.exporter.outputOf(ctx, n.rowSinks, s, n.readOnly)
}

func (exporter *Exporter) outputOf(ctx context.Context, open []*features.Sink, s *runstate.State, readOnly bool) (history.Output, error) {
	known := exporter.Store.Entry(s.Begun.Job, s.Begun.Run)
	output, err := history.OutputOf(ctx, open, s, !known.Open() && !known.View.State.Undone())
	if rows := history.LastRows(s); err == nil && output.Loss == history.Dropped && rows != "" && !readOnly {
		err = history.KeepEvidence(ctx, open[output.Sink], rows)
	}
	if err != nil {
		err = fmt.Errorf("look for the output of run %s: %w", s.Begun.Export(), err)
	}
	return output, err
}
