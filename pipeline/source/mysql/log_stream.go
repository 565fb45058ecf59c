package mysql

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
	"github.com/go-sql-driver/mysql"
	"github.com/klauspost/compress/zstd"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// The go-mysql library logs in and parses events. Its replication client is not used, because that
// needs a unique server ID, holds a compressed transaction in memory, and ends by killing a
// connection by its number.
//
// https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_replication.html

// firstEvent is the offset of a file's first event.
const firstEvent = 4

// stream reads the binary log on a connection of its own, from a place (a file and an offset) to the
// log's present end.
type stream struct {
	packets packetReader
	close   func()
	at      place  // just after the last event that was read
	created uint32 // the timestamp of the file's first event
	begun   bool   // the server has sent an event from the requested place or later

	parser, inner *replication.BinlogParser // inner is for compressed events, which have no checksum
	decompressor  *zstd.Decoder
	buffer        []byte // the bytes of the current event

	// wants selects the events whose rows are decoded. Other events have no Rows, like those whose
	// rows cannot be decoded.
	wants func(*replication.RowsEvent) bool
}

// dump starts a stream at a place, or in the oldest file if from.File is "". The caller must close
// the stream.
func (l *changeLog) dump(ctx context.Context, from place) (_ *stream, err error) {
	conn, closeConn, err := l.login(ctx)
	if err != nil {
		return nil, driverError(err)
	}

	reader := bufio.NewReaderSize(stall.From(ctx).Reader(conn.Conn.Conn), 64<<10)
	s := &stream{close: closeConn, at: from, packets: packetReader{conn: reader}}
	s.parser, s.inner = s.newParser(l.server), s.newParser(l.server)
	s.parser.SetVerifyChecksum(true)

	// Tell the server that this client understands checksums and MariaDB's GTID events, and may be
	// slow to read.
	_, err = conn.Execute("SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE', @mariadb_slave_capability = 4, net_write_timeout = 3600")
	if err == nil {
		err = l.checkStreamServer(conn)
	}

	// Request the log. The command's first four bytes are reserved for the packet header.
	if err == nil {
		command := binary.LittleEndian.AppendUint32([]byte{4: protocol.COM_BINLOG_DUMP}, uint32(from.Offset))
		command = binary.LittleEndian.AppendUint16(command, replication.BINLOG_DUMP_NON_BLOCK)
		command = binary.LittleEndian.AppendUint32(command, 0) // no server ID, so that no replica is displaced
		conn.ResetSequence()
		err = conn.WritePacket(append(command, from.File...))
	}

	// The server first sends the file's name and its first event, which set s.at and s.created.
	for range 2 {
		if err == nil {
			err = s.next(func(*replication.BinlogEvent) error { return nil })
		}
	}
	if err != nil {
		s.close()
		return nil, cmp.Or(ctx.Err(), driverError(err))
	}

	return s, nil
}

// login opens a connection with the same settings as the control session. The connection is closed
// when ctx ends or closeConn is called.
func (l *changeLog) login(ctx context.Context) (conn *client.Conn, closeConn func(), err error) {
	cfg, err := l.address.Config()
	if err != nil {
		return nil, nil, err
	}

	// If TLS is optional, use it only if the control session does.
	if cfg.AllowFallbackToPlaintext {
		cipher, err := l.control.Unprepared(ctx, "SHOW SESSION STATUS WHERE Variable_name = 'Ssl_cipher' AND Value <> ''")
		if err != nil {
			return nil, nil, err
		}
		if cipher.Empty() {
			cfg.TLS = nil
		}
	}

	err = l.address.LogIn(ctx, cfg, func(password string) error {
		conn, closeConn, err = connectClient(ctx, cfg, password)
		return err
	})
	return conn, closeConn, err
}

// connectClient dials the server and logs in with the library's client. Each of the two steps may
// take up to cfg.Timeout.
func connectClient(ctx context.Context, cfg *mysql.Config, password string) (_ *client.Conn, closeConn func(), _ error) {
	dialing, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	socket, err := cfg.DialFunc(dialing, cfg.Net, cfg.Addr)
	if err != nil {
		return nil, nil, err
	}

	// Closing the socket interrupts any use of the connection, including a login that takes too
	// long.
	ctx, closeConn = context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	loginTimer := time.AfterFunc(cfg.Timeout, closeConn)
	defer loginTimer.Stop()

	dialed := func(context.Context, string, string) (net.Conn, error) { return socket, nil }
	conn, err := client.ConnectWithDialer(ctx, cfg.Net, cfg.Addr, cfg.User, password, "", dialed, func(c *client.Conn) error {
		c.SetTLSConfig(cfg.TLS)
		return c.SetCollation("utf8mb4_general_ci")
	})
	if err != nil {
		closeConn()
	}
	return conn, closeConn, err
}

// driverError converts a server error from the library's type to the SQL driver's type, which the
// rest of the connector knows. It returns other errors unchanged.
func driverError(err error) error {
	if e, ok := errors.AsType[*protocol.MyError](err); ok {
		converted := &mysql.MySQLError{Number: e.Code, Message: e.Message}
		copy(converted.SQLState[:], e.State)
		return dbconn.Classify(converted)
	}
	return err
}

// newParser returns a parser for a server's events that decodes only the rows that s.wants selects.
func (s *stream) newParser(from server) *replication.BinlogParser {
	p := replication.NewBinlogParser()
	if from.isMariaDB() {
		p.SetFlavor(protocol.MariaDBFlavor)
	}
	p.SetTimestampStringLocation(time.UTC)

	p.SetRowsEventDecodeFunc(func(e *replication.RowsEvent, data []byte) error {
		at, err := e.DecodeHeader(data)
		if err != nil {
			return err
		}

		isWhole := e.Type() != replication.EnumRowsEventTypeUnknown // unlike a partial JSON update
		if !isWhole || !s.wants(e) {
			return nil
		}

		// Rows that cannot be decoded do not stop the stream. Their table is copied again instead.
		if err := e.DecodeData(at, data); err != nil {
			e.Rows = nil
		}
		return nil
	})
	return p
}

var errEndOfLog = errors.New("the server has not sent its binary log up to the end that it reported")

// next visits the next event, or all events of a compressed transaction. If visit succeeds, it then
// moves s.at past them. An event is valid only during its visit. After the last event, next returns
// errEndOfLog.
func (s *stream) next(visit func(*replication.BinlogEvent) error) error {
	if err := s.packets.next(); err != nil {
		return err
	}
	h, err := s.readHeader(&s.packets)
	if err != nil {
		return err
	}

	var e *replication.BinlogEvent
	if h.EventType == replication.TRANSACTION_PAYLOAD_EVENT {
		err = s.decompress(visit)
	} else {
		e, err = s.parse(s.parser, &s.packets, h)
		if err == nil {
			err = visit(e)
		}
	}
	if err != nil {
		return err
	}

	// LogPos is the offset after the event, and wraps at 32 bits. It is 0 in events that the server
	// adds or repeats from the start of the file, which do not advance the stream. From MariaDB 11.4
	// on, it is also 0 inside a transaction, where the event's size counts instead. That misses
	// any events that the server does not send, until the next LogPos corrects the offset.
	isAdded := h.Flags&replication.LOG_EVENT_ARTIFICIAL_F != 0 || h.EventType == replication.FORMAT_DESCRIPTION_EVENT
	if h.LogPos != 0 {
		s.at.Offset += int64(h.LogPos - uint32(s.at.Offset))
		s.begun = true
	} else if s.begun && !isAdded {
		s.at.Offset += int64(h.EventSize)
	}

	switch h.EventType {
	case replication.ROTATE_EVENT:
		rotate := e.Event.(*replication.RotateEvent)
		s.at = place{string(rotate.NextLogName), int64(rotate.Position)}
	case replication.FORMAT_DESCRIPTION_EVENT:
		s.created = h.Timestamp

		// The parser of compressed events needs the same format, but with checksums turned off.
		unchecked := bytes.Clone(e.RawData)
		unchecked[len(unchecked)-replication.BinlogChecksumLength-1] = byte(replication.BINLOG_CHECKSUM_ALG_OFF)
		_, err = s.inner.Parse(unchecked)
	}
	return err
}

// readHeader reads an event's header, and leaves its bytes in s.buffer for parse.
func (s *stream) readHeader(r io.Reader) (h replication.EventHeader, _ error) {
	s.buffer = append(s.buffer[:0], make([]byte, replication.EventHeaderSize)...)
	if _, err := io.ReadFull(r, s.buffer); err != nil {
		return h, err
	}
	err := h.Decode(s.buffer)
	return h, err
}

// parse reads the rest of the event whose header is in the buffer.
func (s *stream) parse(p *replication.BinlogParser, r io.Reader, h replication.EventHeader) (*replication.BinlogEvent, error) {
	s.buffer = slices.Grow(s.buffer, int(h.EventSize))[:h.EventSize]
	data := s.buffer
	if _, err := io.ReadFull(r, data[replication.EventHeaderSize:]); err != nil {
		return nil, err
	}

	// The parser keeps these events, so they must not share the buffer.
	if h.EventType == replication.TABLE_MAP_EVENT || h.EventType == replication.FORMAT_DESCRIPTION_EVENT {
		data = bytes.Clone(data)
	}

	e, err := p.Parse(data)
	if err != nil { // err is left out, because its text has the event's data
		return nil, &changes.Diverged{Log: fmt.Sprintf("the binary log has a damaged or unsupported %v at %s", h.EventType, s.at)}
	}
	return e, nil
}

// decompress visits the events in a compressed transaction, one at a time. The header of the
// enclosing event has already been read.
func (s *stream) decompress(visit func(*replication.BinlogEvent) error) error {
	// Find the size of the compressed data among the fields that precede it. Each field is a type, a
	// length and a value.
	body := bufio.NewReaderSize(&s.packets, 64)
	fields, _ := body.Peek(body.Size()) // a later read repeats any error
	var size uint64
	at := 0
	for ; at+2 < len(fields) && fields[at] != replication.OTW_PAYLOAD_HEADER_END_MARK; at += 2 + int(fields[at+1]) {
		if fields[at] == replication.OTW_PAYLOAD_SIZE_FIELD {
			size, _, _ = protocol.LengthEncodedInt(fields[at+2:])
		}
	}
	if _, err := body.Discard(at + 1); err != nil {
		return err
	}

	if s.decompressor == nil {
		// With a concurrency of 1, the decoder starts no goroutine.
		var err error
		s.decompressor, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
	}
	if err := s.decompressor.Reset(io.LimitReader(body, int64(size))); err != nil {
		return err
	}

	for {
		h, err := s.readHeader(s.decompressor)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		e, err := s.parse(s.inner, s.decompressor, h)
		if err != nil {
			return err
		}
		if err := visit(e); err != nil {
			return err
		}
	}
}

// packetReader reads one message of the server at a time, which may span packets.
type packetReader struct {
	conn *bufio.Reader
	left int  // unread bytes of the current packet
	more bool // another packet continues the message
}

// next skips the rest of the current message, and starts the next one. It returns nil if that is an
// event, and otherwise the server's error or errEndOfLog.
func (r *packetReader) next() error {
	if _, err := io.Copy(io.Discard, r); err != nil {
		return err
	}

	r.more = true
	var kind [1]byte
	if _, err := io.ReadFull(r, kind[:]); err != nil || kind[0] == protocol.OK_HEADER {
		return err
	}

	// An error has a 16-bit number, a marker byte, five bytes of SQLSTATE and then its text.
	rest, err := io.ReadAll(r)
	if err != nil || kind[0] != protocol.ERR_HEADER || len(rest) < 8 {
		return cmp.Or(err, errEndOfLog)
	}
	return dbconn.Classify(&mysql.MySQLError{
		Number:   binary.LittleEndian.Uint16(rest),
		SQLState: [5]byte(rest[3:]),
		Message:  string(rest[8:]),
	})
}

// Read reads from the current message, and returns io.EOF at its end.
func (r *packetReader) Read(p []byte) (n int, err error) {
	for r.left == 0 && err == nil {
		if !r.more {
			return 0, io.EOF
		}

		// A packet starts with a 24-bit length and a sequence number.
		var header [4]byte
		if _, err = io.ReadFull(r.conn, header[:]); err == nil {
			r.left = int(protocol.FixedLengthInt(header[:3]))
			r.more = r.left == protocol.MaxPayloadLen
		}
	}

	if err == nil {
		n, err = r.conn.Read(p[:min(len(p), r.left)])
		r.left -= n
	}
	if err != nil { // not wrapped, because an io.EOF must not look like the end of the message
		return n, fmt.Errorf("the connection to the server was lost: %v", err)
	}
	return n, nil
}
