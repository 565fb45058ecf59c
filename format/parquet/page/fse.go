package page

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	maxSymbols = 64 // more than any of the three alphabets has
	minLog     = 6  // so that each symbol can have a state
	maxStates  = 1 << 9
)

// The modes of a table in a sequences section.
const (
	rleMode = 1
	fseMode = 2
)

// fseTable is a finite state entropy code (RFC 8878, section 4.1). A state is a number from 1<<log
// up to twice that.
type fseTable struct {
	counts  [maxSymbols]uint32 // of the symbols to encode
	log     uint
	symbols [maxSymbols]struct{ width, first uint32 } // see step
	next    [maxStates]uint16
}

// step returns the state after a symbol, and how many low bits of the previous state must be written.
func (t *fseTable) step(state, symbol uint32) (next, width uint32) {
	s := &t.symbols[symbol%maxSymbols]
	width = (state + s.width) >> 16
	return uint32(t.next[(state>>(width&31)+s.first)%maxStates]), width
}

// start returns a state from which the decoder reads the symbol.
func (t *fseTable) start(symbol uint32) uint32 {
	state, _ := t.step(1<<t.log, symbol)
	return state
}

// build makes the code for counts, which add up to total, and clears them. It appends the table's description.
func (t *fseTable) build(dst []byte, total int, maxLog uint) (_ []byte, mode byte) {
	defer clear(t.counts[:])
	shares := t.counts[:]
	if only := slices.Index(shares, uint32(total)); only >= 0 {
		t.log, shares[only] = 0, 1
		t.assignStates(shares)
		return append(dst, byte(only)), rleMode
	}
	t.log = min(max(uint(bits.Len(uint(total/4))), minLog), maxLog)
	normalize(shares, uint32(total), 1<<t.log)
	t.assignStates(shares)
	return appendShares(dst, shares, t.log), fseMode
}

// normalize scales counts so that they add up to states, and none becomes zero.
func normalize(counts []uint32, total, states uint32) {
	sum := uint32(0)
	for s, n := range counts {
		if n > 0 {
			counts[s] = max(1, (n*states+total/2)/total)
			sum += counts[s]
		}
	}
	for ; sum > states; sum-- {
		counts[slices.Index(counts, slices.Max(counts))]--
	}
	counts[slices.Index(counts, slices.Max(counts))] += states - sum
}

// assignStates spreads the symbols over the states, as the decoder does.
func (t *fseTable) assignStates(shares []uint32) {
	var owner [maxStates]uint8
	var slot [maxSymbols]uint32
	states := uint32(1) << t.log
	stride := states/2 + states/8 + 3
	at := uint32(0)
	used := uint32(0)
	for s, share := range shares {
		if share == 0 {
			continue
		}
		for range share {
			owner[at], at = uint8(s), (at+stride)&(states-1)
		}
		// States from share<<most on drop that many bits, and the others one less.
		most := uint32(t.log) + 1 - uint32(bits.Len32(share-1))
		t.symbols[s].width, t.symbols[s].first = most<<16-share<<most, used-share
		slot[s], used = used, used+share
	}
	for i, s := range owner[:states] {
		t.next[slot[s]] = uint16(states) + uint16(i)
		slot[s]++
	}
}

// appendShares appends the description of a table (section 4.1.1).
func appendShares(dst []byte, shares []uint32, log uint) []byte {
	pending, count := uint64(log-5), 4
	put := func(value uint32, width int) {
		pending, count = pending|uint64(value)<<count, count+width
		for ; count >= 8; count -= 8 {
			dst, pending = append(dst, byte(pending)), pending>>8
		}
	}
	for s, largest := 0, uint32(1)<<log+1; largest > 1; s++ {
		value, width := shares[s]+1, bits.Len32(largest)
		switch spare := 1<<width - 1 - largest; {
		case value < spare:
			put(value, width-1)
		case value < 1<<(width-1):
			put(value, width)
		default:
			put(value+spare, width)
		}
		largest -= shares[s]
		if shares[s] > 0 {
			continue
		}
		zeros := slices.IndexFunc(shares[s+1:], func(share uint32) bool { return share > 0 })
		for s += zeros; zeros >= 3; zeros -= 3 {
			put(3, 2)
		}
		put(uint32(zeros), 2)
	}
	return binary.LittleEndian.AppendUint64(dst, pending)[:len(dst)+(count+7)/8]
}
