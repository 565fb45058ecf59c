package page

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/klauspost/compress/huff0"
)

// literals makes Zstandard frames (RFC 8878) of blocks without matches: bytes are only given codes by how often they come. It is
// several times as fast as looking for matches, where there are none to be found.
type literals struct {
	scratch huff0.Scratch
}

const (
	blockBytes = 32 << 10  // of data that is all one
	maxBlock   = 128 << 10 // of what the format allows
)

// Types of blocks.
const (
	rawBlock = iota
	sameBlock
	compressedBlock
)

// encode appends a frame of data that is made of units of so many bytes, or all one. Data is not empty.
func (l *literals) encode(dst, data []byte, unit int) ([]byte, error) {
	dst = frameHeader(dst, len(data))
	if len(data) < tinyPage {
		return append(blockHeader(dst, rawBlock, len(data), true), data...), nil
	}
	if unit == 0 {
		unit = len(data)
	}
	limit := maxBlock
	if unit == len(data) {
		limit = blockBytes
	}
	for piece := range slices.Chunk(data, unit) {
		size := (len(piece) + len(piece)/limit) / (len(piece)/limit + 1)
		for block := range slices.Chunk(piece, max(size, 1)) {
			last := &block[len(block)-1] == &data[len(data)-1]
			var err error
			if dst, err = l.block(dst, block, last); err != nil {
				return dst, err
			}
		}
	}
	return dst, nil
}

// block appends a block.
func (l *literals) block(dst, data []byte, last bool) ([]byte, error) {
	if isFlat(data) {
		return append(blockHeader(dst, rawBlock, len(data), last), data...), nil
	}
	coded, streams, err := huffman(data, &l.scratch)
	switch {
	case errors.Is(err, huff0.ErrUseRLE):
		return append(blockHeader(dst, sameBlock, len(data), last), data[0]), nil
	case errors.Is(err, huff0.ErrIncompressible) || err == nil && len(coded)+6 >= len(data):
		return append(blockHeader(dst, rawBlock, len(data), last), data...), nil
	case err != nil:
		return dst, err
	}
	header := literalsHeader(len(data), len(coded), streams)
	dst = blockHeader(dst, compressedBlock, len(header)+len(coded)+1, last)
	dst = append(append(dst, header...), coded...)
	return append(dst, 0), nil // no sequences
}

// huffman returns a Huffman table and the data coded with it, in one or four streams.
func huffman(data []byte, scratch *huff0.Scratch) (coded []byte, streams int, err error) {
	streams, encode := 1, huff0.Compress1X
	if len(data) >= 1024 {
		streams, encode = 4, huff0.Compress4X
	}
	scratch.Reuse = huff0.ReusePolicyNone
	coded, _, err = encode(data, scratch)
	return coded, streams, err
}

// tableBytes is about how many bytes a table of codes takes at least where all bytes come, and about as often.
const tableBytes = 64

// fewFlat is how many bytes there are at least of which that can be said: fewer may be of few kinds, and their table is small.
const fewFlat = 1024

// isFlat tells whether bytes come so evenly that codes cannot save what their table takes. It costs a fraction of making the table, which
// is slow for just such data. What codes leave of a byte is at least its Rényi entropy of order 2.
func isFlat(data []byte) bool {
	if len(data) < fewFlat {
		return false
	}
	var a, b, c, d [256]uint32 // so that one count seldom waits for the one before
	rest := data
	for ; len(rest) >= 4; rest = rest[4:] {
		a[rest[0]]++
		b[rest[1]]++
		c[rest[2]]++
		d[rest[3]]++
	}
	for _, x := range rest {
		a[x]++
	}
	squares := uint64(0)
	for i := range a {
		n := uint64(a[i] + b[i] + c[i] + d[i])
		squares += n * n
	}
	n := float64(len(data))
	return n/8*math.Log2(256*float64(squares)/n/n) < tableBytes
}

func frameHeader(dst []byte, size int) []byte {
	dst = append(dst, 0x28, 0xb5, 0x2f, 0xfd, 0xa0) // one segment, its size in 4 bytes
	return binary.LittleEndian.AppendUint32(dst, uint32(size))
}

func blockHeader(dst []byte, kind, size int, last bool) []byte {
	h := size<<3 | kind<<1
	if last {
		h |= 1
	}
	return append(dst, byte(h), byte(h>>8), byte(h>>16))
}

// literalsHeader is that of literals with a table of their own, in 1 stream or 4.
func literalsHeader(size, coded, streams int) []byte {
	format, width, n := uint64(0), 10, 3
	switch {
	case size >= 1<<14:
		format, width, n = 3, 18, 5
	case size >= 1<<10:
		format, width, n = 2, 14, 4
	case streams == 4:
		format = 1
	}
	h := 2 | format<<2 | uint64(size)<<4 | uint64(coded)<<(4+width)
	return binary.LittleEndian.AppendUint64(nil, h)[:n]
}
