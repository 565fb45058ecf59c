package gunzip

import (
	"encoding/binary"
	"io"

	"github.com/klauspost/compress/flate"
)

// input is compressed data with a position in bits.
type input struct {
	from  io.Reader
	err   error // of from
	short bool  // it has ended before something that was needed

	buf    [32 << 10]byte
	end    uint  // bytes in buf
	bit    uint  // position in buf
	offset int64 // of buf in the data
}

func (in *input) reset(from io.Reader) {
	in.from = from
	in.err = nil
	in.short = false
	in.end = 0
	in.bit = 0
	in.offset = 0
}

// fill reports whether n bytes are available, including the current one.
func (in *input) fill(n uint) bool {
	for in.bit/8+n > in.end {
		if in.err != nil {
			in.short = true
			return false
		}
		kept := copy(in.buf[:], in.buf[in.bit/8:in.end])
		in.offset += int64(in.bit / 8)
		in.bit %= 8
		added, err := in.from.Read(in.buf[kept:])
		in.end, in.err = uint(kept+added), err
	}
	return true
}

// peek returns the next 57 bits, or 0 if the data is short.
func (in *input) peek() uint64 {
	if !in.fill(8) {
		return 0
	}
	return binary.LittleEndian.Uint64(in.buf[in.bit/8:]) >> (in.bit % 8)
}

func (in *input) take(bits uint) int {
	value := in.peek() & (1<<bits - 1)
	in.bit += bits
	return int(value)
}

func (in *input) align() { in.bit = (in.bit + 7) &^ 7 }

// Read reads whole bytes, which must exist.
func (in *input) Read(p []byte) (int, error) {
	in.align()
	if !in.fill(1) {
		return 0, in.failure()
	}
	n := copy(p, in.buf[in.bit/8:in.end])
	in.bit += 8 * uint(n)
	return n, nil
}

// ReadByte keeps the parser of headers from reading ahead.
func (in *input) ReadByte() (byte, error) {
	var b [1]byte
	_, err := in.Read(b[:])
	return b[0], err
}

// failure explains why the data cannot be decoded at the current position.
func (in *input) failure() error {
	switch {
	case !in.short:
		return flate.CorruptInputError(in.offset + int64(in.bit/8) + 1)
	case in.err == io.EOF:
		return io.ErrUnexpectedEOF
	}
	return in.err
}
