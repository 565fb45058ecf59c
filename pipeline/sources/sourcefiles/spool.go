package sourcefiles

import (
	"cmp"
	"context"
	"io"
	"os"
	"sync"

	"github.com/clinkctl/clinkctl/internal/diskspace"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// The limits of a Spool.
const (
	spoolShare = 10 // it takes at most a tenth of the free space, which the output may need too
	// A container's limit on its temporary directory does not show as a lack of free space.
	maxDefaultSpoolBytes = 512 << 20
	maxMemorySpoolBytes  = 32 << 20
)

// Spool holds remote files from when an incremental run hashes them until it exports them, so that
// they are downloaded once. The digests cannot wait for the export: they are in the run's first
// record, and an export reads a file in parallel pieces, or only some of its columns.
//
// The files share one temporary file. Any that it lacks is read from the server again, so no failure
// of a Spool is an error. It is never evidence that a file is unchanged. A nil Spool is empty.
type Spool struct {
	dir    string
	wanted map[string]bool // the paths of the files that may be exported

	mu      sync.Mutex
	file    *os.File // nil until it is needed
	size    int64    // of the regions that were handed out
	limit   int64
	regions map[string]region // the complete files, by path
}

// region is where a Spool has one version of a file.
type region struct {
	version      string
	offset, size int64
}

// NewSpool returns a Spool for some files in dir, or in the system's temporary directory if that is "".
func NewSpool(dir string, wanted map[string]bool) *Spool {
	return &Spool{dir: dir, wanted: wanted, limit: spoolLimit(dir), regions: map[string]region{}}
}

func spoolLimit(dir string) int64 {
	location := cmp.Or(dir, os.TempDir())
	free, err := diskspace.Free(location)
	if err != nil {
		return 0
	}

	limit := free / spoolShare
	if dir == "" {
		limit = min(limit, maxDefaultSpoolBytes)
	}
	if kind, _ := vfs.OS().Kind(location); kind == "tmpfs" || kind == "ramfs" {
		limit = min(limit, maxMemorySpoolBytes)
	}
	return limit
}

type spoolKey struct{}

// WithSpool returns a context in which hashing remote files fills s.
func WithSpool(ctx context.Context, s *Spool) context.Context {
	return context.WithValue(ctx, spoolKey{}, s)
}

// UseSpool makes the store read from the context's Spool, if it has one, from now on.
func (a *Archives) UseSpool(ctx context.Context) {
	if s, ok := ctx.Value(spoolKey{}).(*Spool); ok {
		a.spool.Store(s)
	}
}

// Spool returns the store's Spool, or nil.
func (a *Archives) Spool() *Spool { return a.spool.Load() }

// Writer returns a writer for the content of a file, which never fails. The Spool has the file once
// all of it is written and keep is called.
func (s *Spool) Writer(f runstate.SourceFile) (_ io.Writer, keep func()) {
	file, at := s.reserve(f)
	if file == nil {
		return io.Discard, func() {}
	}

	w := &regionWriter{spool: s, to: io.NewOffsetWriter(file, at.offset)}
	return w, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.file == file && w.written == at.size {
			s.regions[f.Path] = at
		}
	}
}

// reserve returns the place for a file. The temporary file is nil if there is none.
func (s *Spool) reserve(f runstate.SourceFile) (*os.File, region) {
	if s == nil || !s.wanted[f.Path] || f.Version == "" {
		return nil, region{}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if f.Bytes > s.limit-s.size {
		return nil, region{}
	}

	if s.file == nil {
		file, err := spill.Create(s.dir, "clinkctl-source-")
		if err != nil {
			s.limit = 0
			return nil, region{}
		}
		s.file = file
	}

	at := region{version: f.Version, offset: s.size, size: f.Bytes}
	s.size += f.Bytes
	return s.file, at
}

// regionWriter fills a region. If the disk is full, it gives back all the space of its Spool.
type regionWriter struct {
	spool   *Spool
	to      io.Writer
	written int64
}

func (w *regionWriter) Write(p []byte) (int, error) {
	n, err := w.to.Write(p)
	w.written += int64(n)
	if err != nil {
		w.spool.Close()
	}
	return len(p), nil
}

// Has reports whether the Spool has any version of a file.
func (s *Spool) Has(path string) bool {
	if s == nil {
		return false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.regions[path]
	return ok
}

// open returns the content of one version of a file, or nil.
func (s *Spool) open(path, version string) *io.SectionReader {
	if s == nil {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.regions[path]
	if !ok || at.version != version {
		return nil
	}
	return io.NewSectionReader(s.file, at.offset, at.size)
}

// Start returns up to n bytes from the start of the file that has a fingerprint. If the Spool has
// anything else under that path, it drops it and returns false.
func (s *Spool) Start(o stage.Object, n int64) (start []byte, ok bool) {
	content := s.open(o.Path, o.Version)
	if content != nil && hasFingerprint(content, o) {
		start = make([]byte, min(n, o.Size))
		if read, _ := content.ReadAt(start, 0); read == len(start) {
			return start, true
		}
	}

	s.Drop(o.Path)
	return nil, false
}

// hasFingerprint reports whether content has an object's size and, if those are known, its first and
// last blocks. A version over SFTP misses a change within the same second.
func hasFingerprint(content *io.SectionReader, o stage.Object) bool {
	if content.Size() != o.Size {
		return false
	}
	if o.First == "" {
		return true
	}

	block := make([]byte, min(o.Size, stage.FingerprintBlock))
	hasBlock := func(offset int64, digest string) bool {
		read, _ := content.ReadAt(block, offset)
		return runstate.DigestOf(block[:read]) == digest
	}
	return hasBlock(0, o.First) && hasBlock(o.Size-int64(len(block)), o.Last)
}

// Drop makes later reads of a file go to the server.
func (s *Spool) Drop(path string) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.regions, path)
}

// Close empties the Spool for good, and frees its space. Readers that are still open fail.
func (s *Spool) Close() {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	spill.Close(s.file)
	s.file = nil
	s.limit = 0
	clear(s.regions)
}

// spooledFile reads a file from a Spool.
type spooledFile struct{ *io.SectionReader }

func (spooledFile) Close() error { return nil }
