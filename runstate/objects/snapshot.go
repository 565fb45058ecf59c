package objects

import (
	"context"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// treeLister is a store that lists the objects at any depth below a folder.
type treeLister interface {
	ListTree(ctx context.Context, folder string, visit func(objectcache.Object) error) error
}

// snapshotURL precedes the names of the state's objects in a cache.
const snapshotURL = "state:"

// Snapshot returns a file system for reading all journals in a job's directory as they are now. It
// finds them with one listing, and takes their content from the context's cache where it can. Its
// run directories show only journals. Without a cache or such a listing, Snapshot returns f.
func (f *FS) Snapshot(ctx context.Context, dir string) vfs.FS {
	cache := objectcache.From(ctx)
	lister, ok := f.store.(treeLister)
	if cache == nil || !ok {
		return f
	}

	job := object(dir)
	parts, err := listJournals(ctx, lister, job)
	if err != nil { // reading each journal reports it
		return f
	}

	bucket := cache.Bucket(f, snapshotURL)
	bucket.AddTree(job+"/", parts)
	return New(snapshot{f.store, bucket}, f.env)
}

// listJournals returns the objects from which a job's journals are read. It gives up if the runs
// have more than a page of objects each.
func listJournals(ctx context.Context, store treeLister, job string) (parts []objectcache.Object, err error) {
	const slack = 10 * objectcache.PageSize
	remaining := slack
	lastRun := ""

	err = store.ListTree(ctx, job, func(o objectcache.Object) error {
		run, rest := splitRun(o.Key)
		if run != "" && run != lastRun {
			lastRun = run
			remaining += objectcache.PageSize
		}
		remaining--
		if remaining < 0 {
			return objectcache.ErrCrowded
		}

		if _, isJournal := generation(path.Dir(rest)); isJournal {
			parts = append(withoutJoined(parts, o.Key), o)
		}
		return nil
	})
	return parts, err
}

// withoutJoined drops the last parts if the object key holds them all, as it does once a run has
// ended. A listing would otherwise take memory for each checkpoint of each run.
func withoutJoined(parts []objectcache.Object, key string) []objectcache.Object {
	folder, name := path.Split(key)
	number, isWhole := strings.CutPrefix(name, wholePrefix)
	if !isWhole || len(parts) == 0 || parts[len(parts)-1].Key != folder+number {
		return parts
	}

	// The last part stays, because it tells the journal's length.
	last := parts[len(parts)-1]
	for len(parts) > 0 && strings.HasPrefix(parts[len(parts)-1].Key, folder) {
		parts = parts[:len(parts)-1]
	}
	return append(parts, last)
}

// splitRun returns the run in whose directory a name is, and the rest of the name. Both are empty if
// it is in none.
func splitRun(name string) (run, rest string) {
	_, name, _ = strings.Cut(name, "/")
	run, rest, _ = strings.Cut(name, "/")
	if _, err := runstate.ParseToken(run); err != nil {
		return "", ""
	}
	return run, rest
}

// snapshot is a store whose run directories have been listed.
type snapshot struct {
	runstate.Objects
	bucket *objectcache.Bucket
}

func (s snapshot) Get(ctx context.Context, name string) ([]byte, error) {
	return s.bucket.Get(ctx, name, func() ([]byte, error) { return s.Objects.Get(ctx, name) })
}

func (s snapshot) List(ctx context.Context, folder string) (names []string, _ error) {
	if run, _ := splitRun(folder); run == "" {
		return s.Objects.List(ctx, folder)
	}
	listed, ok := s.bucket.List(folder+"/", true)
	if !ok {
		return s.Objects.List(ctx, folder)
	}

	for _, o := range listed {
		names = append(names, path.Base(o.Key))
	}
	return names, nil
}
