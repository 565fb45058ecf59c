package runstore

import (
	"context"
	"path"

	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// cachePath returns the file that holds a job's objectcache.Cache. It has a directory of its own,
// because a change to the job's directory would outdate the run index.
func (store *Store) cachePath(job string) string {
	return path.Join(store.Dir, job, "cache", "records")
}

// LoadCache returns the cache that SaveCache has stored for a job, or else an empty one.
func (store *Store) LoadCache(job string) *objectcache.Cache {
	if store.FS == nil || job == "" {
		return objectcache.Decode(nil)
	}
	data, _ := vfs.ReadFile(store.FS, store.cachePath(job)) // without it, every record is read
	return objectcache.Decode(data)
}

// SaveCache stores a job's cache, if it has changed. The write need not be atomic, since a torn
// cache counts as empty.
func (store *Store) SaveCache(job string, cache *objectcache.Cache) error {
	data, err := cache.Encode()
	if data == nil || err != nil {
		return err
	}
	return store.ReplaceAdvisory(store.cachePath(job), data)
}

// snapshotter is a state in an object store. Package objects documents the method.
type snapshotter interface {
	Snapshot(ctx context.Context, dir string) vfs.FS
}

// Snapshot returns a store that serves only to read all of a job's journals, through the context's cache.
func (store *Store) Snapshot(ctx context.Context, job string) *Store {
	objects, ok := store.FS.(snapshotter)
	if !ok || objectcache.From(ctx) == nil {
		return store
	}

	view := objects.Snapshot(ctx, path.Join(store.Dir, job))
	return &Store{Env: store.Env, FS: view, Dir: store.Dir, Home: store.Home, Ended: store.Ended, SchemaRole: store.SchemaRole}
}
