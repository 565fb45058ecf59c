// Package gunzip reads the members of a gzip file (RFC 1952) one by one. Unlike the library's own loop, it
// accepts padding, and notices a bgzip file that was cut between two members.
package gunzip

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// ErrNoEndMarker follows the data of a bgzip file whose last member is not empty. That format (BGZF,
// in section 4.1 of the SAM specification) ends with an empty member, so that truncation shows.
var ErrNoEndMarker = errors.New("the bgzip end-of-file marker is missing")

// Reader decompresses any number of members. Its errors are ErrNoEndMarker and those of the gzip and
// flate libraries.
type Reader struct {
	in      *bufio.Reader
	member  gzip.Reader
	hasData bool // the current member is not empty
	err     error
}

var readers = sync.Pool{New: func() any { return new(Reader) }}

// NewReader reads the first header.
func NewReader(in *bufio.Reader) (*Reader, error) {
	r := readers.Get().(*Reader)
	r.in = in
	r.err = r.beginMember()
	return r, r.err
}

// Release makes r available for reuse. It must be the last call.
func (r *Reader) Release() { readers.Put(r) }

func (r *Reader) Read(p []byte) (n int, _ error) {
	for n == 0 && r.err == nil && len(p) > 0 {
		n, r.err = r.member.Read(p)
		r.hasData = r.hasData || n > 0
		if r.err == io.EOF {
			r.err = r.nextMember()
		}
	}
	return n, r.err
}

func (r *Reader) beginMember() error {
	r.hasData = false
	err := r.member.Reset(r.in)
	r.member.Multistream(false)
	return err
}

// nextMember follows a member. Zeros up to the end are padding, as tape and block devices add it.
func (r *Reader) nextMember() error {
	for padded := false; ; padded = true {
		next, err := r.in.Peek(1)
		switch {
		case err == io.EOF && r.hasData && isBGZF(r.member.Extra):
			return ErrNoEndMarker
		case err != nil:
			return err
		case next[0] == 0:
			_, _ = r.in.Discard(1) // it is buffered
		case padded:
			return gzip.ErrHeader
		default:
			return r.beginNext()
		}
	}
}

// beginNext is beginMember where a byte is known to follow, so that the end of the input is damage.
func (r *Reader) beginNext() error {
	if err := r.beginMember(); err != io.EOF {
		return err
	}
	return io.ErrUnexpectedEOF
}

// isBGZF reports whether a header's extra field has the subfield BC.
func isBGZF(extra []byte) bool {
	for len(extra) >= 4 {
		size := int(binary.LittleEndian.Uint16(extra[2:]))
		if string(extra[:2]) == "BC" && size == 2 {
			return true
		}
		extra = extra[min(4+size, len(extra)):]
	}
	return false
}
