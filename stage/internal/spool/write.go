package spool

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// writeBackBytes is the number of bytes after which the operating system is asked to start writing
// to disk, so that Prepare has little to wait for. It must be a power of two.
const writeBackBytes = 8 << 20

// Buffer collects records in memory. The zero value is empty.
type Buffer struct {
	Data    []byte // the records as in a file, each preceded by its length
	Records int64
}

// Add adds a record.
func (b *Buffer) Add(record []byte) {
	start := b.Begin()
	b.Data = append(b.Data, record...)
	b.End(start)
}

// Begin starts a record. The caller appends its content to Data and passes the result to End.
func (b *Buffer) Begin() (start int) {
	b.Data = binary.BigEndian.AppendUint32(b.Data, 0)
	return len(b.Data)
}

// End completes the record whose content is Data[start:].
func (b *Buffer) End(start int) {
	binary.BigEndian.PutUint32(b.Data[start-prefixBytes:], uint32(len(b.Data)-start))
	b.Records++
}

// All iterates over the records.
func (b *Buffer) All() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := b.Data; len(rest) > 0; {
			end := prefixBytes + int(binary.BigEndian.Uint32(rest))
			if !yield(rest[prefixBytes:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}

// Reset empties the buffer and keeps its memory.
func (b *Buffer) Reset() { b.Data, b.Records = b.Data[:0], 0 }

// Writer writes one file. It ends with Prepare or Discard; Discard may also follow Prepare.
type Writer struct {
	dir    Dir
	upload *upload // for shared staging, in place of file and path
	file   vfs.File
	path   string // temporary until Prepare
	digest *runstate.Hasher
	handle runstate.Handle

	follower *follower // nil unless Follow was called
}

// Create starts the spool file of an artifact. A local file is readable only by its owner, and has
// a temporary name until Prepare.
func (d Dir) Create(a runstate.Artifact) (*Writer, error) {
	h := runstate.Handle{Name: a.Name(), Sink: a.Sink, Attempt: a.Attempt, Subtask: a.Subtask, Checkpoint: a.Checkpoint}
	if d.shared != nil {
		upload, err := d.shared.create(h)
		if err != nil {
			return nil, fmt.Errorf("create a spool file in %s: %w", d.path, err)
		}
		return &Writer{dir: d, upload: upload, digest: runstate.NewHasher(), handle: h}, nil
	}

	if d.path == "" {
		return nil, stage.Refuse(errors.New("there is no spool directory; set `staging` to a local directory"))
	}

	var f *os.File
	_, err := vfs.MkdirAll(vfs.OS(), d.path)
	if err == nil {
		f, err = os.CreateTemp(d.path, d.prefix(a.Run)+"*.tmp")
	}
	if err != nil {
		return nil, fmt.Errorf("create a spool file: %w; set `staging` to a writable directory", err)
	}
	defer f.Close()

	// Reopen the file through vfs, which cannot create private files, but has WriteBack.
	file, err := vfs.OS().OpenAppend(f.Name())
	if err != nil {
		return nil, errors.Join(err, os.Remove(f.Name()))
	}
	return &Writer{dir: d, file: file, path: f.Name(), digest: runstate.NewHasher(), handle: h}, nil
}

// Append writes a buffer's records. It does not keep the buffer.
func (w *Writer) Append(b *Buffer) error {
	_, _ = w.digest.Write(b.Data) // cannot fail
	w.handle.Bytes += int64(len(b.Data))
	w.handle.Rows += b.Records

	if w.upload != nil {
		_, err := w.upload.file.Write(b.Data)
		return err
	}

	if _, err := w.file.Write(b.Data); err != nil {
		return err
	}
	w.follower.announce(w.Size(), "")

	// Start writing to disk if this buffer has reached another multiple of writeBackBytes.
	if end := w.Size() &^ (writeBackBytes - 1); end > w.Size()-int64(len(b.Data)) {
		w.file.WriteBack(end)
	}
	return nil
}

// Size returns the bytes written so far.
func (w *Writer) Size() int64 { return w.handle.Bytes }

// Rows returns the number of records written so far.
func (w *Writer) Rows() int64 { return w.handle.Rows }

// Digest returns the digest of the bytes written so far.
func (w *Writer) Digest() string { return w.digest.Digest() }

// Prepare makes the file durable under its final name, and returns the handle by which it can be
// read. The caller sets Place, Backend and Payload in the handle.
func (w *Writer) Prepare() (runstate.Handle, error) {
	w.handle.Digest = w.Digest()
	if w.upload != nil {
		return w.handle, w.upload.finish(w.handle)
	}

	w.follower.announce(w.Size(), w.handle.Digest)
	if err := errors.Join(w.file.Sync(), w.file.Close()); err != nil {
		return runstate.Handle{}, err
	}

	// Two processes that rebuild one artifact may replace each other's identical copy.
	if err := os.Rename(w.path, w.dir.Path(w.handle)); err != nil {
		return runstate.Handle{}, err
	}
	w.path = w.dir.Path(w.handle)
	if err := vfs.OS().SyncDir(filepath.Dir(w.path)); err != nil && !errors.Is(err, vfs.ErrUnsupported) {
		return runstate.Handle{}, err
	}
	return w.handle, nil
}

// Discard deletes the file.
func (w *Writer) Discard() error {
	if w.upload != nil {
		return w.upload.discard(w.handle)
	}

	_ = w.file.Close() // Prepare may have closed it, and the content no longer matters
	return ignoreAbsent(os.Remove(w.path))
}
