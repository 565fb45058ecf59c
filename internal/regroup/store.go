package regroup

import (
	"bytes"
	"io"
	"os"
	"sync/atomic"
)

// store holds the buffered rows of one part: in memory while the writer has room, and then in a
// temporary file.
type store struct {
	room     *atomic.Int64 // bytes of memory that the writer has left
	firstRow int64         // the number of rows in earlier parts

	inMemory, inFile int64
	file             *os.File
	noSpace          bool // the file failed, so the rows are in memory regardless
}

// run is stored rows that are sorted by partition.
type run struct {
	io.ReaderAt
	store *store
}

// extent is the rows of one partition in a run.
type extent struct {
	run          *run
	offset, size int
}

// add stores a copy of rows.
func (s *store) add(rows []byte) *run {
	size := int64(len(rows))
	if s.room.Load() < size && !s.noSpace {
		if s.spill(rows) == nil {
			s.inFile += size
			return &run{io.NewSectionReader(s.file, s.inFile-size, size), s}
		}
		s.noSpace = true // the only consequence is smaller files
	}
	s.room.Add(-size)
	s.inMemory += size
	return &run{bytes.NewReader(bytes.Clone(rows)), s}
}

func (s *store) spill(rows []byte) (err error) {
	if s.file == nil {
		s.file, err = os.CreateTemp("", "clinkctl-partitions-")
		if err != nil {
			return err
		}
		_ = os.Remove(s.file.Name()) // so that a crash leaves nothing; close does it where this fails
	}
	_, err = s.file.Write(rows)
	return err
}

// close releases the rows. It may be called again.
func (s *store) close() {
	if s.file != nil {
		_ = s.file.Close() // its content is no longer needed
		_ = os.Remove(s.file.Name())
	}
	s.room.Add(s.inMemory)
	s.file, s.inMemory = nil, 0
}
