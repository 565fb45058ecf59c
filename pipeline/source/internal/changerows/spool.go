package changerows

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// kind is the type of a change. It is an index into kindNames.
type kind byte

const (
	kindInsert kind = iota
	kindDelete
	kindBefore // the row before an update
	kindAfter  // the row after an update
	kindTruncate
	kindRange // its only cell is an encoded migration.Range
)

// header starts a spooled row. It is stored as the kind in one byte, followed by the position, the
// sequence and the time as 64-bit integers.
//
// A tuple with the table's present columns follows, in the format of PostgreSQL's pgoutput: a 16-bit
// number of cells, and for each cell its Kind and, if that is Present, a 32-bit length and the text.
// All integers are big-endian.
type header struct {
	Commit
	kind     kind
	sequence int64 // the change's number in its transaction, from 1
}

const headerBytes = 25

// parseHeader decodes the header at the start of a spooled row.
func parseHeader(data []byte) header {
	number := func(at int) int64 { return int64(binary.BigEndian.Uint64(data[at:])) }
	return header{
		Commit:   Commit{Position: number(1), Micros: number(17)},
		kind:     kind(data[0]),
		sequence: number(9),
	}
}

// spool holds the changes that were read from the log until the run exports them. All tables share
// one temporary file, to which each writes chunks of whole rows.
type spool struct {
	dir   string
	file  *os.File // nil until the first chunk is written
	size  int64    // the size of the file
	bytes int64    // the size of all rows, including those still in memory
	err   error    // the first error in writing the file

	tables   []*spooled // those that have rows
	buffered int        // the capacity of their last chunks
}

// spooled is one table's rows in a spool.
type spooled struct {
	chunks []extent // the chunks that are in the file
	last   []byte   // the chunk that is being filled, which follows them
	count  int64    // the number of rows
}

// extent is the place of a chunk in the spool's file.
type extent struct{ offset, length int64 }

// chunkBytes is the size at which a table's last chunk is written to the file.
const chunkBytes = 64 << 10

// maxBufferedBytes limits the memory of all last chunks, which would otherwise grow with the tables.
const maxBufferedBytes = 16 << 20

// add appends a change to a table's rows. sources has, for each of the table's fields, the index of
// its cell in tuple, or -1. A write error is stored in s.err.
func (s *spool) add(to *spooled, h header, sources []int, tuple []Cell) {
	data := append(to.last, byte(h.kind))
	for _, n := range [...]int64{h.Position, h.sequence, h.Micros} {
		data = binary.BigEndian.AppendUint64(data, uint64(n))
	}

	data = binary.BigEndian.AppendUint16(data, uint16(len(sources)))
	for _, i := range sources {
		if i < 0 {
			data = append(data, absent)
			continue
		}
		data = append(data, tuple[i].Kind)
		if tuple[i].Kind == Present {
			data = binary.BigEndian.AppendUint32(data, uint32(len(tuple[i].Text)))
			data = append(data, tuple[i].Text...)
		}
	}

	if to.count == 0 {
		s.tables = append(s.tables, to)
	}
	s.bytes += int64(len(data) - len(to.last))
	s.buffered += cap(data) - cap(to.last)
	to.last = data
	to.count++

	if s.err == nil {
		if err := s.limitMemory(to); err != nil {
			s.err = fmt.Errorf("spool the changes in %s: %w", s.dir, err)
		}
	}
}

// limitMemory writes a table's last chunk if it is full, and those of all tables if they exceed
// maxBufferedBytes.
func (s *spool) limitMemory(grown *spooled) error {
	if len(grown.last) >= chunkBytes {
		if err := s.flush(grown); err != nil {
			return err
		}
	}
	if s.buffered <= maxBufferedBytes {
		return nil
	}

	for _, table := range s.tables {
		if len(table.last) > 0 {
			if err := s.flush(table); err != nil {
				return err
			}
		}
		table.last = nil
	}
	s.buffered = 0
	return nil
}

// flush moves a table's last chunk to the end of the file, which it creates on first use.
func (s *spool) flush(from *spooled) (err error) {
	if s.file == nil {
		if err := os.MkdirAll(s.dir, 0o700); err != nil {
			return err
		}
		if s.file, err = os.CreateTemp(s.dir, "changes-"); err != nil {
			return err
		}

		// Remove the file at once, so that a crash leaves nothing behind. On systems that cannot
		// remove an open file, close removes it.
		_ = os.Remove(s.file.Name())
	}

	if _, err := s.file.Write(from.last); err != nil {
		return err
	}
	length := int64(len(from.last))
	from.chunks = append(from.chunks, extent{offset: s.size, length: length})
	s.size += length

	// Reuse the buffer, unless a large row has inflated it.
	from.last = from.last[:0]
	if cap(from.last) > 4*chunkBytes {
		s.buffered -= cap(from.last)
		from.last = nil
	}
	return nil
}

// chunk returns a table's chunk number n, reusing buffer to read it from the file. If n is
// len(of.chunks), it returns the chunk that is still in memory, which may be empty.
func (s *spool) chunk(of *spooled, n int, buffer []byte) ([]byte, error) {
	if n == len(of.chunks) {
		return of.last, nil
	}

	place := of.chunks[n]
	buffer = slices.Grow(buffer[:0], int(place.length))[:place.length]
	if _, err := s.file.ReadAt(buffer, place.offset); err != nil {
		// The error is not wrapped, because an io.EOF must not pass for the end of the rows.
		return nil, fmt.Errorf("read the spooled changes: %v", err)
	}
	return buffer, nil
}

// spoolReader reads some rows of a spool in order.
type spoolReader struct {
	spool *spool
	rows  *spooled

	next         int    // the index of the next chunk
	buffer, left []byte // the current chunk, and its unread rest
}

// read returns the header of the next row, or io.EOF, and stores its cells in tuple.
func (r *spoolReader) read(tuple *[]Cell) (h header, err error) {
	// The index len(chunks) is valid: it stands for the last chunk, which is still in memory.
	for ; len(r.left) == 0 && r.next <= len(r.rows.chunks); r.next++ {
		r.buffer, err = r.spool.chunk(r.rows, r.next, r.buffer)
		if err != nil {
			return h, err
		}
		r.left = r.buffer
	}
	if len(r.left) == 0 {
		return h, io.EOF
	}

	h = parseHeader(r.left)
	*tuple, r.left = ParseTuple(*tuple, r.left[headerBytes:])
	return h, nil
}

// close closes and removes the file. It may be called more than once.
func (s *spool) close() error {
	if s.file == nil {
		return nil
	}

	err := s.file.Close()
	_ = os.Remove(s.file.Name()) // flush has usually removed it already
	if errors.Is(err, os.ErrClosed) {
		return nil
	}
	return err
}

// ParseTuple decodes the tuple at the start of data, in the format of the spool and of pgoutput. It
// returns the cells and the bytes after the tuple. It reuses the given slice, and the cells' texts
// point into data.
func ParseTuple(cells []Cell, data []byte) (_ []Cell, rest []byte) {
	n, data := binary.BigEndian.Uint16(data), data[2:]
	for cells = cells[:0]; n > 0; n-- {
		c := Cell{Kind: data[0]}
		data = data[1:]
		if c.Kind == Present {
			end := 4 + int(binary.BigEndian.Uint32(data))
			c.Text, data = data[4:end], data[end:]
		}
		cells = append(cells, c)
	}
	return cells, data
}
