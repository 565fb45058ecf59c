package features

import (
	"context"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ManyFiles is the number of files from which a listing replaces a request for each.
const ManyFiles = 64

// Surveyor is a sink that can inspect many artifacts with a listing.
type Surveyor interface {
	// ListStaged returns those of the artifacts that are certainly staged. The others need an Inspect.
	ListStaged(ctx context.Context, handles []runstate.Handle) map[runstate.HandleID]bool
}

// ListingStore is a stage.Store that can fingerprint many files with a listing.
type ListingStore interface {
	// StatAll returns what Stat and Fingerprint would, by path. It omits any file that it is unsure of.
	StatAll(ctx context.Context, paths []string) map[string]stage.Object
}

// StatAll calls a store's StatAll if it has one and there are many paths. Otherwise it returns nil.
func StatAll(ctx context.Context, store stage.Store, paths []string) map[string]stage.Object {
	if s, ok := store.(ListingStore); ok && len(paths) >= ManyFiles {
		return s.StatAll(ctx, paths)
	}
	return nil
}

// WideFor returns the number of concurrent requests for so many files. It exceeds Wide only for large
// runs, because after a crash that many files can be visible without the journal saying so.
func (s *Sink) WideFor(files int) int {
	const rounds = 16
	if s.widest == nil {
		return s.Wide()
	}
	return min(max(s.Wide(), files/rounds), s.widest.Widest())
}
