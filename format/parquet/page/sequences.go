package page

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// sequence is a run of literals and the match after it: three codes, and the extra bits that make them exact.
type sequence struct {
	extra                    uint64
	width                    uint8 // of extra
	literals, length, offset uint8
}

// lengthCode is the alphabet for one kind of length (RFC 8878, section 3.1.1.3.2.1.1).
type lengthCode struct {
	small [128]struct{ code, width uint8 }
	large uint8 // added to a larger value's extra bits, it gives the code
}

// newLengthCode takes the number of codes without extra bits, and the extra bits of the others below 128.
func newLengthCode(exact int, widths ...uint8) (c lengthCode) {
	value := 0
	for code, width := range append(make([]uint8, exact), widths...) {
		for range 1 << width {
			c.small[value].code, c.small[value].width = uint8(code), width
			value++
		}
	}
	c.large = uint8(exact+len(widths)) - 7
	return c
}

var (
	literalsCode = newLengthCode(16, 1, 1, 1, 1, 2, 2, 3, 3, 4, 6)
	matchCode    = newLengthCode(32, 1, 1, 1, 1, 2, 2, 3, 3, 4, 4, 5)
)

func (c *lengthCode) of(value uint32) (code, width uint8) {
	if value < 128 {
		return c.small[value].code, c.small[value].width
	}
	width = uint8(bits.Len32(value) - 1)
	return c.large + width, width
}

// sequenceCoder writes the sequences section of a block.
type sequenceCoder struct {
	literals, lengths, offsets fseTable
	sequences                  []sequence
}

// encode appends the sequences that were added, and forgets them.
func (c *sequenceCoder) encode(dst []byte) []byte {
	n := len(c.sequences)
	switch {
	case n == 0:
		return append(dst, 0)
	case n < 0x80:
		dst = append(dst, byte(n))
	case n < 0x7f00:
		dst = append(dst, byte(n>>8)|0x80, byte(n))
	default:
		dst = binary.LittleEndian.AppendUint16(append(dst, 0xff), uint16(n-0x7f00))
	}
	modes := len(dst)
	dst, literals := c.literals.build(append(dst, 0), n, 9)
	dst, offsets := c.offsets.build(dst, n, 8)
	dst, lengths := c.lengths.build(dst, n, 9)
	dst[modes] = literals<<6 | offsets<<4 | lengths<<2
	dst = c.write(dst)
	c.sequences = c.sequences[:0]
	return dst
}

var lowMasks = func() (m [32]uint32) {
	for i := range m {
		m[i] = 1<<i - 1
	}
	return m
}()

func lowBits(value uint32, width uint8) uint64 { return uint64(value & lowMasks[width%32]) }

// repeatOffset stands for the latest distance or, in a sequence without literals, for the one before it.
const repeatOffset = 1

// add adds a sequence. offset is repeatOffset, or 3 more than the distance.
func (c *sequenceCoder) add(literals, length, offset uint32) {
	code := uint8(bits.Len32(offset|1) - 1)
	s := sequence{uint64(offset &^ (1 << (code & 31))), code, uint8(literals), uint8(length - 3), code}
	if literals/16|(length-3)/32 != 0 {
		var w, v uint8
		s.length, w = matchCode.of(length - 3)
		s.literals, v = literalsCode.of(literals)
		s.extra, s.width = (s.extra<<w|lowBits(length-3, w))<<v|lowBits(literals, v), s.width+w+v
	}
	c.literals.counts[s.literals%maxSymbols]++
	c.lengths.counts[s.length%maxSymbols]++
	c.offsets.counts[s.offset%maxSymbols]++
	c.sequences = append(c.sequences, s)
}

// maxSequenceBytes bounds a sequence's 26 bits of states and its 54 extra bits.
const maxSequenceBytes = 10

// write appends the bit stream, which the decoder reads backwards.
func (c *sequenceCoder) write(dst []byte) []byte {
	at, coded := len(dst), c.sequences
	dst = slices.Grow(dst, maxSequenceBytes*len(coded)+16)
	dst = dst[:cap(dst)]
	s := &coded[len(coded)-1]
	literals := c.literals.start(uint32(s.literals))
	lengths := c.lengths.start(uint32(s.length))
	offsets := c.offsets.start(uint32(s.offset))
	var pending uint64
	var count uint32
	put := func(value uint64, width uint32) { pending, count = pending|value<<(count&63), count+width }
	flush := func() {
		binary.LittleEndian.PutUint64(dst[at:at+8], pending)
		at += int(count / 8)
		pending >>= count & 56
		count %= 8
	}
	step := func(t *fseTable, state uint32, symbol uint8) uint32 {
		next, width := t.step(state, uint32(symbol))
		put(lowBits(state, uint8(width)), width)
		return next
	}
	put(s.extra, uint32(s.width))
	flush()
	for i := len(coded) - 2; i >= 0; i-- {
		s := &coded[i]
		offsets = step(&c.offsets, offsets, s.offset)
		lengths = step(&c.lengths, lengths, s.length)
		literals = step(&c.literals, literals, s.literals)
		if s.width > 30 {
			flush()
		}
		put(s.extra, uint32(s.width))
		flush()
	}
	put(lowBits(lengths, uint8(c.lengths.log)), uint32(c.lengths.log))
	put(lowBits(offsets, uint8(c.offsets.log)), uint32(c.offsets.log))
	put(lowBits(literals, uint8(c.literals.log)), uint32(c.literals.log))
	put(1, 8) // the end mark, and padding
	flush()
	return dst[:at]
}
