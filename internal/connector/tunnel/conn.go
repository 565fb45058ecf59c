package tunnel

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

const (
	copyBytes = 256 << 10
	// closeGrace is how long a closed connection may go on sending what was written to it.
	closeGrace = time.Second
	// lossDelay is how long after its channels a lost session is known to have ended.
	lossDelay = 50 * time.Millisecond
)

// conn is an SSH channel with what database drivers need to cancel a statement: deadlines, which a pipe
// in front of it supplies, and the server's address.
type conn struct {
	net.Conn
	session *session
	remote  remoteAddr
	end     func() // closes the channel
}

func newConn(s *session, channel net.Conn, remote remoteAddr) *conn {
	near, far := net.Pipe()
	c := &conn{Conn: near, session: s, remote: remote, end: sync.OnceFunc(func() {
		_ = channel.Close() // the bastion may have done so
		s.release()
	})}
	go func() {
		_, _ = io.CopyBuffer(channel, far, make([]byte, copyBytes)) // the other direction reports a failure
		c.end()
	}()
	go func() {
		_, _ = io.CopyBuffer(far, channel, make([]byte, copyBytes)) // the reader gets an unexpected end
		select {
		case <-s.ended:
		case <-time.After(lossDelay):
		}
		_ = far.Close() // cannot fail
	}()
	return c
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	return n, c.explain(err)
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.explain(err)
}

// explain names the bastion if the connection has ended with its session.
func (c *conn) explain(err error) error {
	if err != io.EOF && !errors.Is(err, io.ErrClosedPipe) {
		return err
	}
	select {
	case <-c.session.ended:
		return c.session.lostError()
	default:
	}
	if err == io.EOF {
		return err
	}
	return &net.OpError{Op: "use", Net: c.remote.network, Addr: c.remote, Err: net.ErrClosed}
}

// SetDeadline and its variants ignore that the far end is closed, as a socket does. The next read reports it.
func (c *conn) SetDeadline(t time.Time) error      { return ignoreClosed(c.Conn.SetDeadline(t)) }
func (c *conn) SetReadDeadline(t time.Time) error  { return ignoreClosed(c.Conn.SetReadDeadline(t)) }
func (c *conn) SetWriteDeadline(t time.Time) error { return ignoreClosed(c.Conn.SetWriteDeadline(t)) }

func ignoreClosed(err error) error {
	if errors.Is(err, io.ErrClosedPipe) {
		return nil
	}
	return err
}

func (c *conn) Close() error {
	time.AfterFunc(closeGrace, c.end)
	return c.Conn.Close()
}

func (c *conn) RemoteAddr() net.Addr { return c.remote }

type remoteAddr struct{ network, address string }

func (a remoteAddr) Network() string { return a.network }
func (a remoteAddr) String() string  { return a.address }
