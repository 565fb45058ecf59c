//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"io"

	icebergio "github.com/apache/iceberg-go/io"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// peekBytes is how much of a Parquet file is fetched by the request that learns its size.
const peekBytes = 128 << 10

// wholeReader is a stage.Store that reads a whole file with fewer requests than Open takes.
type wholeReader interface {
	ReadFile(ctx context.Context, path string) ([]byte, error)
}

// readFile returns the content of a file in or below a directory. The caller must not modify it.
func (s *storage) readFile(ctx context.Context, parent, name string) ([]byte, error) {
	location := parent + "/" + name
	if data, ok := s.recall(location); ok {
		return data, nil
	}

	store, dir, err := s.store(ctx, parent)
	if err != nil {
		return nil, err
	}
	data, err := readWhole(ctx, store, dir+"/"+name)
	if err == nil {
		s.remember(location, data)
	}
	return data, err
}

func readWhole(ctx context.Context, store stage.Store, path string) ([]byte, error) {
	if whole, ok := store.(wholeReader); ok {
		return whole.ReadFile(ctx, path)
	}

	r, err := store.Open(ctx, path, "", 0)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// openLoaded reads a file into memory.
func (s *storage) openLoaded(ctx context.Context, location string) (icebergio.File, error) {
	parent, name := split(location)
	data, err := s.readFile(ctx, parent, name)
	if err != nil {
		return nil, err
	}
	return loadedFile{bytes.NewReader(data)}, nil
}

// openParquet reads a small file into memory, and a large one by ranges if the store can.
func (s *storage) openParquet(ctx context.Context, location string) (icebergio.File, error) {
	if data, ok := s.recall(location); ok {
		return loadedFile{bytes.NewReader(data)}, nil
	}

	parent, name := split(location)
	store, dir, err := s.store(ctx, parent)
	if err != nil {
		return nil, err
	}

	var object stage.Object
	var start []byte
	if peeker, ok := store.(features.Peeker); ok {
		object, start, err = peeker.Peek(ctx, dir+"/"+name, peekBytes)
	} else {
		object, err = store.Stat(ctx, dir+"/"+name)
	}
	switch {
	case err != nil:
		return nil, err
	case object.Size == int64(len(start)):
		s.remember(location, start)
		return loadedFile{bytes.NewReader(start)}, nil
	case object.Size <= maxLoadedBytes:
		return s.openLoaded(ctx, location)
	}

	r, err := store.Open(ctx, dir+"/"+name, "", 0)
	if err != nil {
		return nil, err
	}
	if ranges, ok := r.(io.ReaderAt); ok {
		return rangedFile{io.NewSectionReader(ranges, 0, object.Size), r}, nil
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	return loadedFile{bytes.NewReader(data)}, err
}

// publishedFile is a data file or key file of a run.
type publishedFile struct {
	ctx     context.Context
	storage *storage
	dir     string
	handle  runstate.Handle
}

// open reads the file from an offset.
func (f publishedFile) open(offset int64) (io.ReadCloser, error) {
	if f.handle.Bytes <= maxLoadedBytes && bucketOf(f.dir) != "" {
		data, err := f.storage.readFile(f.ctx, f.dir, f.handle.Name)
		return io.NopCloser(io.NewSectionReader(bytes.NewReader(data), offset, int64(len(data)))), err
	}

	store, dir, err := f.storage.store(f.ctx, f.dir)
	if err != nil {
		return nil, err
	}
	return store.Open(f.ctx, dir+"/"+f.handle.Name, "", offset)
}

func (f publishedFile) ReadAt(p []byte, offset int64) (int, error) {
	r, err := f.open(offset)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return io.ReadFull(r, p)
}
