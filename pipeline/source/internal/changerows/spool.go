package changerows

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
)

// kind indexes kindNames.
type kind byte

const (
	kindInsert kind = iota
	kindDelete
	kindBefore
	kindAfter
	kindTruncate
)

// header starts a spooled row. A tuple follows, as pgoutput writes one, with the table's present columns.
type header struct {
	Commit
	kind     kind
	sequence int64
}

const headerBytes = 25

func parseHeader(data []byte) header {
	number := func(at int) int64 { return int64(binary.BigEndian.Uint64(data[at:])) }
	return header{
		Commit:   Commit{Position: number(1), Micros: number(17)},
		kind:     kind(data[0]),
		sequence: number(9),
	}
}

// spool holds a window's rows until the run reads them. All tables share one temporary file, to
// which each writes chunks of whole rows.
type spool struct {
	dir   string
	file  *os.File
	size  int64 // of the file
	bytes int64 // of all rows
	err   error
}

// spooled is one table's rows: its chunks, and then last.
type spooled struct {
	chunks []extent // the full chunks, which are in the file
	last   []byte
	count  int64
}
type extent struct{ offset, length int64 }

const chunkBytes = 64 << 10

// add appends a row that has the given cells of a tuple, or NULL for -1.
func (s *spool) add(to *spooled, h header, sources []int, tuple []Cell) {
	data := append(to.last, byte(h.kind))
	for _, n := range [...]int64{h.Position, h.sequence, h.Micros} {
		data = binary.BigEndian.AppendUint64(data, uint64(n))
	}
	data = binary.BigEndian.AppendUint16(data, uint16(len(sources)))
	for _, i := range sources {
		if i < 0 {
			data = append(data, Null)
			continue
		}
		data = append(data, tuple[i].Kind)
		if tuple[i].Kind == Present {
			data = binary.BigEndian.AppendUint32(data, uint32(len(tuple[i].Text)))
			data = append(data, tuple[i].Text...)
		}
	}
	s.bytes += int64(len(data) - len(to.last))
	to.last = data
	to.count++
	if len(data) >= chunkBytes && s.err == nil {
		if err := s.flush(to); err != nil {
			s.err = fmt.Errorf("spool the changes in %s: %w", s.dir, err)
		}
	}
}

func (s *spool) flush(from *spooled) (err error) {
	if s.file == nil {
		if err := os.MkdirAll(s.dir, 0o700); err != nil {
			return err
		}
		if s.file, err = os.CreateTemp(s.dir, "changes-"); err != nil {
			return err
		}
		_ = os.Remove(s.file.Name()) // so that a crash leaves nothing; close repeats it where open files stay
	}
	if _, err := s.file.Write(from.last); err != nil {
		return err
	}
	length := int64(len(from.last))
	from.chunks = append(from.chunks, extent{offset: s.size, length: length})
	s.size += length
	from.last = from.last[:0]
	if cap(from.last) > 4*chunkBytes {
		from.last = nil
	}
	return nil
}

// chunk returns a table's nth chunk, which may be empty, using buffer if it has to be read.
func (s *spool) chunk(of *spooled, n int, buffer []byte) ([]byte, error) {
	if n == len(of.chunks) {
		return of.last, nil
	}
	place := of.chunks[n]
	buffer = slices.Grow(buffer[:0], int(place.length))[:place.length]
	if _, err := s.file.ReadAt(buffer, place.offset); err != nil {
		return nil, fmt.Errorf("read the spooled changes: %v", err)
	}
	return buffer, nil
}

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

// ParseTuple reads cells in the form in which they are spooled, reusing the given slice.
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
