package sinks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// PrepareSwaps tells each atomic directory which runs' output it may replace.
func PrepareSwaps(b *runstate.Begun, sinks []*features.Sink) {
	for i, sink := range sinks {
		if sink.Set != nil {
			for _, old := range b.Supersedes {
				sink.Set.Supersede(old.Run, append([]string{runstate.ManifestName(old.Run)}, old.Files[b.Sinks[i].Identity]...))
			}
		}
	}
}

// VisibleIn lists a run's published files.
func VisibleIn(ctx context.Context, run runstate.Token, sinks []*features.Sink, ids []runstate.SinkID) ([]runstore.AsideNames, error) {
	visible := []runstore.AsideNames{}
	for i, s := range sinks {
		names, err := s.Visible(ctx, run, ids[i].Folders)
		if err != nil {
			return nil, err
		}
		if len(names) > 0 {
			visible = append(visible, runstore.AsideNames{To: ids[i].To, Names: names})
		}
	}
	return visible, nil
}

// CheckLinks is stage.LinkChecker for any sink.
func CheckLinks(ctx context.Context, sink *features.Sink, names []string) error {
	if checker := sink.LinkChecker; checker != nil {
		return checker.CheckLinks(ctx, names)
	}
	return nil
}

// PutNote creates a note unless it exists.
func PutNote(ctx context.Context, at stage.Notes, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := at.PutNote(ctx, name, append(text, '\n')); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// PutMarkers writes a run's success markers and trigger files, in case it died right after its manifests.
// b is the first record of state, with the destinations' current addresses.
func (opener *Opener) PutMarkers(ctx context.Context, b *runstate.Begun, state *runstate.State) error {
	spec, err := plan.Decode(b.Plan)
	if err != nil {
		return err
	}
	for i, s := range spec.Sinks {
		names := s.Naming.Triggers(state, i)
		if s.Marker != "" && state.Final() {
			names = append(names, s.Marker)
		}
		if len(names) == 0 || s.Layout == plan.LayoutDir { // published atomically with the manifest
			continue
		}
		err := opener.Visit(ctx, s.Place(), func(sink *features.Sink) error {
			if sink.Identity() != b.Sinks[i].Identity {
				return stage.ErrElsewhere
			}
			if done, err := publish.DoneOutcome(ctx, sink, b.Run); done != "" || err != nil {
				return err // it was written, and a consumer may have taken it
			}
			for _, name := range names {
				if err := publish.PutMarker(ctx, sink, name); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("%w in %s", err, s.To)
		}
	}
	return nil
}
