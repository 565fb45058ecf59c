package blob

import (
	"context"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/objectcache"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// If the context has an objectcache.Cache, a search for directories lists the records in all of them
// at once. Records are the manifests and the objects in hidden directories. That one listing then
// stands in for those of each directory, and tells which records the cache can supply.

// isHidden reports whether a key is in a hidden directory. A state that is kept there does not count.
func isHidden(key string) bool {
	_, name, found := strings.Cut("/"+key, "/"+stage.Hidden+"/")
	return found && !strings.HasPrefix(name, "state/")
}

func isRecord(key string) bool {
	if isHidden(key) {
		return true
	}
	_, err := runstate.ParseManifestName(path.Base(key))
	return err == nil
}

func cacheEntry(o Object) objectcache.Object {
	return objectcache.Object{Key: o.Key, Size: o.Size, Modified: o.Modified, Version: string(o.Version)}
}

// cache returns the bucket's part of the context's cache, or nil.
func (d Directory) cache(ctx context.Context) *objectcache.Bucket {
	c := objectcache.From(ctx)
	if c == nil {
		return nil
	}

	// The directories of earlier runs may have other options, and so other clients, than the search.
	var bucket any = d.objects
	if located, ok := d.objects.(interface{ Location() string }); ok {
		bucket = located.Location()
	}
	return c.Bucket(bucket, d.at.Scheme+"://"+d.at.Bucket+"/")
}

// preload lists the records whose keys have a prefix, which some directories match. It gives up if
// the data files take more than a page for each directory. After any failure, each directory is
// listed separately, and that reports the errors.
func (d Directory) preload(ctx context.Context, prefix string, directories int) {
	cache := d.cache(ctx)
	if cache == nil || directories == 0 {
		return
	}
	if _, done := cache.TreeOf(prefix); done {
		return
	}

	var records []objectcache.Object
	remaining := directories * objectcache.PageSize
	err := d.objects.List(ctx, Query{Prefix: prefix}, func(o Object) error {
		if isRecord(o.Key) {
			records = append(records, cacheEntry(o))
		}
		remaining--
		if remaining < 0 {
			return objectcache.ErrCrowded
		}
		return nil
	})

	// A server that ignores case may return another spelling, under which no record would be found.
	isRespelled := func(o objectcache.Object) bool { return !strings.HasPrefix(o.Key, prefix) }
	if err == nil && !slices.ContainsFunc(records, isRespelled) {
		cache.AddTree(prefix, records)
	}
}

// plainPath matches the paths that every server lists as they were written, apart from their case.
var plainPath = regexp.MustCompile(`^[a-z0-9_.=/-]*$`)

// Preloaded returns the cache and the prefix of a listing that has all records of the directory. The
// cache is nil if there is no such listing.
func (d Directory) Preloaded(ctx context.Context) (_ *objectcache.Bucket, prefix string) {
	cache := d.cache(ctx)
	if cache == nil {
		return nil, ""
	}
	prefix, ok := cache.TreeOf(d.at.Key(""))
	if !ok {
		return nil, ""
	}

	// A server may list an unusual name with another spelling, so its absence proves nothing.
	if !cache.Has(d.at.Key(stage.IDNote)) && !plainPath.MatchString(strings.TrimPrefix(d.at.Key(""), prefix)) {
		return nil, ""
	}
	return cache, prefix
}

// ListRecords is Objects.List for a query within the directory, but may omit all but records.
func (d Directory) ListRecords(ctx context.Context, q Query, visit func(Object) error) error {
	if cache, _ := d.Preloaded(ctx); cache != nil {
		records, _ := cache.List(q.Prefix, q.Shallow)
		for _, o := range records {
			if err := visit(Object{Key: o.Key, Size: o.Size, Modified: o.Modified, Version: Version(o.Version)}); err != nil {
				return err
			}
		}
		return ctx.Err()
	}

	cache := d.cache(ctx)
	if cache == nil {
		return d.objects.List(ctx, q, visit)
	}

	var records []objectcache.Object
	err := d.objects.List(ctx, q, func(o Object) error {
		if isRecord(o.Key) {
			records = append(records, cacheEntry(o))
		}
		return visit(o)
	})
	if err == nil {
		cache.Add(q.Prefix, records)
	}
	return err
}

// list is Objects.List for a query within the directory.
func (d Directory) list(ctx context.Context, q Query, visit func(Object) error) error {
	if q.recordsOnly || isHidden(q.Prefix) {
		return d.ListRecords(ctx, q, visit)
	}
	return d.objects.List(ctx, q, visit)
}

// Getter reads an object of a directory.
type Getter = func(ctx context.Context, name string) ([]byte, error)

// Cached returns a Getter that asks the context's cache, if there is one, before it calls get.
func (d Directory) Cached(get Getter) Getter {
	return func(ctx context.Context, name string) ([]byte, error) {
		key := d.at.Key(name)
		cache := d.cache(ctx)
		if cache == nil || !isRecord(key) {
			return get(ctx, name)
		}

		if complete, _ := d.Preloaded(ctx); complete != nil && !complete.Has(key) {
			return nil, &fs.PathError{Op: "get", Path: d.at.url(key), Err: fs.ErrNotExist}
		}
		return cache.Get(ctx, key, func() ([]byte, error) { return get(ctx, name) })
	}
}

// ListTree visits the objects at any depth below a folder. Their keys are relative to the directory.
func (d Directory) ListTree(ctx context.Context, folder string, visit func(objectcache.Object) error) error {
	return d.objects.List(ctx, Query{Prefix: d.at.Key(folder + "/")}, func(o Object) error {
		o.Key = strings.TrimPrefix(o.Key, d.at.Key(""))
		return visit(cacheEntry(o))
	})
}
