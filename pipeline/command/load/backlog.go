package load

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// export is a run that a loader has not loaded.
type export struct {
	history.ListedManifest
	manifest *publish.Manifest // nil if it is gone or damaged
	damage   error
	filesDir string
}

// backlog is what a loader has yet to do, according to one listing.
type backlog struct {
	exports []*export               // in the order of loading
	listed  map[runstate.Token]bool // all runs that have a manifest

	outside []*export // the manifests of other jobs and of rejects that are not yet recorded as such
	orphans []*export // the manifests of tables whose run has none that lists them all
}

// readBacklog reads the listed manifests of which a loader has no record. Those that it has read before,
// which are in known, are not read again.
func (o *outbox) readBacklog(ctx context.Context, loader loaders.Registered, listed []history.ListedManifest, known map[history.ListedManifest]*export) (*backlog, error) {
	b := &backlog{listed: map[runstate.Token]bool{}}
	replaced := map[runstate.Token]bool{}
	for _, runs := range loader.Replaced() {
		for _, run := range runs {
			replaced[run] = true
		}
	}

	unread := map[runstate.Token][]history.ListedManifest{}
	for _, m := range listed {
		b.listed[m.Run] = true
		if !loader.IsSettled(m.Run) && !replaced[m.Run] && !loader.IsOutside(loader.SelectionID, m.Dir, m.Run) {
			unread[m.Run] = append(unread[m.Run], m)
		}
	}

	// Each round reads the next manifest of the runs for which the earlier ones were not the right one.
	for len(unread) > 0 {
		var round []history.ListedManifest
		for _, run := range slices.Sorted(maps.Keys(unread)) {
			round = append(round, unread[run][0])
		}
		if err := o.readManifests(ctx, round, known); err != nil {
			return nil, err
		}

		for _, m := range round {
			unread[m.Run] = unread[m.Run][1:]
			if b.add(loader, known[m]) || len(unread[m.Run]) == 0 {
				delete(unread, m.Run)
			}
		}
	}

	b.dropSuperseded()
	return b, o.sortByCommit(ctx, b)
}

// add files a manifest that has been read, and reports whether it settles what to do about its run.
func (b *backlog) add(loader loaders.Registered, x *export) bool {
	m := x.manifest
	switch {
	case x.damage != nil:
		b.exports = append(b.exports, x)
	case m == nil: // it was deleted since the listing
		return false
	case !loader.Selection.Covers(loader.Home, x.filesDir, m):
		b.outside = append(b.outside, x)
		return false
	case m.Table != "" || m.Subset:
		b.orphans = append(b.orphans, x)
	default:
		b.exports = append(b.exports, x)
	}
	return true
}

// dropSuperseded removes the runs that others in the backlog have replaced. A listing can have both, and
// an overwrite leaves the manifest of a table that its source no longer has.
func (b *backlog) dropSuperseded() {
	superseded := map[runstate.Token]bool{}
	for _, x := range b.exports {
		if x.manifest == nil {
			continue
		}
		for _, run := range x.manifest.Supersedes {
			superseded[run] = true
		}
	}

	isSuperseded := func(x *export) bool { return superseded[x.Run] }
	b.exports = slices.DeleteFunc(b.exports, isSuperseded)
	b.orphans = slices.DeleteFunc(b.orphans, isSuperseded)
}

// readManifests adds manifests to known. It opens each directory once.
func (o *outbox) readManifests(ctx context.Context, listed []history.ListedManifest, known map[history.ListedManifest]*export) error {
	byDir := map[string][]*export{}
	for _, m := range listed {
		if known[m] == nil {
			known[m] = &export{ListedManifest: m}
			byDir[m.Dir] = append(byDir[m.Dir], known[m])
		}
	}

	const directoriesAtOnce = 8
	dirs := slices.Sorted(maps.Keys(byDir))
	return batch.UntilError(ctx, len(dirs), directoriesAtOnce, func(ctx context.Context, i int) error {
		exports := byDir[dirs[i]]
		return o.peek(ctx, dirs[i], func(sink *features.Sink) error {
			return batch.UntilError(ctx, len(exports), sink.Wide(), func(ctx context.Context, j int) error {
				return o.readManifest(ctx, sink, exports[j])
			})
		})
	})
}

func (o *outbox) readManifest(ctx context.Context, sink *features.Sink, x *export) error {
	text, err := sink.Note(ctx, runstate.ManifestName(x.Run))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	m, err := publish.ReadManifest(text)
	if err == nil && m.Run != x.Run {
		err = errors.New("it describes run " + string(m.Run))
	}
	if err != nil {
		x.damage = err
		return nil
	}

	x.manifest = m
	x.filesDir = o.filesDir(x.Dir, m)
	return nil
}

// stillExists reports whether an export's manifest has not been deleted since it was read.
func (o *outbox) stillExists(ctx context.Context, x *export) (exists bool, _ error) {
	err := o.peek(ctx, x.Dir, func(sink *features.Sink) error {
		_, err := sink.Note(ctx, runstate.ManifestName(x.Run))
		exists = err == nil
		return err
	})
	return exists, err
}
