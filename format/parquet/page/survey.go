package page

import (
	"encoding/binary"
	"math/bits"
	"sync"

	"github.com/klauspost/compress/zstd"
	pqformat "github.com/parquet-go/parquet-go/format"
)

// A column chunk's packing comes from one sample, which shows neither later values nor distant
// repeats. Each page that would not be matched is therefore surveyed, for a fraction of the cost.

const (
	// A survey remembers the word at every stride-th byte, and looks up a window of stride
	// consecutive words in every segment. Inside a repeat, one of them is known at any distance.
	// stride is prime, so that it visits every offset of fixed-width values.
	stride    = 47
	segment   = 64 * stride
	surveyLog = 14
)

// survey reports whether data has enough repeats to try matching, and whether its bytes are
// distributed so unevenly that Huffman coding saves about a fifth.
func survey(data []byte) (repeats, skewed bool) {
	var tags [1 << surveyLog]uint16
	var counts [256]uint32
	windows, hits := 0, 0
	for ; len(data) >= 3*stride; data = data[min(segment, len(data)):] {
		window := min(segment-stride, len(data)/2) // not at the end, which is often padding
		for at := 0; at < window; at += stride {
			slot, tag := fingerprint(load(data, at))
			tags[slot] = tag
		}
		hit := 0
		for at := window; at < window+stride; at++ {
			word := load(data, at)
			slot, tag := fingerprint(word)
			if tags[slot] == tag {
				hit = 1
			}
			tags[slot] = tag
			counts[byte(word)]++
		}
		windows++
		hits += hit
	}
	total, codeBits := uint32(windows*stride), uint32(0)
	for _, n := range counts {
		codeBits += n * uint32(bits.Len32(total/max(n, 1)))
	}
	flatBits := min(8, bits.Len32(total)) // a small sample cannot have all bytes
	return hits > windows/8, codeBits+total < uint32(flatBits)*total
}

func fingerprint(word uint64) (slot uint64, tag uint16) {
	hash := word * 0x9e3779b97f4a7c15
	return hash >> (64 - surveyLog), uint16(hash >> (48 - surveyLog))
}

// review returns the packing of one page, given that of its column chunk. sampled is how many of
// its bytes that decision has seen.
func (t *Tools) review(data []byte, how packing, sampled int) packing {
	if !t.compresses() || how == matched || len(data) <= max(sampled, tinyPage) {
		return how
	}
	repeats, skewed := survey(data)
	isZstd := t.codec.CompressionCodec() == pqformat.Zstd
	switch {
	case repeats && isZstd:
		return smallest
	case repeats:
		return matched
	case skewed && isZstd:
		return counted
	}
	return how
}

// compressBothWays returns the smaller of the counted and the matched form of data.
func (t *Tools) compressBothWays(data []byte, unit int) ([]byte, error) {
	without, err := t.compress(data, unit, counted)
	if err != nil {
		return nil, err
	}
	t.packed, t.spare = t.spare, t.packed

	encoder, err := distantMatcher()
	if err != nil {
		return nil, err
	}
	t.packed = encoder.EncodeAll(data, t.packed[:0])
	if len(t.packed) < len(without) {
		return t.packed, nil
	}
	return without, nil
}

// distantMatcher finds the repeats of long, incompressible values, which the codec's fastest level skips.
var distantMatcher = sync.OnceValues(func() (*zstd.Encoder, error) {
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedDefault), zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false))
})

func load(data []byte, at int) uint64 { return binary.LittleEndian.Uint64(data[at : at+8 : at+8]) }
