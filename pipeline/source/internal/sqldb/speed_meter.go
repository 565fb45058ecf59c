package sqldb

import (
	"sync"
	"time"
)

const (
	// enoughBytesPerSecond is somewhat more than one connection can load into an indexed table.
	enoughBytesPerSecond = 100e6

	// rowBytes is added to the size of each row, since a server's work on a small one is mostly overhead.
	rowBytes = 32

	// minWait is how long a connection must have been waited for before it can count as slow.
	minWait = 200 * time.Millisecond
)

// speedMeter measures how fast one connection delivers rows. Only the time spent waiting for them counts,
// so a slow consumer does not make the connection seem slow. The zero value is ready to use.
type speedMeter struct {
	mu     sync.Mutex
	since  time.Time     // the start of the current wait, or zero
	waited time.Duration // in all earlier ones
	bytes  int64
}

func (s *speedMeter) beginWait() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.since = time.Now()
}

// endWait takes what the wait has yielded.
func (s *speedMeter) endWait(rows, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.waited = s.total()
	s.since = time.Time{}
	s.bytes += int64(rows*rowBytes + bytes)
}

// total returns the duration of all waits, including the current one. The caller holds mu.
func (s *speedMeter) total() time.Duration {
	if s.since.IsZero() {
		return s.waited
	}
	return s.waited + time.Since(s.since)
}

func (s *speedMeter) isSlow() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	waited := s.total()
	return waited >= minWait && float64(s.bytes) < enoughBytesPerSecond*waited.Seconds()
}

// provesSlow returns true as soon as the connection is slow, or false once ended is closed.
func (s *speedMeter) provesSlow(ended <-chan struct{}) bool {
	ticker := time.NewTicker(minWait / 8)
	defer ticker.Stop()

	for !s.isSlow() {
		select {
		case <-ticker.C:
		case <-ended:
			return false
		}
	}
	return true
}
