package objectcache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
)

// PageSize is how many objects one request lists.
const PageSize = 1000

// ErrCrowded ends a listing that would take more requests than it saves.
var ErrCrowded = errors.New("the listing has too many objects")

// Object is an entry of a listing.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
	Version  string // such as an ETag; an object without one is never cached
}

func (o Object) stamp() string {
	return fmt.Sprintf("%s %d %d", o.Version, o.Size, o.Modified.UnixNano())
}

// Bucket is what one command has listed in a bucket.
type Bucket struct {
	cache *Cache
	url   string // precedes the keys

	objects     map[string]Object   // by key
	directories map[string]bool     // those in which anything was listed, each "" or ending in a slash
	trees       map[string][]Object // the arguments of AddTree, sorted by key

	shared batch.Memo[string, any] // see Share
}

// Bucket returns the listings of a bucket. id must be comparable, and differ for buckets of the same
// URL on different servers.
func (c *Cache) Bucket(id any, url string) *Bucket {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.buckets[id] == nil {
		c.buckets[id] = &Bucket{
			cache:       c,
			url:         url,
			objects:     map[string]Object{},
			directories: map[string]bool{},
			trees:       map[string][]Object{},
		}
	}
	return c.buckets[id]
}

// Add records objects that a listing of a prefix has returned.
func (b *Bucket) Add(prefix string, objects []Object) {
	b.cache.mu.Lock()
	defer b.cache.mu.Unlock()

	dir, _ := path.Split(prefix)
	b.directories[dir] = true
	for _, o := range objects {
		b.objects[o.Key] = o
	}
}

// AddTree is Add for all objects of interest whose keys start with a prefix, at any depth. It takes
// over the slice.
func (b *Bucket) AddTree(prefix string, objects []Object) {
	slices.SortFunc(objects, func(x, y Object) int { return strings.Compare(x.Key, y.Key) })
	b.Add(prefix, objects)

	b.cache.mu.Lock()
	defer b.cache.mu.Unlock()
	b.trees[prefix] = objects
}

// TreeOf returns the prefix of a tree that includes all keys with another prefix.
func (b *Bucket) TreeOf(prefix string) (root string, ok bool) {
	b.cache.mu.Lock()
	defer b.cache.mu.Unlock()

	for end := range len(prefix) + 1 {
		if _, ok := b.trees[prefix[:end]]; ok {
			return prefix[:end], true
		}
	}
	return "", false
}

// List returns the objects of a tree that have a prefix, sorted by key. If shallow is set, a
// subdirectory appears as one key that ends in a slash. ok is false if no tree includes the prefix.
func (b *Bucket) List(prefix string, shallow bool) (listed []Object, ok bool) {
	root, ok := b.TreeOf(prefix)
	if !ok {
		return nil, false
	}

	b.cache.mu.Lock()
	defer b.cache.mu.Unlock()

	tree := b.trees[root]
	first, _ := slices.BinarySearchFunc(tree, prefix, func(o Object, key string) int { return strings.Compare(o.Key, key) })
	for _, o := range tree[first:] {
		rest, matches := strings.CutPrefix(o.Key, prefix)
		if !matches {
			break
		}
		if dir, _, nested := strings.Cut(rest, "/"); nested && shallow {
			o = Object{Key: prefix + dir + "/"}
		}
		listed = append(listed, o)
	}
	return slices.Compact(listed), true
}

// Has reports whether an object was listed.
func (b *Bucket) Has(key string) bool {
	b.cache.mu.Lock()
	defer b.cache.mu.Unlock()

	_, ok := b.objects[key]
	return ok
}

// Get returns an object's content. It calls fetch unless the cache has the version that was listed.
func (b *Bucket) Get(ctx context.Context, key string, fetch func() ([]byte, error)) ([]byte, error) {
	c := b.cache
	c.mu.Lock()
	o, listed := b.objects[key]
	stored := c.contents[b.url+key]
	c.mu.Unlock()

	switch {
	case !listed:
		return fetch()
	case ctx.Value(existenceKey{}) != nil:
		return nil, nil
	case stored.Stamp == o.stamp():
		return bytes.Clone(stored.Data), nil
	}

	data, err := fetch()
	if err != nil {
		return nil, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(b.url+key, o, data)
	return data, nil
}

// Share returns the result of a request that serves a whole tree. Only the first call with a name
// makes the request, and all calls with that name must have the same type.
func Share[T any](ctx context.Context, b *Bucket, name string, request func() (T, error)) (T, error) {
	result := b.shared.Get(ctx, name, func() any {
		value, err := request()
		return batch.Result[T]{Value: value, Err: err}
	}).(batch.Result[T])
	return result.Value, result.Err
}

// hasListedAbove reports whether any directory above a key was listed. The caller holds the cache's lock.
func (b *Bucket) hasListedAbove(key string) bool {
	for end := range len(key) {
		if b.directories[key[:end]] {
			return true
		}
	}
	return false
}
