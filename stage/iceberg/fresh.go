//go:build !slim

package iceberg

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
)

// A run normally commits the files that its own sink has just staged. Nothing has tried to publish
// those, so a listing shows that they are intact, and one listing can serve all tables.

// freshState is what is known about such a file.
type freshState int

const (
	freshPrepared freshState = iota
	freshListed              // the storage has listed it as staged
)

// listFresh reports whether all files are fresh, and listed as staged. False proves nothing.
func (s *sink) listFresh(ctx context.Context, files []dataFile) bool {
	var handles []runstate.Handle
	for _, f := range files {
		if _, isFresh := s.fresh.Load(f.ID()); !isFresh || f.dir() != dataDir(s.opened) {
			return false
		}
		handles = append(handles, f.Handle)
	}

	// With several artifacts, each call would list the files of all of them, which saves nothing.
	if len(files) == 0 || s.artifactCount.Load() > 1 {
		return false
	}

	dir, _ := s.storage.directory(ctx, dataDir(s.opened), true) // inspecting the files reports an error
	surveyor, ok := dir.(features.Surveyor)
	if !ok || len(surveyor.ListStaged(ctx, handles)) < len(handles) {
		return false
	}

	for _, f := range files {
		s.fresh.CompareAndSwap(f.ID(), freshPrepared, freshListed)
	}
	return true
}

// takeListed reports whether listFresh has found all of the files, which then cease to be fresh.
func (s *sink) takeListed(files []dataFile) bool {
	all := true
	for _, f := range files {
		if state, _ := s.fresh.LoadAndDelete(f.ID()); state != freshListed {
			all = false
		}
	}
	return all
}
