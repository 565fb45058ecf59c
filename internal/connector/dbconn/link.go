package dbconn

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// A lost host or a stuck tunnel closes no socket, so each end of a connection has to notice that the
// other is gone. One duration, the URL's network_timeout, governs both:
//
//   - The server ends a session whose client is unreachable or suspended for that long, which frees its locks. A
//     client that is only slow shows that it is alive once per Link.Heartbeat.
//   - The client closes a connection on which it has waited that long, unless a second connection
//     shows that the session is working. Statements therefore need no deadline of their own.

const (
	defaultNetworkTimeout = 90 * time.Second
	minNetworkTimeout     = 2 * time.Second
	maxNetworkTimeout     = 24 * time.Hour

	// minProbeTime lets a second connection log in even if the timeout is very short.
	minProbeTime = 5 * time.Second
	// writeChunk divides a large request, so that sending it over a slow network counts as progress.
	writeChunk = 1 << 20
)

// LostHolder continues the message about a lock that another process has.
const LostHolder = "if that process has lost its host or connection, retry in three minutes"

// Link observes the traffic of one connection. It is safe for concurrent use.
type Link struct {
	timeout time.Duration

	received, sent   atomic.Int64 // bytes
	reading, writing atomic.Bool  // such a call is in progress
	uploading        atomic.Bool  // the server awaits more data, so it owes no reply
	failure          atomic.Pointer[net.OpError]
}

// Heartbeat returns how often the client must use the connection for the server to keep its session.
func (l *Link) Heartbeat() time.Duration { return l.timeout / 4 }

// Received returns the number of bytes that have been read from the server.
func (l *Link) Received() int64 { return l.received.Load() }

func (l *Link) read(from io.Reader, data []byte) (int, error) {
	l.reading.Store(true)
	defer l.reading.Store(false)

	n, err := from.Read(data)
	l.received.Add(int64(n))
	return n, l.explain(err)
}

func (l *Link) write(to io.Writer, data []byte) (written int, _ error) {
	l.writing.Store(true)
	defer l.writing.Store(false)

	for chunk := range slices.Chunk(data, writeChunk) {
		n, err := to.Write(chunk)
		written += n
		l.sent.Add(int64(n))
		if err != nil {
			return written, l.explain(err)
		}
	}
	return written, nil
}

// explain replaces the error of a connection that was closed for being silent.
func (l *Link) explain(err error) error {
	if failure := l.failure.Load(); err != nil && failure != nil {
		return failure
	}
	return err
}

func (l *Link) isWaiting() bool {
	return l.writing.Load() || l.reading.Load() && !l.uploading.Load()
}

func (l *Link) traffic() int64 { return l.received.Load() + l.sent.Load() }

// watchedSession is the server's end of a Link.
type watchedSession interface {
	// isWorking asks, on a second connection, whether the session is executing a statement.
	isWorking(ctx context.Context) (bool, error)
	// abandon closes the connection, which interrupts its reads and writes.
	abandon()
}

// watch abandons a session once it has been silent for the timeout. It returns then, or when closed is.
// It counts checks rather than time, so that a process that was suspended does not blame the server.
func (l *Link) watch(session watchedSession, server net.Addr, closed <-chan struct{}) {
	const checksPerTimeout, checksPerProbe = 12, 4
	ticker := time.NewTicker(l.timeout / checksPerTimeout)
	defer ticker.Stop()

	var seen int64
	for silentChecks := 0; silentChecks < checksPerTimeout; {
		select {
		case <-closed:
			return
		case <-ticker.C:
		}

		silentChecks++
		isSilent := func() bool { return l.isWaiting() && l.traffic() == seen }
		if silentChecks%checksPerProbe == 0 && isSilent() && l.probe(session) {
			silentChecks = 0
		}

		// This follows the probe, during which the reply may have arrived.
		if !isSilent() {
			silentChecks = 0
			seen = l.traffic()
		}
	}

	reason := fmt.Errorf("the server was silent for %s, and a second connection did not find the session working; "+
		"check the network and any pooler, or raise the URL's %s", l.timeout, networkTimeout)
	l.failure.Store(&net.OpError{Op: "wait for", Addr: server, Err: reason})
	session.abandon()
}

// probe reports whether the session may be working. A server that refuses the second connection is
// alive, and gets the benefit of the doubt: a role at its connection limit must be able to run a
// long statement.
func (l *Link) probe(session watchedSession) bool {
	ctx, cancel := context.WithTimeout(context.Background(), max(l.timeout/9, minProbeTime))
	defer cancel()

	isWorking, err := session.isWorking(ctx)
	return isWorking || IsFull(err) || Permanent(err)
}

// pinned returns a DialFunc that reaches the same TCP server as an open connection, even if the
// URL's host has several addresses.
func pinned(dial DialFunc, server net.Addr) DialFunc {
	if server.Network() != "tcp" {
		return dial
	}
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dial(ctx, "tcp", server.String())
	}
}
