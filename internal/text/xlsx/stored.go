package xlsx

import (
	"context"
	"encoding/binary"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/internal/spill"
)

// chunkBytes is how much of a part, of a sheet's cells or of its text is handled at once.
const chunkBytes = 256 << 10

// pageStrings is the number of shared strings in one allocation.
const pageStrings = 1024

// sharedStrings holds the field of each shared string. Cells refer to them in any order, so they
// stay in memory.
type sharedStrings struct {
	pages [][]byte
	ends  []uint32 // of each field, in its page
}

func (s *sharedStrings) len() int { return len(s.ends) }

func (s *sharedStrings) add(text []byte) {
	if s.len()%pageStrings == 0 {
		s.pages = append(s.pages, nil)
	}

	page := &s.pages[len(s.pages)-1]
	*page = appendText(*page, text)
	s.ends = append(s.ends, uint32(len(*page)))

	if s.len()%pageStrings == 0 {
		*page = slices.Clone(*page) // without its spare capacity
	}
}

func (s *sharedStrings) field(i int) []byte {
	var start uint32
	if i%pageStrings > 0 {
		start = s.ends[i-1]
	}
	return s.pages[i/pageStrings][start:s.ends[i]]
}

// cell is a cell that is not empty.
type cell struct {
	position
	field  []byte
	shared int // the number of the shared string that field is, from 1, or 0
}

// cellLog holds the cells of a sheet until its end, which has the merged ranges and settles the columns.
//
// A cell is three varints: its row less that of the cell before, its column, and either the number
// of its shared string, negated, or the length of its field, which then follows.
type cellLog struct {
	last    position
	pending []byte
	stored  spill.Buffer
	chunks  []int // the length of each write to stored, which has whole cells
}

func (l *cellLog) add(c cell) {
	data := binary.AppendUvarint(l.pending, uint64(c.row-l.last.row))
	data = binary.AppendUvarint(data, uint64(c.column))
	if c.shared > 0 {
		data = binary.AppendVarint(data, -int64(c.shared))
	} else {
		data = binary.AppendVarint(data, int64(len(c.field)))
		data = append(data, c.field...)
	}
	l.pending = data
	l.last = c.position

	if len(l.pending) >= chunkBytes {
		l.flush()
	}
}

func (l *cellLog) flush() {
	_, _ = l.stored.Write(l.pending) // cannot fail
	l.chunks = append(l.chunks, len(l.pending))
	l.pending = l.pending[:0]
}

// replay calls visit for each cell, in order. A field is valid only during the call.
func (l *cellLog) replay(ctx context.Context, strings *sharedStrings, visit func(cell) error) error {
	l.flush()
	stored := l.stored.From(0)

	var chunk []byte
	var row int32
	for _, size := range l.chunks {
		if err := ctx.Err(); err != nil {
			return err
		}
		chunk = slices.Grow(chunk[:0], size)[:size]
		if _, err := io.ReadFull(stored, chunk); err != nil {
			return err
		}

		for data := chunk; len(data) > 0; {
			rows, i := binary.Uvarint(data)
			column, j := binary.Uvarint(data[i:])
			length, k := binary.Varint(data[i+j:])
			data = data[i+j+k:]
			row += int32(rows)

			c := cell{position: position{row, int32(column)}}
			if length < 0 {
				c.field = strings.field(int(-length) - 1)
			} else {
				c.field, data = data[:length], data[length:]
			}
			if err := visit(c); err != nil {
				return err
			}
		}
	}
	return nil
}
