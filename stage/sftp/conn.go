package sftp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

const (
	// largePacket is the most data that OpenSSH 8.6 and later accept in one request.
	largePacket = 255 << 10
	// grace is how long a cancelled call may take. Ending it sooner would close the connection, and
	// lose the replies to other calls.
	grace = 2 * time.Second
	// keepAliveEvery is the longest pause between the requests of an idle connection.
	keepAliveEvery = 5 * time.Second
)

// errLost marks a failure after which nothing is known about a request.
var errLost = errors.New("the SFTP connection was lost")

// conn is one SSH connection with an SFTP session.
type conn struct {
	*sftp.Client
	ssh     *ssh.Client
	timeout time.Duration

	lastReply atomic.Int64          // Unix nanoseconds
	failure   atomic.Pointer[error] // why it is closed
	closed    chan struct{}
	calls     atomic.Int32 // in progress
}

func connect(ctx context.Context, l login, around func(io.WriteCloser) io.WriteCloser) (*conn, error) {
	client, err := l.dial(ctx)
	if err != nil {
		return nil, err
	}
	c := &conn{ssh: client, timeout: l.Timeout, closed: make(chan struct{})}
	if err := c.guard(ctx, func() error { return c.startSession(around) }); err != nil {
		c.fail(err)
		return nil, fmt.Errorf("start SFTP on %s: %w", l.at.host, err)
	}
	go c.keepAlive()
	return c, nil
}

// keepAlive runs until the connection is closed. It sends SFTP requests, since servers need not count
// SSH's own as activity. It sends none during a call, whose timeout the replies would put off.
func (c *conn) keepAlive() {
	for {
		select {
		case <-c.closed:
			return
		case <-time.After(min(keepAliveEvery, c.timeout/8)):
		}
		if c.calls.Load() == 0 {
			_ = c.guard(context.Background(), func() error { // a refusal is activity too
				_, err := c.RealPath(".")
				return err
			})
		}
	}
}

func (c *conn) startSession(around func(io.WriteCloser) io.WriteCloser) error {
	session, err := c.ssh.NewSession()
	if err != nil {
		return err
	}
	requests, inErr := session.StdinPipe()
	replies, outErr := session.StdoutPipe()
	if err := cmp.Or(inErr, outErr, session.RequestSubsystem("sftp")); err != nil {
		return err
	}
	if around != nil {
		requests = around(requests)
	}
	s := stream{c, replies, requests}
	if c.Client, err = sftp.NewClientPipe(s, s); err != nil {
		return err
	}
	if _, ok := c.HasExtension("limits@openssh.com"); ok && c.isOpenSSH() {
		return sftp.MaxPacketUnchecked(largePacket)(c.Client)
	}
	return nil
}

// isOpenSSH tells OpenSSH's own SFTP server from those that implement its limits extension with
// lower limits, which the library cannot query.
func (c *conn) isOpenSSH() bool {
	_, is := c.HasExtension("users-groups-by-id@openssh.com")
	return is
}

// stream notes the progress and the failure of a session. It hides io.EOF, which the library would
// take for the end of a file or listing.
type stream struct {
	conn     *conn
	replies  io.Reader
	requests io.WriteCloser
}

func (s stream) Read(p []byte) (int, error) {
	n, err := s.replies.Read(p)
	s.conn.lastReply.Store(time.Now().UnixNano())
	return n, s.conn.fail(err)
}

func (s stream) Write(p []byte) (int, error) {
	n, err := s.requests.Write(p)
	return n, s.conn.fail(err)
}

func (s stream) Close() error { return s.requests.Close() }

// fail closes the connection, unless cause is nil, and returns the first cause.
func (c *conn) fail(cause error) error {
	if cause == nil {
		return nil
	}
	if c.failure.CompareAndSwap(nil, new(fmt.Errorf("%w: %v", errLost, cause))) {
		_ = c.ssh.Close() // it may be broken already
		close(c.closed)
	}
	return *c.failure.Load()
}

// guard makes a call. It closes the connection if the server is silent for the timeout, or if the
// call outlasts its context.
func (c *conn) guard(ctx context.Context, call func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c.calls.Add(1)
	defer c.calls.Add(-1)
	done := make(chan struct{})
	go c.watch(ctx, done)
	err := call()
	close(done)
	switch failure := c.failure.Load(); {
	case errors.Is(err, fs.ErrPermission):
		return permanent(err)
	case err == nil || failure == nil || isReply(err):
		return err
	default:
		return cmp.Or(ctx.Err(), *failure)
	}
}

func (c *conn) watch(ctx context.Context, done <-chan struct{}) {
	for wait := c.timeout; wait > 0; wait = c.timeout - time.Since(time.Unix(0, c.lastReply.Load())) {
		select {
		case <-done:
			return
		case <-time.After(wait):
		case <-ctx.Done():
			select {
			case <-done:
			case <-time.After(grace):
				_ = c.fail(ctx.Err())
			}
			return
		}
	}
	_ = c.fail(advice.Errorf("no reply for %s (%s)", c.timeout, advice.ConnectorKey("sftp", "timeout")))
}

// isReply reports whether err is the server's answer to a request.
func isReply(err error) bool {
	_, status := errors.AsType[*sftp.StatusError](err)
	return status || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)
}

// syncFile reports whether the server has synced an open file or directory.
func syncFile(f *sftp.File) (synced bool, err error) {
	err = f.Sync()
	if status, ok := errors.AsType[*sftp.StatusError](err); isReply(err) && !(ok && status.FxCode() == sftp.ErrSSHFxFailure) {
		return false, nil // unsupported or forbidden, which the probe reports
	}
	return err == nil, err
}
