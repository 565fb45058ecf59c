package pipeline

import (
	"cmp"
	"context"
	"errors"
	"io/fs"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
)

// planSequel prepares a run that follows earlier commits in the same sequence: an overwrite or an
// incremental run. It returns a mark if that run's export must be finished first.
func (n *newRun) planSequel(ctx context.Context) (mark *publish.Mark, err error) {
	req := n.request
	key := publish.Key{Name: cmp.Or(req.key, req.sequence), Again: req.again}
	defer func() { err = errors.Join(err, closeAll(n.rowSinks)) }()
	for _, s := range req.plan.Of(req.run).RowSinks() {
		sink, err := n.createSink(ctx, s)
		if err != nil {
			return nil, destinationFailure(s.To, err)
		}
		n.rowSinks, key.Sinks = append(n.rowSinks, sink), append(key.Sinks, sink)
	}
	if req.plan.Overwrite {
		if err = n.planOverwrite(ctx, key); len(n.begun.Supersedes) > 0 {
			n.request.plan = replacingFiles(req.plan)
		}
	} else {
		n.begun.Sequence = req.sequence
		mark, err = n.planIncrement(ctx, key)
	}
	return mark, cmp.Or(keyFailure(err), err)
}

// aimAt makes the run commit in the slot after tail.
func (n *newRun) aimAt(tail publish.Tail) {
	n.begun.Slot = tail.Next
	if tail.Mark != nil {
		n.begun.Follows = tail.Mark.Run
	}
}

// settled takes the result of finishing a predecessor and fails unless that run has ended.
func (n *newRun) settled(r Result) error {
	if r.Outcome == "" {
		return r.err
	}
	if !r.Already && !r.unfinishedChain() {
		n.finished = append(n.finished, r)
	}
	return nil
}

// manifestsAt reads all manifests of a destination.
func (e *Engine) manifestsAt(ctx context.Context, s plan.Sink) (manifests []*publish.Manifest, err error) {
	if s.Records != nil {
		return nil, nil // its manifests cannot be listed
	}
	at := s.Place()
	if s.ManifestTo != nil {
		at = s.ManifestTo.Place()
	}
	notes, err := e.openRemovable(ctx, at)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, destinationFailure(at.To, err)
	}
	stored, err := readIntactManifests(ctx, notes)
	for _, m := range stored {
		manifests = append(manifests, m.Manifest)
	}
	return manifests, errors.Join(err, notes.Close())
}
