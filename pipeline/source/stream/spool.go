package stream

import (
	"fmt"
	"io"
	"math"
	"os"
	"sync"

	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// spoolMemory is the number of retained bytes above which a spool moves to a temporary file.
const spoolMemory = 8 << 20

// spool implements files.Stream by retaining the start of a reader.
type spool struct {
	r           io.Reader
	memoryLimit int
	dir         string // see spill.Create
	retainAll   bool   // even in Consume

	mu     sync.Mutex
	memory []byte
	file   *os.File // replaces memory
	size   int64    // bytes retained
	err    error    // why no more can be retained
	buf    [32 << 10]byte
}

func (s *spool) ReadAt(p []byte, at int64) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fill(at + int64(len(p)))
	if s.file == nil {
		n = copy(p, s.memory[min(at, s.size):])
	} else if n, err = s.file.ReadAt(p[:max(0, min(int64(len(p)), s.size-at))], at); err != nil {
		return n, fmt.Errorf("read buffered input: %w", err)
	}
	if n < len(p) {
		return n, s.err
	}
	return n, nil
}

func (s *spool) Size() (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fill(math.MaxInt64)
	if s.err != io.EOF {
		return 0, s.err
	}
	return s.size, nil
}

func (s *spool) Consume(from int64) io.Reader {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retainAll || s.err != nil {
		return io.NewSectionReader(s, from, math.MaxInt64-from)
	}
	s.err = source.ErrNotReplayable
	return io.MultiReader(io.NewSectionReader(s, from, s.size-from), s.r)
}

// fill reads until size bytes are retained or s.err is set.
func (s *spool) fill(size int64) {
	for s.size < size && s.err == nil {
		var n int
		n, s.err = s.r.Read(s.buf[:])
		if err := s.retain(s.buf[:n]); err != nil {
			s.err = spill.Advise(fmt.Errorf("buffer the input: %v", err))
			return
		}
		s.size += int64(n)
	}
}

func (s *spool) retain(p []byte) error {
	if s.file != nil {
		_, err := s.file.Write(p)
		return err
	}
	if len(s.memory)+len(p) <= s.memoryLimit {
		s.memory = append(s.memory, p...)
		return nil
	}
	f, err := spill.Create(s.dir, "clinkctl-input-")
	if err != nil {
		return err
	}
	_, err = f.Write(append(s.memory, p...))
	s.file, s.memory = f, nil
	return err
}

func (s *spool) Close() error {
	spill.Close(s.file)
	return nil
}
