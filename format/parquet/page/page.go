// Package page makes the column chunks of Apache Parquet files from columnar vectors, in memory.
//
// The coding of a column chunk is chosen by its first values: a dictionary, or else what its type has for values that differ. Where
// pages end depends on rows alone, and not on the batches that they come in: the same rows give the same bytes.
//
// The library compresses pages. Only those without matches are framed here, around its Huffman coder; see literals.
package page

import (
	"github.com/parquet-go/parquet-go/compress"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
)

// Column says what a leaf column of a file is.
type Column struct {
	Type     columnar.Type // not nested
	Physical pqformat.Type // that values are written as
	Length   int           // bytes of a FIXED_LEN_BYTE_ARRAY value; 0 means 16
	Path     []string
	Rep, Def byte // the most levels
}

// Settings are the same for all columns of a file.
type Settings struct {
	Codec compress.Codec
	Bytes int // of a page, after which the next begins, before compression and about
	Rows  int // of a row group, about

	// Compact selects pages of version 2, and allows the delta encodings and BYTE_STREAM_SPLIT.
	// Otherwise pages have version 1, and only dictionaries and PLAIN.
	Compact bool
}

const (
	// sample is how many entries show how a column chunk is coded best.
	sample = 8192
	// expected is how many times as many a column chunk has at most, when it has more than the sample.
	expected = 16
	// quantum is how many entries are added to a dictionary before its size is looked at.
	quantum = 1024
)

// store holds the values of the page at hand, and the dictionary of the column chunk.
type store interface {
	// add takes values [from, to) of a vector. A value that is not the type's is a columnar.Refusal, with its index.
	add(b *columnar.Batch, v *columnar.Vector, from, to int) (bad int, err error)
	// choose chooses the coding of the column chunk, by what is held. more tells whether there is more to come.
	choose(more bool)
	// width is how many bytes a value takes in a page, about; 0 for texts that are held as they are. full tells whether the dictionary
	// is so large that the page should end, and the next do without.
	width() (bytes int, full bool)
	// encode appends the page's values as they are coded, and forgets them.
	encode(dst []byte) coded
	// end appends the keys of the dictionary, PLAIN, tells how many there are, and forgets everything.
	end(dst []byte) ([]byte, int)
}

// coded is the values of a page.
type coded struct {
	data     []byte
	encoding pqformat.Encoding
	bounds   bounds
	texts    int64 // bytes of the texts that are not NULL
	unit     int   // data is made of pieces of so many bytes, each of which is of its own kind; 0: it is all one
}

func newStore(c Column, s *Settings, t *Tools) store {
	switch c.Type.Kind {
	case columnar.Bool:
		return &bools{}
	case columnar.String, columnar.Binary, columnar.JSON:
		return newTexts(c, s, t)
	}
	switch c.Physical {
	case pqformat.ByteArray: // of the remaining types, only time is ever written as a string
		return &timeStrings{texts: newTexts(c, s, t), timeType: c.Type}
	case pqformat.Int32, pqformat.Float:
		return newNumbers[int32](c, s, t)
	case pqformat.Int64, pqformat.Double:
		return newNumbers[int64](c, s, t)
	}
	return newWides(c, s, t)
}
