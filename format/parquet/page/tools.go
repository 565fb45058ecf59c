package page

import (
	"github.com/parquet-go/parquet-go/compress"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
)

// Tools is memory that the column chunks of one goroutine share.
type Tools struct {
	codec      compress.Codec
	dictionary int // bytes of a dictionary, at most and about
	rows       int // of a row group, about
	*Scratch
}

// Scratch is the part of Tools that holds nothing between calls, so it can be exchanged then.
type Scratch struct {
	literals literals

	raw, packed, levels []byte // of the page that is being made
	spare               []byte // another compressed form of it
	tried               bool   // packed and spare are its counted and its matched form
	scratch             []byte
	prefixes, suffixes  []int32
	used                []bool
	spans               []columnar.Span
	indexes             []uint32

	// For the samples by which codings are chosen.
	numbers32 numberDict[int32]
	numbers64 numberDict[int64]
	texts     textDict
}

// NewTools makes what column chunks need, with no memory yet.
func NewTools(s *Settings) *Tools {
	return &Tools{codec: s.Codec, dictionary: 2 * s.Bytes, rows: s.Rows, Scratch: &Scratch{}}
}

func (t *Tools) compresses() bool { return t.codec.CompressionCodec() != pqformat.Uncompressed }

// packing is how the pages of a column chunk are compressed.
type packing uint8

const (
	undecided packing = iota
	stored            // not at all
	counted           // without matches
	matched
	smallest // counted or matched, whichever is smaller
)

// probe is how many bytes of the first page are compressed to see how it is done best: the last ones, as texts come after their sizes.
const probe = 16 << 10

// worth is how much smaller, at least, compression makes what is read faster without: one part in so many.
const worth = 32

// floatWorth replaces worth for PLAIN floats. Huffman coding of full-precision values saves under 5%
// and is the most expensive step of writing them.
const floatWorth = 16

// For a page of few bytes, Zstandard's time goes into building code tables. A tiny page is therefore only
// framed, and a small one is compressed in the usual way, without a trial of the other.
const (
	tinyPage  = 256
	smallPage = probe / 4 // too little to choose for later pages
)

// decide chooses how to compress data like this. Huffman coding must save one part in huffmanWorth.
func (t *Tools) decide(data []byte, unit, huffmanWorth int) (packing, error) {
	if !t.compresses() {
		return stored, nil
	}
	part := data[max(0, len(data)-probe):]
	if len(part) == 0 {
		return undecided, nil
	}
	if t.codec.CompressionCodec() != pqformat.Zstd {
		packed, err := t.codec.Encode(t.packed, part)
		t.packed = packed[:0]
		if len(packed) > len(part)-len(part)/worth {
			return stored, err
		}
		return matched, err
	}
	if len(data) < tinyPage {
		return stored, nil
	}
	if unit > 0 {
		return counted, nil
	}
	if len(data) < smallPage {
		return matched, nil
	}
	packed, err := t.codec.Encode(t.packed, part)
	if err != nil {
		return stored, err
	}
	with := len(packed)
	t.packed, t.spare = t.spare, packed
	t.packed, err = t.literals.encode(t.packed[:0], part, 0)
	t.tried = len(part) == len(data)
	without := len(t.packed)
	switch {
	case with < without-without/worth:
		return matched, err
	case without < len(part)-len(part)/huffmanWorth:
		return counted, err
	}
	return stored, err
}

// maxFrame is how large a page is at most that is compressed in one segment: its reader holds all of it.
const maxFrame = 4 << 20

// compress gives data as it is to be written, until the next call.
func (t *Tools) compress(data []byte, unit int, how packing) (packed []byte, err error) {
	if t.tried { // a small page, of which the sample was all
		t.tried = false
		if how == matched {
			return t.spare, nil
		}
		return t.packed, nil
	}
	if how == smallest {
		return t.compressBothWays(data, unit)
	}
	if how != matched && t.codec.CompressionCodec() == pqformat.Zstd && len(data) > 0 && len(data) <= maxFrame {
		t.packed, err = t.literals.encode(t.packed[:0], data, unit)
	} else {
		t.packed, err = t.codec.Encode(t.packed, data)
	}
	return t.packed, err
}
