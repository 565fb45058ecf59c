package spool

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	prefixBytes = 4         // the size of the length that precedes each record
	bufferBytes = 256 << 10 // the largest read buffer
)

// ErrLost means that a file is missing or damaged. It matches stage.ErrRestage, which asks for the
// rows to be staged again.
var ErrLost error = lostError{}

type lostError struct{}

func (lostError) Error() string        { return "the spool file is missing or damaged" }
func (lostError) Is(target error) bool { return target == stage.ErrRestage }

// Dir holds the files of one sink. Several sinks and processes may share a directory.
type Dir struct {
	path, sink string  // the directory, and the digest of the sink's identity
	shared     *shared // nil if the directory is local
}

// At returns the spool of the sink with the given identity, in the local directory or shared staging
// location that the place names. It does no I/O.
func At(at stage.Place, identity string) Dir {
	d := New(at.Spool, identity)
	if strings.Contains(at.Spool, "://") {
		d.shared = &shared{url: strings.TrimSuffix(at.Spool, "/"), backend: at.SpoolBackend, sink: d.sink}
	}
	return d
}

// New returns the spool of the sink with the given identity, in a local directory. It does no I/O.
func New(path, identity string) Dir {
	return Dir{path: path, sink: fmt.Sprintf("%.8x", sha256.Sum256([]byte(identity)))}
}

// prefix returns how the names of this sink's local files of a run begin, including temporary ones.
func (d Dir) prefix(run runstate.Token) string { return string(run) + "." + d.sink + "." }

// Path returns the location of a handle's file.
func (d Dir) Path(h runstate.Handle) string {
	if d.shared != nil {
		return d.shared.path(h)
	}
	a, _ := runstate.ParseName(h.Name) // an invalid name gives a path that no file has
	return filepath.Join(d.path, fmt.Sprintf("%s%d.%s", d.prefix(a.Run), h.Attempt, url.PathEscape(h.Name)))
}

// Verify returns ErrLost unless the handle's file exists and has the journaled digest.
func (d Dir) Verify(ctx context.Context, h runstate.Handle) error {
	if d.shared != nil {
		_, _, err := d.shared.verify(ctx, h)
		return err
	}

	r, err := d.Open(ctx, h)
	if err != nil {
		return err
	}
	return r.Close()
}

// Open opens a handle's file at its first record. It first reads the whole file, and returns
// ErrLost if the file is missing or does not have the digest that the journal recorded. In shared
// staging, it skips that first read for a version of the file that it has already verified.
func (d Dir) Open(ctx context.Context, h runstate.Handle) (*Reader, error) {
	if d.shared != nil {
		return d.shared.open(ctx, h)
	}

	f, err := os.Open(d.Path(h))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s does not exist", ErrLost, d.Path(h))
	}
	if err != nil {
		return nil, err
	}

	// ReadAt leaves the file's offset at the start, where the Reader begins.
	digest := runstate.NewHasher()
	buf := make([]byte, bufferFor(h))
	for at := int64(0); err == nil; at += int64(len(buf)) {
		if err = ctx.Err(); err == nil {
			var n int
			n, err = f.ReadAt(buf, at)
			_, _ = digest.Write(buf[:n]) // cannot fail
			stall.From(ctx).Advance()
		}
	}

	if err == io.EOF {
		if digest.Digest() == h.Digest {
			r := newReader(ctx, h, f, len(buf))
			r.record = buf
			return r, nil
		}
		err = fmt.Errorf("%w: %s does not match the journaled digest", ErrLost, f.Name())
	}
	return nil, errors.Join(err, f.Close())
}

// bufferFor returns the size in bytes of a file's read buffer. It depends on the file's size, to
// keep the buffers small in a run of many small tables.
func bufferFor(h runstate.Handle) int { return int(min(bufferBytes, max(h.Bytes, 0)+4096)) }

// Reader reads the records of a file. They count as loaded, unless it was opened with
// loading.Uncounted.
type Reader struct {
	file   io.Closer
	in     *bufio.Reader
	record []byte // holds a record that was not wholly in the buffer of in

	progress progress
}

// newReader returns a Reader that reads a handle's file through a buffer of size bytes.
func newReader(ctx context.Context, h runstate.Handle, file io.ReadCloser, size int) *Reader {
	return &Reader{
		file:     file,
		in:       bufio.NewReaderSize(file, size),
		record:   make([]byte, prefixBytes),
		progress: newProgress(ctx, h),
	}
}

// Next returns the next record, which is valid until the next call, or io.EOF after the last.
func (r *Reader) Next() ([]byte, error) {
	record, err := r.next()
	if err == nil {
		r.progress.add(record)
	}
	return record, err
}

func (r *Reader) next() ([]byte, error) {
	// If the whole record is already buffered, return it without copying.
	if buffered, _ := r.in.Peek(r.in.Buffered()); len(buffered) >= prefixBytes {
		if end := prefixBytes + int(binary.BigEndian.Uint32(buffered)); end <= len(buffered) {
			_, err := r.in.Discard(end)
			return buffered[prefixBytes:end:end], err
		}
	}

	// Otherwise copy it into r.record. The file may end before a length, but not after one.
	prefix := r.record[:prefixBytes]
	if _, err := io.ReadFull(r.in, prefix); err != nil {
		return nil, err
	}

	size := int(binary.BigEndian.Uint32(prefix))
	r.record = slices.Grow(r.record[:0], size)[:size]
	_, err := io.ReadFull(r.in, r.record)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return r.record, err
}

// Close closes the file.
func (r *Reader) Close() error { return r.file.Close() }

// Remove deletes a handle's file. It is idempotent.
func (d Dir) Remove(h runstate.Handle) error {
	if d.shared != nil {
		return d.shared.remove(h)
	}
	return ignoreAbsent(os.Remove(d.Path(h)))
}

// Sweep deletes this sink's files of a run, complete or not, except those of the live handles.
func (d Dir) Sweep(run runstate.Token, live []runstate.Handle) error {
	if d.shared != nil {
		return d.shared.sweep(run, live)
	}

	entries, err := os.ReadDir(d.path)
	if err != nil {
		return ignoreAbsent(err)
	}

	keep := map[string]bool{}
	for _, h := range live {
		keep[d.Path(h)] = true
	}

	for _, e := range entries {
		path := filepath.Join(d.path, e.Name())
		if strings.HasPrefix(e.Name(), d.prefix(run)) && !keep[path] {
			err = errors.Join(err, ignoreAbsent(os.Remove(path)))
		}
	}
	return err
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
