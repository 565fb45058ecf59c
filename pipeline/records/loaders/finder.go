package loaders

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/stage"
)

// Registered is a loader with one of its selections.
type Registered struct {
	*Progress
	Selection   Selection
	SelectionID string
}

// Awaits reports whether the loader has yet to load the export of a manifest, whose files are in dir.
func (r Registered) Awaits(dir string, m *publish.Manifest) bool {
	return !r.IsSettled(m.Run) && r.Selection.Covers(r.Home, dir, m)
}

// Finder finds the loaders that may want a destination's exports, and looks into each directory once. It
// modifies nothing, and is not safe for concurrent use.
type Finder struct {
	Sinks *sinks.Opener

	byHome map[string][]Registered
	open   []*features.Sink
}

// HomeOf returns the directory in which a destination's loaders keep their records: its root. An atomic
// directory cannot hold anything but its export, so its loaders use the directory above it.
func HomeOf(s plan.Sink) stage.Place {
	root := s.Root()
	home := stage.Place{To: root.To, Reach: root.Reach, Shape: root.Shape}
	if parents := history.Parents(root.To); root.Set && len(parents) > 0 {
		home.To = parents[0]
	}
	return home
}

// Above returns the loaders that have their home in a directory of s or above it. It ignores errors above
// the root of s, where the job's credentials need not reach.
func (f *Finder) Above(ctx context.Context, s plan.Sink, dir string) (all []Registered, _ error) {
	at := HomeOf(s)
	root := at.To
	for _, home := range append([]string{dir}, history.Parents(dir)...) {
		at.To = home
		found, err := f.at(ctx, at)
		isAboveRoot := home != root && strings.HasPrefix(root, home)
		if err != nil && !isAboveRoot {
			return nil, outcome.DestinationFailure(home, err)
		}
		all = append(all, found...)
	}
	return all, ctx.Err()
}

// at returns the loaders that have their home in one directory.
func (f *Finder) at(ctx context.Context, home stage.Place) ([]Registered, error) {
	if found, known := f.byHome[home.To]; known {
		return found, nil
	}
	if f.byHome == nil {
		f.byHome = map[string][]Registered{}
	}
	f.byHome[home.To] = nil

	home.Passive = true
	sink, err := f.Sinks.Open(ctx, home, false)
	if err != nil {
		return nil, outcome.IgnoreAbsent(err)
	}
	if _, err := sink.Note(ctx, markerNote); err != nil {
		return nil, errors.Join(outcome.IgnoreAbsent(err), sink.Close())
	}
	f.open = append(f.open, sink)

	all, err := listAll(ctx, sink, home.To)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		selections, err := all[name].Selections(ctx)
		if err != nil {
			return nil, err
		}
		for _, id := range slices.Sorted(maps.Keys(selections)) {
			f.byHome[home.To] = append(f.byHome[home.To], Registered{all[name], selections[id], id})
		}
	}
	return f.byHome[home.To], nil
}

// Close closes the loaders' directories.
func (f *Finder) Close() {
	_ = sinks.CloseAll(f.open) // nothing was written
}
