package history

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// adoptRebuilt updates Commits with the files that were rebuilt with other bytes. A commit record, and
// the journal of a process that did not rebuild them, still describe the lost ones. Only a file whose
// manifest disagrees costs a request. An error is stored in its site.
func (v *Survey) adoptRebuilt(ctx context.Context) {
	listed := v.listedDigests()
	for run, state := range v.Commits {
		var rebuilt []runstate.Handle
		for h := range state.Kept() {
			for _, s := range v.SitesWithID(state.Begun.Sinks[h.Sink]) {
				digests := listed[fileAt{s, h.Name}]
				if len(digests) == 0 || slices.Contains(digests, h.Digest) {
					continue
				}

				latest, err := s.latestCopy(ctx, h)
				s.Err = cmp.Or(s.Err, err)
				if !latest.SameContent(h) {
					rebuilt = append(rebuilt, latest)
				}
			}
		}

		if len(rebuilt) > 0 {
			v.Commits[run] = state.WithRestaged(rebuilt)
		}
	}
}

// fileAt identifies the artifacts of one name at a site. The name includes the run's ID.
type fileAt struct {
	site *Site
	name string
}

// listedDigests returns the digests in the sites' manifests and forget notes. A name has several if
// sinks share a directory.
func (v *Survey) listedDigests() map[fileAt][]string {
	listed := map[fileAt][]string{}
	for _, s := range v.Sites {
		for _, stored := range s.Stored {
			if stored.Manifest == nil {
				continue
			}
			for _, a := range stored.Manifest.Artifacts {
				file := fileAt{s, a.Name}
				listed[file] = append(listed[file], a.Digest)
			}
		}
	}
	return listed
}

// latestCopy follows the replacements of a handle, and returns the last that it finds, or h.
func (s *Site) latestCopy(ctx context.Context, h runstate.Handle) (runstate.Handle, error) {
	for {
		next, err := publish.FindCopy(ctx, s.Data, h)
		if errors.Is(err, fs.ErrNotExist) {
			return h, nil
		}
		if err != nil {
			return h, err
		}
		h = next
	}
}
