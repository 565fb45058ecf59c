package dbconn

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// Servers send a result in pieces of 8 or 16 KiB. A client that keeps up with them is woken for each
// piece, which costs both sides more than the piece's rows do.
const (
	pacedBuffer = 64 << 10
	pacedAfter  = 1 << 20 // bytes of one response, so that small ones are never delayed
	judgedAfter = 16 << 20
)

// How long a paced connection waits after a read that found little.
const (
	ResultPause = 2 * time.Millisecond
	LogPause    = 20 * time.Millisecond // a log comes one change at a time, and much more slowly
)

// DialFunc opens a network connection.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Paced returns a DialFunc whose connections read a large response in large pieces.
func Paced(dial DialFunc, pause time.Duration) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		p := &pacer{Conn: conn}
		if network != "unix" { // whose buffer is too small
			p.pause = pause
		}
		return pacedConn{p, bufio.NewReaderSize(p, pacedBuffer)}, nil
	}
}

// KeepsUp reports whether the client has so far been faster than the server's current response. Once it
// has fallen behind, the answer stays false until the next request. conn is from Paced, or TLS over it.
func KeepsUp(conn net.Conn) bool {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	c := conn.(pacedConn)
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.response.behind
}

type pacedConn struct {
	*pacer
	in *bufio.Reader
}

func (c pacedConn) Read(data []byte) (int, error) { return c.in.Read(data) }

// pacer lets data accumulate after a read that found little.
type pacer struct {
	net.Conn
	pause time.Duration

	mu       sync.Mutex
	response response
}

// response measures what has been read since the last request.
type response struct {
	bytes   int64
	began   time.Time     // when the first data arrived
	reading time.Duration // since then, including the waits
	drained bool          // the last read found little
	behind  bool
}

func (r *response) add(n int, from, to time.Time) {
	if r.bytes == 0 {
		r.began, from = to, to
	}
	r.bytes += int64(n)
	r.reading += to.Sub(from)
	r.drained = n < pacedBuffer/2
	r.behind = r.behind || r.bytes > judgedAfter && r.reading < to.Sub(r.began)/10
}

func (p *pacer) Write(data []byte) (int, error) {
	p.mu.Lock()
	p.response = response{}
	p.mu.Unlock()
	return p.Conn.Write(data)
}

func (p *pacer) Read(data []byte) (int, error) {
	p.mu.Lock()
	from, waits := time.Now(), p.response.drained && p.response.bytes > pacedAfter
	p.mu.Unlock()
	if waits {
		time.Sleep(p.pause)
	}
	n, err := p.Conn.Read(data)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.response.add(n, from, time.Now())
	return n, err
}
