package spool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/clinkctl/clinkctl/runstate"
)

// OpenIntermittently is Open for one of many files that are read side by side. The Reader holds at
// most maxBuffer bytes, and has the file open only while it fetches them.
func (d Dir) OpenIntermittently(ctx context.Context, h runstate.Handle, maxBuffer int) (*Reader, error) {
	pin := d.pinLocal
	if d.shared != nil {
		pin = d.shared.pin
	}
	openAt, err := pin(ctx, h)
	if err != nil {
		return nil, err
	}

	file := &intermittentFile{openAt: openAt, size: h.Bytes}
	return newReader(ctx, h, io.NopCloser(file), int(min(h.Bytes, int64(maxBuffer)))), nil
}

// opener opens a verified file at an offset. It fails if the file has been replaced.
type opener func(offset int64) (io.ReadCloser, error)

// pinLocal verifies a local file, and returns its opener.
func (d Dir) pinLocal(ctx context.Context, h runstate.Handle) (opener, error) {
	path := d.Path(h)
	verified, err := os.Stat(path)
	if err != nil {
		return nil, lostIfAbsent(path, err)
	}

	openAt := func(offset int64) (io.ReadCloser, error) {
		file, err := os.Open(path)
		if err != nil {
			return nil, lostIfAbsent(path, err)
		}

		now, err := file.Stat()
		if err == nil && !(os.SameFile(verified, now) && verified.ModTime().Equal(now.ModTime())) {
			err = fmt.Errorf("%w: %s has changed while it was read", ErrLost, path)
		}
		if err == nil {
			_, err = file.Seek(offset, io.SeekStart)
		}
		if err != nil {
			return nil, errors.Join(err, file.Close())
		}
		return file, nil
	}
	return openAt, d.Verify(ctx, h)
}

// intermittentFile opens a file for each call of Read.
type intermittentFile struct {
	openAt       opener
	offset, size int64
}

func (f *intermittentFile) Read(data []byte) (int, error) {
	if f.offset == f.size {
		return 0, io.EOF
	}

	file, err := f.openAt(f.offset)
	if err != nil {
		return 0, err
	}
	defer file.Close()

	n, err := io.ReadFull(file, data[:min(int64(len(data)), f.size-f.offset)])
	f.offset += int64(n)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}
