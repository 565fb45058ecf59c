package retention

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
	"github.com/clinkctl/clinkctl/runstate"
)

// Awaited names a loader that has not loaded an export.
type Awaited struct {
	Loader string         `json:"loader"`
	Run    runstate.Token `json:"run"` // the export's, or that of one of its checkpoints
	// Directory is where the loader keeps its records, or "" if that is where the job's own loaders do.
	Directory string `json:"directory,omitempty"`
}

// keepUnloaded keeps the exports that the rules would delete, but that a loader has not loaded.
func (f *retention) keepUnloaded(ctx context.Context) error {
	finder := &loaders.Finder{Sinks: f.Sinks}
	defer finder.Close()

	for i := range f.exports {
		s := &f.exports[i]
		for _, p := range s.parts {
			if s.Kept != "" || p.begun || p.superseded || p.manifest.Rejects {
				continue
			}

			found, err := finder.Above(f.Cached(ctx), p.at.Sink, p.at.At.To)
			if err != nil {
				return err
			}
			for _, loader := range found {
				if loader.Awaits(p.at.At.To, p.manifest) {
					s.Kept = "loader " + loader.Name + " has not loaded it"
					s.AwaitedBy = &Awaited{Loader: loader.Name, Run: p.manifest.Run, Directory: f.otherHome(loader)}
				}
			}
		}
	}
	return nil
}

// otherHome returns a loader's directory, or "" if the job leads there too, by its first destination.
func (f *retention) otherHome(loader loaders.Registered) string {
	first := slices.IndexFunc(f.sinks, func(s plan.Sink) bool { return !s.Rejects })
	if loaders.HomeOf(f.sinks[first]).To == loader.Home {
		return ""
	}
	return loader.Home
}
