// Package gunzip reads gzip (RFC 1952) and the DEFLATE data in it (RFC 1951).
//
// The libraries' decoders take their input byte by byte, so that they never read past its end, and cost
// as much as the rest of an export. This one loads eight bytes at once, which gzip's trailer allows.
package gunzip

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
)

const (
	window  = 32 << 10 // how far back a match can refer
	full    = window + 96<<10
	overrun = 258 + 32 // the longest match, and what copying whole words adds
)

// ErrNoEndMarker follows the data of a bgzip file whose last member is not empty. That format (BGZF,
// in section 4.1 of the SAM specification) ends with an empty member, so that truncation shows.
var ErrNoEndMarker = errors.New("the bgzip end-of-file marker is missing")

// Reader decompresses any number of members. Its errors are ErrNoEndMarker and those of the gzip and
// flate libraries.
type Reader struct {
	in     input
	header gzip.Reader // only parses the headers
	step   func(*Reader) error
	err    error

	out           [full + overrun]byte
	read, written int    // positions in out
	sum, size     uint32 // of the current member

	final              bool // the current block is the member's last
	stored             int  // bytes left in an uncompressed block
	lengths, distances code
}

var readers = sync.Pool{New: func() any { return new(Reader) }}

// NewReader reads the first header.
func NewReader(from io.Reader) (*Reader, error) {
	r := readers.Get().(*Reader)
	r.in.reset(from)
	r.err = r.member()
	return r, r.err
}

// Release makes r available for reuse. It must be the last call.
func (r *Reader) Release() {
	r.in.reset(nil)
	readers.Put(r)
}

func (r *Reader) Read(p []byte) (int, error) {
	for r.read == r.written {
		if r.err != nil {
			return 0, r.err
		}
		if r.written >= full {
			copy(r.out[:], r.out[r.written-window:r.written])
			r.read, r.written = window, window
		}
		r.err = r.step(r)
		r.sum = crc32.Update(r.sum, crc32.IEEETable, r.out[r.read:r.written])
		r.size += uint32(r.written - r.read)
	}
	n := copy(p, r.out[r.read:r.written])
	r.read += n
	return n, nil
}

// member begins a member, or returns io.EOF.
func (r *Reader) member() error {
	r.read = 0
	r.written = 0
	r.sum = 0
	r.size = 0
	r.final, r.step = false, (*Reader).block
	if r.in.fill(1) {
		return r.header.Reset(&r.in)
	}
	return r.in.err
}

// next follows a member. Zeros up to the end are padding, as tape and block devices add it.
func (r *Reader) next() error {
	padded := false
	for r.in.fill(1) && r.in.buf[r.in.bit/8] == 0 {
		r.in.bit += 8
		padded = true
	}
	switch more := r.in.fill(1); {
	case more && padded:
		return gzip.ErrHeader
	case !more && r.in.err == io.EOF && r.size > 0 && isBGZF(r.header.Extra):
		return ErrNoEndMarker
	}
	return r.member()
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

func (r *Reader) trailer() error {
	var trailer [8]byte
	if _, err := io.ReadFull(&r.in, trailer[:]); err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(trailer[:]) != r.sum || binary.LittleEndian.Uint32(trailer[4:]) != r.size {
		return gzip.ErrChecksum
	}
	r.step = (*Reader).next
	return nil
}
