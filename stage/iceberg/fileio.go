//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/url"
	"strings"
	"sync"

	icebergio "github.com/apache/iceberg-go/io"
	"github.com/clinkctl/clinkctl/stage"
)

// fileIO lets iceberg-go read and write table metadata through the file backends, which make each
// file durable before the catalog points to it.
type fileIO struct {
	ctx     context.Context
	storage *storage
}

type storageKey struct{}

// attach makes catalog calls under the returned context use s.
func (s *storage) attach(ctx context.Context) context.Context {
	registerSchemes()
	return context.WithValue(ctx, storageKey{}, s)
}

// registerSchemes fills the library's global registry, the only source of I/O for its SQL catalog.
var registerSchemes = sync.OnceFunc(func() {
	for _, scheme := range []string{"", "file", "s3", "s3a", "s3n", "gs", "az", "abfs", "abfss", "wasb", "wasbs", "hdfs", "webhdfs"} {
		icebergio.Unregister(scheme)
		icebergio.Register(scheme, func(ctx context.Context, _ *url.URL, _ map[string]string) (icebergio.IO, error) {
			if s, ok := ctx.Value(storageKey{}).(*storage); ok {
				return fileIO{ctx, s}, nil
			}
			if scheme == "" || scheme == "file" {
				return icebergio.LocalFS{}, nil
			}
			return nil, icebergio.ErrIOSchemeNotFound
		})
	}
})

func (f fileIO) Open(location string) (icebergio.File, error) {
	if err := stopIfCached(f.ctx, location, nil); err != nil {
		return nil, err
	}
	if strings.HasSuffix(location, ".parquet") {
		return f.storage.openParquet(f.ctx, location)
	}
	return f.storage.openLoaded(f.ctx, location)
}

func (f fileIO) Create(location string) (icebergio.FileWriter, error) {
	w := &bufferedFile{}
	w.flush = sync.OnceValue(func() error { return f.WriteFile(location, w.Bytes()) })
	return w, nil
}

func (f fileIO) WriteFile(location string, data []byte) error {
	return f.modify(location, func(dir stage.Directory, name string) error {
		err := dir.PutNote(f.ctx, name, data)
		if err == nil {
			f.storage.remember(location, data)
		}

		// After a lost reply, the file exists and has this content.
		if errors.Is(err, fs.ErrExist) {
			if stored, err := dir.Note(f.ctx, name); err != nil || bytes.Equal(stored, data) {
				return err
			}
		}
		return err
	})
}

func (f fileIO) Remove(location string) error {
	f.storage.shared.files.remove(f.storage.cacheKey(location))
	return f.modify(location, func(dir stage.Directory, name string) error { return dir.Remove(f.ctx, name) })
}

// modify calls change with the directory and name of a file. If the directory has lost its ID file, it
// opens the directory again and retries once.
func (f fileIO) modify(location string, change func(dir stage.Directory, name string) error) error {
	parent, name := split(location)
	for retried := false; ; retried = true {
		dir, err := f.storage.directory(f.ctx, parent, true)
		if err == nil {
			err = change(dir, name)
		}
		if retried || !f.storage.lostID(parent, err) {
			return err
		}
	}
}

type rangedFile struct {
	*io.SectionReader
	io.Closer
}

func (rangedFile) Stat() (fs.FileInfo, error) { return nil, errors.ErrUnsupported }

type loadedFile struct{ *bytes.Reader }

func (loadedFile) Stat() (fs.FileInfo, error) { return nil, errors.ErrUnsupported }
func (loadedFile) Close() error               { return nil }

type bufferedFile struct {
	bytes.Buffer
	flush func() error
}

func (f *bufferedFile) Close() error { return f.flush() }
