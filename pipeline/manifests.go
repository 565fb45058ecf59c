package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// endings returns each sink's manifest location and success marker.
func (ar *activeRun) endings() []publish.Ending {
	var all []publish.Ending
	for i, manifests := range features.Sinks(ar.manifestSinks) {
		all = append(all, publish.Ending{Marker: ar.plan.Sinks[i].Marker, Manifests: manifests})
	}
	return all
}

// openManifestSinks opens the manifest_to location of each sink that has one.
func (e *Engine) openManifestSinks(ctx context.Context, p plan.Plan, create bool) ([]*features.Sink, error) {
	manifestSinks := make([]*features.Sink, len(p.Sinks))
	for i, s := range p.Sinks {
		if s.ManifestTo == nil {
			continue
		}
		sink, err := e.openPlace(ctx, s.ManifestTo.Place(), create)
		if err != nil {
			return nil, errors.Join(destinationFailure(s.ManifestTo.To, err), closeAll(manifestSinks))
		}
		manifestSinks[i] = sink
	}
	return manifestSinks, nil
}

// openManifestSinks opens the run's manifest_to locations and verifies their identities.
func (ar *activeRun) openManifestSinks(ctx context.Context) ([]*features.Sink, error) {
	manifestSinks, err := ar.engine.openManifestSinks(ctx, ar.plan, false)
	for i, sink := range manifestSinks {
		if was := ar.state().Begun.Sinks[i].Manifests; sink != nil && sink.Identity() != was {
			err = errors.Join(err, fmt.Errorf("%w: the ID of %s is %s, expected %s", stage.ErrElsewhere, ar.plan.Sinks[i].ManifestTo.To, sink.Identity(), was))
		}
	}
	if err != nil {
		return nil, failf(Incomplete, ar.engine.command("resume %s", ar.export()), "%w%s", errors.Join(err, closeAll(manifestSinks)), ar.engine.missingSinkHint(ar.run(), err))
	}
	return manifestSinks, nil
}

// closeAll closes the non-nil sinks.
func closeAll(sinks []*features.Sink) error {
	var errs []error
	for _, s := range sinks {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	return errors.Join(errs...)
}

// putMarkers writes a run's success markers, in case it died right after its manifests.
func (e *Engine) putMarkers(ctx context.Context, b *runstate.Begun) error {
	spec, err := plan.Decode(b.Plan)
	if err != nil {
		return err
	}
	for i, s := range spec.Sinks {
		if s.Marker == "" || s.Layout == plan.LayoutDir { // published atomically with the manifest
			continue
		}
		if err := e.putMarker(ctx, s, b.Sinks[i]); err != nil {
			return fmt.Errorf("%w in %s", err, s.To)
		}
	}
	return nil
}

func (e *Engine) putMarker(ctx context.Context, s plan.Sink, id runstate.SinkID) (err error) {
	sink, err := e.openPlace(ctx, s.Place(), false)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sink.Close()) }()
	if sink.Identity() != id.Identity {
		return stage.ErrElsewhere
	}
	return publish.PutMarker(ctx, sink, s.Marker)
}

// stillPublished reports whether any row sink still has a keyless run's manifest, and which do
// not. With renew, it also checks a destination that has lost its hidden directory, by creating one.
func (e *Engine) stillPublished(ctx context.Context, b *runstate.Begun, renew bool) (published bool, missing []string, err error) {
	var replaced error
	for _, id := range b.Sinks {
		if id.Rejects {
			continue
		}
		_, err := e.manifestAt(ctx, b, id, false)
		if errors.Is(err, fs.ErrNotExist) && renew {
			if _, err := e.noteAt(ctx, b, id, stage.ForgetNote(b.Run), false); err == nil {
				return false, nil, fmt.Errorf("an interrupted `clinkctl forget` left the previous export in %s partly deleted; repeat that command, then retry", id.To)
			}
			_, err = e.manifestAt(ctx, b, id, true)
		}
		if err == nil {
			published = true
			continue
		}
		missing, err = append(missing, id.To), fmt.Errorf("read the manifest of run %s in %s: %w", b.Run, id.To, err)
		if errors.Is(err, stage.ErrElsewhere) {
			replaced = err
		} else if !errors.Is(err, fs.ErrNotExist) {
			return false, nil, err
		}
	}
	if !published {
		return false, missing, replaced
	}
	return true, missing, nil
}

// manifestOutcome returns the worst outcome in a run's manifests, or "" if one is missing. A
// replaced rejects directory is ignored, since any manifest implies that all files were published.
func (e *Engine) manifestOutcome(ctx context.Context, b *runstate.Begun) (runstate.Outcome, error) {
	worst := runstate.Done
	for _, id := range b.Sinks {
		data, err := e.manifestAt(ctx, b, id, false)
		if id.Rejects && errors.Is(err, stage.ErrElsewhere) {
			e.Log.Warn("the run's rejects directory has been replaced", "run", b.Run, "destination", id.To)
			continue
		}
		if errors.Is(err, fs.ErrNotExist) {
			return "", nil
		}
		if err != nil {
			return "", fmt.Errorf("read the manifest of run %s in %s: %w", b.Run, id.To, err)
		}
		m, err := publish.ReadManifest(data)
		if err != nil {
			return "", fmt.Errorf("the manifest of run %s in %s: %w", b.Run, id.To, err)
		}
		if m.Outcome != runstate.Done {
			worst = runstate.Partial
		}
	}
	return worst, nil
}

// manifestAt reads a run's manifest at one sink. With renewed, a missing or changed identity is
// accepted.
func (e *Engine) manifestAt(ctx context.Context, b *runstate.Begun, id runstate.SinkID, renewed bool) ([]byte, error) {
	return e.noteAt(ctx, b, id, runstate.ManifestName(b.Run), renewed)
}

// noteAt reads a note from the location of a run's manifest.
func (e *Engine) noteAt(ctx context.Context, b *runstate.Begun, id runstate.SinkID, name string, renewed bool) (data []byte, err error) {
	s, err := sinkOf(b, id)
	if err != nil {
		return nil, err
	}
	at, identity := s.Place(), id.Identity
	if s.ManifestTo != nil {
		at, identity = s.ManifestTo.Place(), id.Manifests
	}
	sink, err := e.openPlace(ctx, at, renewed)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, sink.Close()) }()
	if sink.Identity() != identity && !renewed {
		return nil, fmt.Errorf("%w: its ID is %s, expected %s", stage.ErrElsewhere, sink.Identity(), identity)
	}
	return sink.Note(ctx, name)
}

// outputOf returns the outcome in a run's manifests or, if one is missing, whether clinkctl has
// deleted the output.
func (e *Engine) outputOf(ctx context.Context, b *runstate.Begun) (outcome runstate.Outcome, forgotten bool, err error) {
	if outcome, err = e.manifestOutcome(ctx, b); err == nil && outcome == "" {
		forgotten, err = e.forgotten(ctx, b)
	}
	return outcome, forgotten, err
}
