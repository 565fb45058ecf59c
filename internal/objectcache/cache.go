// Package objectcache lets a command read a job's whole history from an object store without a
// request for each record.
//
// A listing gives the version of a thousand objects at once. A [Cache] holds the content of objects
// that earlier commands have read, and returns it only if a listing made by the present command
// shows the same version, size and time. An answer is therefore as current as that listing, whatever
// has happened since the cache was stored, and a lost or damaged cache only costs requests.
//
// Listings are not updated, so a cache is for reading only. It travels in a context, which the
// caller does not pass to anything that writes or deletes.
package objectcache

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"maps"
	"strings"
	"sync"
)

// The limits of the content that a cache holds. Other objects are read each time.
const (
	maxBytes       = 64 << 20
	maxObjectBytes = 1 << 20
)

// Cache is the content of objects, and one command's listings. It is safe for concurrent use.
type Cache struct {
	mu       sync.Mutex
	contents map[string]content // by URL
	bytes    int                // of contents
	added    bool               // contents has an object that was not decoded

	buckets map[any]*Bucket
}

// content is one version of an object. The names and types of its fields are stored.
type content struct {
	Stamp string
	Data  []byte
}

// Decode returns the cache that Encode has produced. It is empty if the data is absent or damaged.
func Decode(data []byte) *Cache {
	c := &Cache{contents: map[string]content{}, buckets: map[any]*Bucket{}}
	if err := decode(data, &c.contents); err != nil {
		clear(c.contents)
	}

	for _, stored := range c.contents {
		c.bytes += len(stored.Data)
	}
	return c
}

func decode(data []byte, contents *map[string]content) error {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return err
	}
	if err := gob.NewDecoder(r).Decode(contents); err != nil {
		return err
	}

	// Reading to the end verifies the checksum.
	_, err = io.Copy(io.Discard, r)
	return err
}

// Encode returns the contents, without the objects that the listings show to be gone or replaced. It
// returns nil if they are the same that were decoded.
func (c *Cache) Encode() ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	current := maps.Clone(c.contents)
	maps.DeleteFunc(current, c.isOutdated)
	if !c.added && len(current) == len(c.contents) {
		return nil, nil
	}

	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	err := errors.Join(gob.NewEncoder(w).Encode(current), w.Close())
	return data.Bytes(), err
}

// isOutdated reports whether an object's directory was listed, and did not have this version of it.
// Other objects stay, because the job's next command may have other variables.
func (c *Cache) isOutdated(url string, stored content) (outdated bool) {
	for _, b := range c.buckets {
		key, here := strings.CutPrefix(url, b.url)
		if !here {
			continue
		}
		if o, ok := b.objects[key]; ok && o.stamp() == stored.Stamp {
			return false
		}
		outdated = outdated || b.hasListedAbove(key)
	}
	return outdated
}

// add stores the content of a listed object, if there is room. The caller holds mu.
func (c *Cache) add(url string, o Object, data []byte) {
	total := c.bytes + len(data) - len(c.contents[url].Data)
	identified := o.Version != "" && o.Size == int64(len(data))
	if !identified || len(data) > maxObjectBytes || total > maxBytes {
		return
	}

	c.contents[url] = content{Stamp: o.stamp(), Data: bytes.Clone(data)}
	c.bytes = total
	c.added = true
}

type (
	cacheKey     struct{}
	existenceKey struct{}
)

// With returns a context whose reads may be answered by c. If c is nil, none are.
func With(ctx context.Context, c *Cache) context.Context {
	return context.WithValue(ctx, cacheKey{}, c)
}

// From returns the context's cache, or nil.
func From(ctx context.Context) *Cache {
	c, _ := ctx.Value(cacheKey{}).(*Cache)
	return c
}

// WithoutContent returns a context for reads that only ask whether an object exists. [Bucket.Get]
// then returns any listed object as empty.
func WithoutContent(ctx context.Context) context.Context {
	return context.WithValue(ctx, existenceKey{}, true)
}
