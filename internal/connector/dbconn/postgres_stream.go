package dbconn

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The host of a suspended process still answers TCP keepalives, so only the server's timeout for idle
// transactions frees that process's locks. A live process must then keep its transactions from looking idle,
// whoever is using the connection and however slowly it reads. So the stream below the driver sends a Sync
// message from time to time, which restarts that timeout, and hides the server's reply from the driver.
//
// https://www.postgresql.org/docs/current/protocol-message-formats.html

// The types of some messages.
const (
	copyData      = 'd'
	simpleQuery   = 'Q'
	readyForQuery = 'Z'

	asynchronous = "NSA" // notices, changed settings and notifications, which answer no request
)

// headerBytes is the size of a message's type and length. The length counts itself.
const headerBytes = 5

var syncMessage = []byte{'S', 0, 0, 0, 4}

// postgresStream passes a connection's messages through its Link, and keeps its transactions alive.
type postgresStream struct {
	link          *Link
	from          io.Reader
	to            io.Writer
	isReplication bool

	writing       sync.Mutex // held during a write; guards the next two fields
	hasWritten    bool       // the driver has, since the last heartbeat
	isCopying     bool       // the server expects rows, and would ignore a Sync
	inTransaction atomic.Bool
	unanswered    atomic.Int32 // heartbeats

	lastTick     atomic.Pointer[time.Time] // of keepAlive
	wasSuspended atomic.Bool               // two ticks were further apart than the timeout

	// These describe the message that is being received. Only Read uses them.
	header     []byte // as much of it as has arrived
	left       int    // bytes of its body that have not
	isHidden   bool
	afterReady bool // the last reply has ended with ReadyForQuery
}

// Read implements io.Reader. It omits the replies to heartbeats.
func (s *postgresStream) Read(data []byte) (int, error) {
	for {
		received, err := s.link.read(s.from, data)
		if s.isReplication {
			return received, err
		}
		if kept := s.filter(data[:received]); kept > 0 || received == 0 || err != nil {
			return kept, s.explain(err)
		}
	}
}

// explain adds the likely cause to a network error that follows a suspension. A server that was sending
// rows resets the connection without giving a reason.
func (s *postgresStream) explain(err error) error {
	if _, isNetwork := errors.AsType[*net.OpError](err); !isNetwork || !s.wasSuspended.Load() && !s.isOverdue() {
		return err
	}
	return fmt.Errorf("%w; the job was suspended for longer than the URL's %s", err, networkTimeout)
}

// isOverdue reports whether keepAlive has not run for longer than the timeout.
func (s *postgresStream) isOverdue() bool {
	last := s.lastTick.Load()
	return last != nil && time.Since(*last) > s.link.timeout
}

// filter follows the messages in some received bytes, removes the hidden ones in place, and returns the
// number of bytes that remain.
func (s *postgresStream) filter(data []byte) (kept int) {
	for at := 0; at < len(data); {
		size := s.advance(data[at:])
		if !s.isHidden {
			if kept < at {
				copy(data[kept:], data[at:at+size])
			}
			kept += size
		}
		at += size
	}
	return kept
}

// advance consumes as much of data as belongs to the current message's header or body, and returns its size.
func (s *postgresStream) advance(data []byte) int {
	if s.left > 0 {
		if s.header[0] == readyForQuery {
			s.inTransaction.Store(data[0] != 'I')
		}
		size := min(s.left, len(data))
		s.left -= size
		return size
	}

	if len(s.header) == 0 || len(s.header) == headerBytes {
		s.beginMessage(data[0])
	}
	size := min(headerBytes-len(s.header), len(data))
	s.header = append(s.header, data[:size]...)
	if len(s.header) == headerBytes {
		s.left = int(binary.BigEndian.Uint32(s.header[1:])) - 4
	}
	return size
}

// beginMessage decides whether a message of some type is hidden. The reply to a heartbeat is a ReadyForQuery
// that directly follows another.
func (s *postgresStream) beginMessage(kind byte) {
	s.header = s.header[:0]
	s.isHidden = kind == readyForQuery && s.afterReady && s.unanswered.Load() > 0
	if s.isHidden {
		s.unanswered.Add(-1)
	}

	if kind == readyForQuery {
		s.afterReady = true
	} else if s.afterReady {
		s.afterReady = strings.IndexByte(asynchronous, kind) >= 0
	}
}

// Write implements io.Writer for whole messages. It notes a COPY in progress, during which the driver always
// has a read pending. Replication uses the same type of message for its status updates.
func (s *postgresStream) Write(messages []byte) (int, error) {
	s.writing.Lock()
	defer s.writing.Unlock()

	isRows := !s.isReplication && len(messages) > 0 && messages[0] == copyData
	startsCopy := len(messages) > 0 && messages[0] == simpleQuery && bytes.Contains(messages, []byte("FROM STDIN"))
	s.link.uploading.Store(isRows)
	s.isCopying = isRows || startsCopy
	s.hasWritten = true
	return s.link.write(s.to, messages)
}

// keepAlive sends heartbeats until closed is.
func (s *postgresStream) keepAlive(closed <-chan struct{}) {
	ticker := time.NewTicker(s.link.Heartbeat())
	defer ticker.Stop()

	for {
		if s.isOverdue() {
			s.wasSuspended.Store(true)
		}
		s.lastTick.Store(new(time.Now()))

		select {
		case <-closed:
			return
		case <-ticker.C:
			s.heartbeat()
		}
	}
}

// heartbeat sends a Sync if a transaction has had no request since the last call. That does not count as
// the link's traffic, because it proves nothing about the server.
func (s *postgresStream) heartbeat() {
	if !s.writing.TryLock() {
		return
	}
	defer s.writing.Unlock()

	isDue := s.inTransaction.Load() && !s.hasWritten && !s.isCopying
	s.hasWritten = false
	if isDue {
		s.unanswered.Add(1)
		_, _ = s.to.Write(syncMessage) // the driver's next call reports a lost connection
	}
}
