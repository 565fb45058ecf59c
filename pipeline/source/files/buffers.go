package files

import (
	"bufio"
	"io"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/format"
)

// smallFile is the stored size below which a file does not get a block-sized buffer of its own.
const smallFile = format.BlockSize / 4

// buffers holds the large buffers that a source's files use in turn.
type buffers struct {
	chunks  sync.Pool // of *[]byte
	readers sync.Pool // of *bufio.Reader
}

// nextChunk is chunker.Next for a chunk of f. A chunker needs room for a whole block, so the records
// of a small file are read in a shared buffer and copied to buf.
func (s *fileSource) nextChunk(f file, chunker *format.Chunker, buf []byte, limit format.Limit) (format.Chunk, error) {
	if f.Size >= smallFile {
		return chunker.Next(buf, limit)
	}
	shared, ok := s.buffers.chunks.Get().(*[]byte)
	if !ok {
		shared = new(make([]byte, 0, format.BlockSize+2*format.Slack))
	}
	defer s.buffers.chunks.Put(shared)
	chunk, err := chunker.Next(*shared, limit)
	if err == nil {
		chunk.Data = append(slices.Grow(buf[:0], len(chunk.Data)+format.Slack), chunk.Data...)
	}
	return chunk, err
}

// reader buffers r until release is called. A decompressor adopts that buffer instead of allocating one.
func (b *buffers) reader(r io.Reader) (_ io.Reader, release func()) {
	buffered, ok := b.readers.Get().(*bufio.Reader)
	if !ok {
		buffered = bufio.NewReaderSize(nil, format.BlockSize)
	}
	buffered.Reset(r)
	return buffered, func() {
		buffered.Reset(nil)
		b.readers.Put(buffered)
	}
}
