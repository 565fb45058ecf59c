package spill

import (
	"bytes"
	"io"
	"os"
	"runtime"
)

// bufferBytes is the most that a Buffer holds in memory while it can use a file.
const bufferBytes = 4 << 20

// Buffer holds bytes that are written once and then read at any offset, also concurrently. A large
// one moves to a temporary file. Whatever that file cannot take stays in memory, so the writer must
// limit the size. The zero value is empty.
//
// A Buffer that has several owners need not be closed: its file goes when it is garbage collected.
type Buffer struct {
	Dir string // see Create

	file     *os.File // has the first fileSize bytes
	fileSize int64
	rest     bytes.Buffer
	failed   bool // the file cannot be created or extended
}

// Write appends p. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	isLarge := b.Size()+int64(len(p)) > bufferBytes
	if !isLarge || !b.store(p) {
		return b.rest.Write(p)
	}
	return len(p), nil
}

// store appends the bytes in memory and then p to the file, and reports whether it could.
func (b *Buffer) store(p []byte) bool {
	// Windows cannot unlink an open file, so that of an unclosed Buffer would outlive the process.
	if b.failed || runtime.GOOS == "windows" {
		return false
	}

	var err error
	if b.file == nil {
		b.file, err = Create(b.Dir, "clinkctl-buffer-")
	}
	if err == nil {
		_, err = b.file.Write(b.rest.Bytes())
	}
	if err == nil {
		_, err = b.file.Write(p)
	}
	if err != nil { // it costs only memory
		b.failed = true
		return false
	}

	b.fileSize = b.Size() + int64(len(p))
	b.rest = bytes.Buffer{}
	return true
}

// Size returns the number of bytes written.
func (b *Buffer) Size() int64 { return b.fileSize + int64(b.rest.Len()) }

// ReadAt implements io.ReaderAt.
func (b *Buffer) ReadAt(p []byte, offset int64) (int, error) {
	if offset >= b.fileSize || offset < 0 {
		return bytes.NewReader(b.rest.Bytes()).ReadAt(p, offset-b.fileSize)
	}

	n, err := b.file.ReadAt(p[:min(int64(len(p)), b.fileSize-offset)], offset)
	if err != nil {
		return n, err
	}

	n += copy(p[n:], b.rest.Bytes())
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// From returns a reader of the bytes from an offset on.
func (b *Buffer) From(offset int64) io.Reader { return io.NewSectionReader(b, offset, b.Size()-offset) }

// Close releases the file at once.
func (b *Buffer) Close() { Close(b.file) }
