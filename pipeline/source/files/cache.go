package files

import "sync"

// The bytes of remote files that a source keeps in memory.
const (
	planningBytes  = 16 << 20 // from planning, for the first files
	readAheadBytes = 16 << 20 // for the files that the subtasks read next
)

// entryBytes is the memory that an entry of the cache takes beside the file's bytes.
const entryBytes = 256

// fileEnds is the first and the last bytes of one version of a file. They are never modified.
type fileEnds struct {
	version string
	size    int64 // of the file
	start   []byte
	footer  []byte
	isAhead bool // ReadAhead has fetched all that it will
}

func (e fileEnds) isWhole() bool { return int64(len(e.start)) == e.size }

func (e fileEnds) memory() int64 { return int64(len(e.start)+len(e.footer)) + entryBytes }

// cache holds the ends of remote files until their rows are read. It is never evidence that a file
// is unchanged: Check asks the store.
type cache struct {
	mu     sync.Mutex
	byPath map[string]fileEnds
	bytes  int64

	endsWithLine sync.Map // the versions of small files that end with a whole line, by path; they outlast byPath
}

func newCache() *cache { return &cache{byPath: map[string]fileEnds{}} }

func (c *cache) get(path, version string) (fileEnds, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	ends, ok := c.byPath[path]
	if !ok || ends.version != version {
		return fileEnds{}, false
	}
	return ends, true
}

// put adds or replaces an entry, unless the cache would then have more than limit bytes.
func (c *cache) put(path string, ends fileEnds, limit int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	total := c.bytes + ends.memory()
	if old, ok := c.byPath[path]; ok {
		total -= old.memory()
	}
	if total <= limit {
		c.byPath[path] = ends
		c.bytes = total
	}
}

func (c *cache) drop(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if old, ok := c.byPath[path]; ok {
		c.bytes -= old.memory()
		delete(c.byPath, path)
	}
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
