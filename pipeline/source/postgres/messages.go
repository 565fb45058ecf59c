package postgres

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// A message is a type byte, a big-endian 32-bit length that counts itself, and a body. The body of a
// DataRow is a 16-bit count followed by cells, in the form that package sqldb uses.
const (
	headerBytes    = 5
	rowHeaderBytes = headerBytes + 2
)

// messages sits between the network and the driver. It gives the driver one protocol message at a
// time, so that the driver buffers nothing ahead. Between the driver's reads, take can then consume
// rows directly, without the cost of parsing them.
type messages struct {
	in   *bufio.Reader
	left int // bytes of the current message that the driver has not read
}

// messageBytes returns the size of the message that starts with header, including its type byte.
func messageBytes(header []byte) int { return 1 + int(binary.BigEndian.Uint32(header[1:])) }

// Read implements io.Reader for the driver. It never reads past the end of the current message.
func (m *messages) Read(p []byte) (int, error) {
	if m.left == 0 {
		header, err := m.in.Peek(headerBytes)
		if err != nil {
			return 0, err
		}
		m.left = messageBytes(header)
	}

	n, err := m.in.Read(p[:min(len(p), m.left)])
	m.left -= n
	return n, err
}

// takeRow consumes the next message if it is a DataRow that has arrived completely, and returns the
// row's cells without their count. They are valid until the next read.
func (m *messages) takeRow() (cells []byte, ok bool) {
	body, ok := m.take('D')
	return body[min(len(body), rowHeaderBytes-headerBytes):], ok
}

// take consumes the next message if it has the given type and has arrived completely. It never waits,
// so the driver sees every error. The body is valid until the next read.
func (m *messages) take(kind byte) (body []byte, ok bool) {
	buffered, _ := m.in.Peek(m.in.Buffered())
	if m.left != 0 || len(buffered) < rowHeaderBytes || buffered[0] != kind {
		return nil, false
	}

	n := messageBytes(buffered)
	if n < rowHeaderBytes || n > len(buffered) {
		return nil, false
	}

	_, _ = m.in.Discard(n) // cannot fail, because the bytes are buffered
	return buffered[headerBytes:n], true
}

// messagesKey is the key of a connection's *messages in its CustomData.
const messagesKey = "messages"

// dial opens a connection whose input passes through a messages reader, which messagesOf returns.
func dial(ctx context.Context, shared *dbconn.PostgresConfig) (*pgconn.PgConn, error) {
	var m *messages
	cfg := shared.Copy()
	cfg.MayIdle = true

	// Pace the reads, so that a large response is read in large pieces.
	pause := dbconn.ResultPause
	if cfg.RuntimeParams["replication"] != "" {
		pause = dbconn.LogPause
	}
	cfg.DialFunc = dbconn.Paced(cfg.DialFunc, pause)

	cfg.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		m = &messages{in: bufio.NewReaderSize(r, 256<<10)}
		return pgproto3.NewFrontend(m, w)
	}

	conn, err := dbconn.ConnectPostgres(ctx, cfg)
	if err == nil {
		conn.CustomData()[messagesKey] = m
	}
	return conn, err
}

// messagesOf returns the message reader of a connection that dial has opened.
func messagesOf(conn *pgconn.PgConn) *messages { return conn.CustomData()[messagesKey].(*messages) }
