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

// messages gives the driver one message at a time, so that the rows between the driver's reads can be
// taken without being parsed.
type messages struct {
	in   *bufio.Reader
	left int // bytes of the current message that the driver has not read
}

func messageBytes(header []byte) int { return 1 + int(binary.BigEndian.Uint32(header[1:])) }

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

// takeRow is take for a row, whose cells it returns.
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
	_, _ = m.in.Discard(n) // they are buffered
	return buffered[headerBytes:n], true
}

const messagesKey = "messages"

// dial opens a connection for which messagesOf works.
func dial(ctx context.Context, shared *dbconn.PostgresConfig) (*pgconn.PgConn, error) {
	var m *messages
	cfg := shared.Copy()
	cfg.MayIdle = true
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

func messagesOf(conn *pgconn.PgConn) *messages { return conn.CustomData()[messagesKey].(*messages) }
