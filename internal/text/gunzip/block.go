package gunzip

import (
	"bytes"
	"encoding/binary"
	"slices"
)

func repeat(length byte, times int) []byte { return bytes.Repeat([]byte{length}, times) }

// The codes of RFC 1951, section 3.2.6.
var (
	fixedLengths   = slices.Concat(repeat(8, 144), repeat(9, 112), repeat(7, 24), repeat(8, 8))
	fixedDistances = repeat(5, 32)
)

// block reads a block's header.
func (r *Reader) block() error {
	if r.final {
		return r.trailer()
	}
	r.final, r.step = r.in.take(1) == 1, (*Reader).compressed
	valid := false
	switch r.in.take(2) {
	case 0:
		r.in.align()
		r.stored, r.step = r.in.take(16), (*Reader).uncompressed
		valid = r.in.take(16) == r.stored^0xffff
	case 1:
		valid = r.lengths.build(fixedLengths, lengthSymbol) && r.distances.build(fixedDistances, distanceSymbol)
	case 2:
		valid = r.readCodes()
	}
	if !valid || r.in.short {
		return r.in.failure()
	}
	return nil
}

// readCodes reads the codes of a block that has its own (section 3.2.7).
func (r *Reader) readCodes() bool {
	in := &r.in
	lengths, distances := in.take(5)+257, in.take(5)+1
	order := [...]byte{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}
	var first [len(order)]byte
	for _, symbol := range order[:in.take(4)+4] {
		first[symbol] = byte(in.take(3))
	}
	if lengths > 286 || distances > 30 || !r.lengths.build(first[:], lengthSymbol) {
		return false
	}
	all := make([]byte, 0, 512)
	for len(all) < lengths+distances {
		e := r.lengths.decode(in.peek())
		in.bit += e.size()
		length, times := byte(e>>16), 1
		switch {
		case e == 0, length == 16 && len(all) == 0:
			return false
		case length == 16:
			length, times = all[len(all)-1], 3+in.take(2)
		case length == 17:
			length, times = 0, 3+in.take(3)
		case length == 18:
			length, times = 0, 11+in.take(7)
		}
		for range times {
			all = append(all, length)
		}
	}
	return len(all) == lengths+distances && r.lengths.build(all[:lengths], lengthSymbol) && r.distances.build(all[lengths:], distanceSymbol)
}

func (r *Reader) uncompressed() error {
	n, err := r.in.Read(r.out[r.written:min(full, r.written+r.stored)])
	r.written += n
	r.stored -= n
	if r.stored == 0 {
		r.step = (*Reader).block
	}
	return err
}

// compressed decodes until the block or the buffered input ends, or the output is full.
func (r *Reader) compressed() error {
	if !r.in.fill(8) {
		return r.in.failure()
	}
	bit := r.in.bit
	last := 8 * (r.in.end - 7)
	at := r.written
	for bit < last && at < full {
		word := binary.LittleEndian.Uint64(r.in.buf[bit/8:bit/8+8]) >> (bit % 8) // a match takes at most 48 bits
		e := r.lengths.decode(word)
		bit += e.size()
		if e.kind() == literal {
			r.out[at] = byte(e >> 16)
			at++
			continue
		}
		if e.kind() == endOfBlock {
			r.step = (*Reader).block
			break
		}
		end := at + e.value(word)
		word >>= e.size()
		d := r.distances.decode(word)
		bit += d.size()
		from := at - d.value(word)
		if (e&d).kind() != base || from < 0 {
			r.step = func(r *Reader) error { return r.in.failure() }
			break
		}
		if at-from >= 16 {
			for ; at < end; at, from = at+16, from+16 {
				piece := [16]byte(r.out[from : from+16])
				*(*[16]byte)(r.out[at : at+16]) = piece
			}
		}
		for ; at < end; at, from = at+1, from+1 {
			r.out[at] = r.out[from]
		}
		at = end
	}
	r.in.bit, r.written = bit, at
	return nil
}
