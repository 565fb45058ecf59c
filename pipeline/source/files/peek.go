package files

import (
	"bytes"
	"context"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	// startBytes is what detection needs of a file. The last byte shows whether more follows.
	startBytes = sampleBytes + 1
	// peekWholeBytes is the size up to which planning fetches a file at once, if it needs all of it.
	peekWholeBytes = 1 << 20
)

// isRemote reports whether a file is read straight from a store that can peek, as all servers can.
func (s *fileSource) isRemote(name string) bool {
	isZip := sourcefiles.IsArchive(name) || sourcefiles.IsEntry(name)
	_, peeks := s.store.Store.(features.Peeker)
	return peeks && !isZip
}

// peek fingerprints a file. Of a remote one, it also returns up to n bytes from the start.
func (s *fileSource) peek(ctx context.Context, name string, n int64) (stage.Object, fileEnds, error) {
	if !s.isRemote(name) {
		o, err := s.store.Fingerprint(ctx, name)
		return o, fileEnds{version: o.Version, size: o.Size}, err
	}

	if spool := s.store.Spool(); spool.Has(name) {
		o, err := s.store.Fingerprint(ctx, name)
		if err != nil {
			return o, fileEnds{}, err
		}
		stall.From(ctx).Advance()

		if start, ok := spool.Start(o, n); ok {
			return o, fileEnds{version: o.Version, size: o.Size, start: start}, nil
		}
	}

	o, start, err := features.Peek(ctx, s.store.Store, name, n)
	if err != nil {
		return o, fileEnds{}, err
	}
	stall.From(ctx).Advance()

	ends := fileEnds{version: o.Version, size: o.Size, start: start}
	if len(start) > 0 && ends.isWhole() {
		s.store.NoteReadWhole(ctx, name)
		if endsLine(start[len(start)-1]) {
			s.cache.endsWithLine.Store(name, o.Version)
		}
	}
	return o, ends, nil
}

// peekStart is peek for the bytes that planning needs.
func (s *fileSource) peekStart(ctx context.Context, name string) (stage.Object, fileEnds, error) {
	n := int64(startBytes)
	if !s.store.MayOverlap(name) { // only a whole file can show that the server keeps its files
		n = peekWholeBytes
	}
	o, ends, err := s.peek(ctx, name, n)

	// Of a table, only the magic number is at the start.
	needed := startBytes
	if _, isTable := s.layout.(table); isTable {
		needed = glanceBytes
	}
	if !ends.isWhole() && len(ends.start) > needed {
		ends.start = bytes.Clone(ends.start[:needed])
	}
	return o, ends, err
}

// cached returns what the cache has of the version of a file that reads must find.
func (s *fileSource) cached(path string) (fileEnds, bool) {
	return s.cache.get(path, s.version(path))
}

// isCachedWhole reports whether a file can be read without a request.
func (s *fileSource) isCachedWhole(path string) bool {
	ends, ok := s.cached(path)
	return ok && ends.isWhole()
}
