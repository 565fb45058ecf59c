//go:build !slim

package iceberg

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/clinkctl/clinkctl/stage"
)

// A table's files never change, so one that was read or written need not be fetched again. The cache
// never decides which files the table has, or whether a file exists: the catalog and the storage do.

const (
	maxCacheBytes  = 32 << 20
	maxCachedFiles = 1 << 15

	// maxLoadedBytes is the size up to which a file is cached, and a Parquet file is read in one piece.
	maxLoadedBytes = 1 << 20

	// maxCopiedBytes is the size up to which a staged file is cached. Many can be open at once.
	maxCopiedBytes = 64 << 10
)

// fileCache holds the most recently used small files. It is safe for concurrent use.
type fileCache struct {
	owners atomic.Int64 // the last number that a storage has taken

	mu    sync.Mutex
	files *simplelru.LRU[fileKey, []byte]
	size  int
}

type fileKey struct {
	owner    int64 // 0 if any storage may use the file
	location string
}

func newFileCache() *fileCache {
	c := &fileCache{}
	evicted := func(_ fileKey, data []byte) { c.size -= len(data) }
	c.files, _ = simplelru.NewLRU(maxCachedFiles, evicted) // the size is valid
	return c
}

// get returns a file's content, which the caller must not modify.
func (c *fileCache) get(key fileKey) ([]byte, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.files.Get(key)
}

// put stores a copy of a remote file, unless it is too large.
func (c *fileCache) put(key fileKey, data []byte) {
	if len(data) > maxLoadedBytes || bucketOf(key.location) == "" {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.Remove(key)
	c.files.Add(key, bytes.Clone(data))
	c.size += len(data)
	for c.size > maxCacheBytes {
		c.files.RemoveOldest()
	}
}

func (c *fileCache) remove(key fileKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files.Remove(key)
}

// cacheKey returns the key of a file. A command opens a table several times, and needs its metadata
// each time. Other files serve only one sink, so that a worker's next run notices if one is lost.
func (s *storage) cacheKey(location string) fileKey {
	if strings.HasSuffix(location, ".metadata.json") {
		return fileKey{location: location}
	}
	return fileKey{owner: s.owner, location: location}
}

// remember caches a file that the storage has.
func (s *storage) remember(location string, data []byte) {
	s.shared.files.put(s.cacheKey(location), data)
}

// recall returns a cached file.
func (s *storage) recall(location string) ([]byte, bool) {
	return s.shared.files.get(s.cacheKey(location))
}

// setsStorageClass reports whether the job chooses a storage class for data files. That may be an archive, so
// only reading them shows that they can be read.
func (s *storage) setsStorageClass() bool {
	return slices.ContainsFunc(s.backends, func(b stage.Backend) bool {
		given, _ := s.options[b.Name].(map[string]any)
		return given["storage_class"] != nil || given["access_tier"] != nil
	})
}

// smallCopy keeps what is written to it, unless that exceeds maxCopiedBytes.
type smallCopy struct {
	data     []byte
	exceeded bool
}

func (c *smallCopy) Write(p []byte) (int, error) {
	if c.exceeded || len(c.data)+len(p) > maxCopiedBytes {
		*c = smallCopy{exceeded: true}
	} else {
		c.data = append(c.data, p...)
	}
	return len(p), nil
}
