package page

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"slices"

	"github.com/klauspost/compress/huff0"
)

const (
	tableLog = 15
	hashed   = 6   // bytes; shorter matches rarely pay for their offsets
	margin   = 16  // the last bytes of a block start no match, so that loads stay inside it
	maxSkip  = 127 // bytes; longer steps would pass over repeats of long, incompressible values
)

// matcher makes Zstandard frames with a greedy search for matches. It takes about two thirds as long as
// the library's fastest level, for about the same size.
type matcher struct {
	table    [1 << tableLog]uint32 // the latest position of each hash
	literals []byte
	coder    sequenceCoder
	huffman  huff0.Scratch
}

// encode appends a frame of data, which has from 1 to maxFrame bytes.
func (m *matcher) encode(dst, data []byte) ([]byte, error) {
	clear(m.table[:])
	dst = frameHeader(dst, len(data))
	blocks := (len(data) + maxBlock - 1) / maxBlock
	for i := range blocks {
		from, to := len(data)*i/blocks, len(data)*(i+1)/blocks
		m.search(data[:to], from)
		header, last := len(dst), to == len(data)
		body, err := m.appendLiterals(blockHeader(dst, compressedBlock, 0, last))
		if err != nil {
			return dst, err
		}
		dst = m.coder.encode(body)
		if size := len(dst) - header - 3; size < to-from {
			blockHeader(dst[:header], compressedBlock, size, last)
		} else {
			dst = append(blockHeader(dst[:header], rawBlock, to-from, last), data[from:to]...)
		}
	}
	return dst, nil
}

func load(data []byte, at int) uint64 { return binary.LittleEndian.Uint64(data[at : at+8 : at+8]) }

func slotOf(word uint64) uint64 {
	return word << (64 - 8*hashed) * 0x9e3779b97f4a7c15 >> (64 - tableLog)
}

// search divides data[from:] into literals and sequences. Matches may begin anywhere in data.
func (m *matcher) search(data []byte, from int) {
	m.literals = slices.Grow(m.literals[:0], len(data)-from)
	// The decoder's two latest distances. They start unknown, since the previous block may be stored raw.
	previous, older := 0, 0
	for {
		at, stop, distance := m.next(data, from, previous, older)
		if distance == 0 {
			m.literals = append(m.literals, data[from:]...)
			return
		}
		offset := distance + 3
		if at > from && distance == previous || at == from && distance == older {
			offset = repeatOffset
		}
		if at == from || distance != previous {
			previous, older = distance, previous
		}
		if at > from {
			m.literals = append(m.literals, data[from:at]...)
		}
		m.coder.add(uint32(at-from), uint32(stop-at), uint32(offset))
		from = stop
	}
}

// next finds the first match of four bytes or more from a position on. distance is 0 if there is none.
func (m *matcher) next(data []byte, from, previous, older int) (at, stop, distance int) {
	end := len(data) - margin
	var differing uint64                                      // the bits in which the first eight bytes of the match differ
	for at = max(from, 1); ; at += 2 + (at-from)>>5&maxSkip { // faster through data without matches
		if at >= end {
			return 0, 0, 0
		}
		word := load(data, at)
		first, second := &m.table[slotOf(word)], &m.table[slotOf(word>>8)]
		match, nextMatch := int(*first), int(*second)
		*first, *second = uint32(at), uint32(at+1)
		if differing = word ^ load(data, at-older); uint32(differing) == 0 && at == from && older > 0 {
			distance = older
		} else if differing = load(data, at+2) ^ load(data, at+2-previous); uint32(differing) == 0 && previous > 0 {
			at, distance = at+2, previous
		} else if differing = word ^ load(data, match); uint32(differing) == 0 {
			distance = at - match
		} else if differing = load(data, at+1) ^ load(data, nextMatch); uint32(differing) == 0 {
			at, distance = at+1, at+1-nextMatch
		} else {
			continue
		}
		break
	}
	stop = at + bits.TrailingZeros64(differing)/8
	for differing == 0 && stop < end {
		differing = load(data, stop) ^ load(data, stop-distance)
		stop += bits.TrailingZeros64(differing) / 8
	}
	for at > from && at > distance && data[at-1] == data[at-1-distance] {
		at--
	}
	return at, stop, distance
}

// appendLiterals appends the literals section of a block.
func (m *matcher) appendLiterals(dst []byte) ([]byte, error) {
	data, kind := m.literals, rawBlock
	if len(data) >= 32 && !isFlat(data) {
		coded, streams, err := huffman(data, &m.huffman)
		switch {
		case errors.Is(err, huff0.ErrUseRLE):
			data, kind = data[:1], sameBlock
		case err == nil:
			return append(append(dst, literalsHeader(len(data), len(coded), streams)...), coded...), nil
		case !errors.Is(err, huff0.ErrIncompressible):
			return dst, err
		}
	}
	header := len(m.literals)<<4 | 3<<2 | kind // the size in 20 bits
	return append(append(dst, byte(header), byte(header>>8), byte(header>>16)), data...), nil
}
