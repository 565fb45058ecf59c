package spool

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"

	"github.com/clinkctl/clinkctl/runstate"
)

// CanFollow reports whether Follow supports the file. It must be local, and Windows could not rename it
// while it is open.
func (w *Writer) CanFollow() bool { return w.upload == nil && runtime.GOOS != "windows" }

// Follow returns a Reader of all the file's records, including those that are appended later. It may be
// called once, before Prepare. The Writer never waits for the Reader.
//
// The Reader waits for more records until Prepare is called or ctx ends. Its records are verified only
// at the end: it returns ErrLost in place of io.EOF unless it has read exactly what was written.
func (w *Writer) Follow(ctx context.Context) (*Reader, error) {
	file, err := os.Open(w.path)
	if err != nil {
		return nil, err
	}

	w.follower = &follower{ctx: ctx, file: file, read: runstate.NewHasher(), changed: make(chan struct{}, 1), size: w.Size()}
	unsized := runstate.Handle{Sink: w.handle.Sink, Name: w.handle.Name}
	return newReader(ctx, unsized, w.follower, bufferBytes), nil
}

// follower is an io.ReadCloser of a file that is being written.
type follower struct {
	ctx    context.Context
	file   *os.File
	offset int64
	read   *runstate.Hasher // of the bytes before offset

	changed chan struct{} // signals a call of announce
	mu      sync.Mutex    // guards the fields below
	size    int64
	digest  string // "" until the file is complete
}

// announce reports the file's size and, once it is complete, its digest. It accepts a nil follower.
func (f *follower) announce(size int64, digest string) {
	if f == nil {
		return
	}

	f.mu.Lock()
	f.size = size
	f.digest = digest
	f.mu.Unlock()

	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// await returns the file's state once it has unread bytes or is complete.
func (f *follower) await() (size int64, digest string, _ error) {
	for f.ctx.Err() == nil {
		f.mu.Lock()
		size, digest = f.size, f.digest
		f.mu.Unlock()
		if f.offset < size || digest != "" {
			return size, digest, nil
		}

		select {
		case <-f.changed:
		case <-f.ctx.Done():
		}
	}
	return 0, "", f.ctx.Err()
}

func (f *follower) Read(p []byte) (int, error) {
	size, digest, err := f.await()
	if err != nil {
		return 0, err
	}

	if f.offset == size {
		if f.read.Digest() != digest {
			return 0, fmt.Errorf("%w: %s does not match what was written", ErrLost, f.file.Name())
		}
		return 0, io.EOF
	}

	n, err := f.file.ReadAt(p[:min(int64(len(p)), size-f.offset)], f.offset)
	if err == io.EOF {
		return 0, fmt.Errorf("%w: %s was truncated", ErrLost, f.file.Name())
	}
	_, _ = f.read.Write(p[:n]) // cannot fail
	f.offset += int64(n)
	return n, err
}

func (f *follower) Close() error { return f.file.Close() }
