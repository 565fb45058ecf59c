package dbconn

import (
	"bytes"
	"context"
	"database/sql/driver"
	"encoding/binary"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
)

// mysqlSocket is a network connection to MySQL or MariaDB that has a Link.
type mysqlSocket struct {
	net.Conn
	link   *Link
	plain  mysqlConnector  // opens second connections, which are not watched
	open   context.Context // ends when the socket is closed
	stop   context.CancelFunc
	id     atomic.Int64 // of the session, as the greeting announces it
	header []byte       // the start of the greeting, until id is known
}

// watched returns a connector whose sockets close themselves if the server is silent.
func (c mysqlConnector) watched() mysqlConnector {
	return c.withDial(func(ctx context.Context, network, address string) (net.Conn, error) {
		socket, err := c.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		socket.watch()

		// The driver uses the descriptor to notice that the server has closed an idle connection.
		if raw, ok := socket.Conn.(syscall.Conn); ok {
			return rawSocket{socket, raw}, nil
		}
		return socket, nil
	})
}

type rawSocket struct {
	*mysqlSocket
	syscall.Conn
}

func (c mysqlConnector) withDial(dial DialFunc) mysqlConnector {
	c.cfg = c.cfg.Clone()
	c.cfg.DialFunc = dial
	return c
}

func (c mysqlConnector) dial(ctx context.Context, network, address string) (*mysqlSocket, error) {
	conn, err := c.cfg.DialFunc(ctx, network, address)
	if err != nil {
		return nil, err
	}

	plain := c.withDial(pinned(c.cfg.DialFunc, conn.RemoteAddr()))
	open, stop := context.WithCancel(context.Background())
	return &mysqlSocket{Conn: conn, link: &Link{timeout: c.route.timeout()}, plain: plain, open: open, stop: stop}, nil
}

// connectWithSocket is Connect, and also returns the socket, which is not watched yet.
func (c mysqlConnector) connectWithSocket(ctx context.Context) (driver.Conn, *mysqlSocket, error) {
	var socket *mysqlSocket
	conn, err := c.withDial(func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		socket, err = c.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return socket, nil
	}).Connect(ctx)
	return conn, socket, err
}

func (s *mysqlSocket) watch() { go s.link.watch(s, s.RemoteAddr(), s.open.Done()) }

func (s *mysqlSocket) Read(data []byte) (int, error) {
	n, err := s.link.read(s.Conn, data)
	if s.id.Load() == 0 {
		s.readGreeting(data[:n])
	}
	return n, err
}

// readGreeting takes the session's ID from the server's first packet, which is never encrypted. After
// the packet's header and the protocol's version come the server's version, a zero byte and the ID.
func (s *mysqlSocket) readGreeting(data []byte) {
	const versionOffset, maxHeader = 5, 256
	s.header = append(s.header, data[:min(len(data), maxHeader-len(s.header))]...)

	_, id, _ := bytes.Cut(s.header[min(len(s.header), versionOffset):], []byte{0})
	if len(id) >= 4 {
		s.id.Store(int64(binary.LittleEndian.Uint32(id)))
	}
}

func (s *mysqlSocket) Write(data []byte) (int, error) { return s.link.write(s.Conn, data) }

func (s *mysqlSocket) Close() error {
	s.stop()
	return s.Conn.Close()
}

// abandon implements watchedSession. The server ends the session by its own timeouts.
func (s *mysqlSocket) abandon() { _ = s.Close() }

// isWorking implements watchedSession. A proxy announces IDs of its own, so behind one, any other
// session of the user counts.
func (s *mysqlSocket) isWorking(ctx context.Context) (bool, error) {
	conn, socket, err := s.plain.connectWithSocket(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Close()

	type identity struct {
		ID   int64
		User string
	}
	own, err := CollectOne[identity](QueryUnprepared(ctx, conn, "SELECT CONNECTION_ID() AS id, SUBSTRING_INDEX(USER(), '@', 1) AS user"))
	if err != nil {
		return false, err
	}
	isProxied := own.ID != socket.id.Load()

	const list = "SHOW PROCESSLIST"
	all, err := CollectSubset[MySQLProcess](QueryUnprepared(ctx, conn, list))
	return slices.ContainsFunc(all, func(p MySQLProcess) bool {
		if isProxied {
			return p.User == own.User && p.Info != list && p.isWorking()
		}
		return p.ID == s.id.Load() && p.isWorking()
	}), err
}

// isWorking reports whether the session has a statement, and is not waiting for its client.
func (p MySQLProcess) isWorking() bool {
	hasStatement := slices.Contains([]string{"Query", "Prepare", "Execute"}, p.Command)
	awaitsClient := strings.HasSuffix(p.State, " client") || strings.HasSuffix(p.State, " net")
	return hasStatement && !awaitsClient
}
