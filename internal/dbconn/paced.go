package dbconn

import (
	"bufio"
	"context"
	"net"
	"sync/atomic"
	"time"
)

// Servers send a result in pieces of 8 or 16 KiB. A client that keeps up with them is woken for each
// piece, which costs both sides more than the piece's rows do.
const (
	pacedBuffer = 64 << 10
	pacedAfter  = 1 << 20 // bytes of one response, so that small ones are never delayed
	pause       = time.Millisecond
)

// DialFunc opens a network connection.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Paced returns a DialFunc whose TCP connections read a large response in large pieces. The buffer
// of a Unix socket is too small for that.
func Paced(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil || network == "unix" {
			return conn, err
		}
		p := &pacer{Conn: conn}
		return bufferedConn{p, bufio.NewReaderSize(p, pacedBuffer)}, nil
	}
}

// pacer lets data accumulate after a read that found little.
type pacer struct {
	net.Conn
	received atomic.Int64 // since the last request
	drained  bool
}

func (p *pacer) Write(data []byte) (int, error) {
	p.received.Store(0)
	return p.Conn.Write(data)
}

func (p *pacer) Read(data []byte) (int, error) {
	if p.drained && p.received.Load() > pacedAfter {
		time.Sleep(pause)
	}
	n, err := p.Conn.Read(data)
	p.received.Add(int64(n))
	p.drained = n < pacedBuffer/2
	return n, err
}

type bufferedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c bufferedConn) Read(data []byte) (int, error) { return c.in.Read(data) }
