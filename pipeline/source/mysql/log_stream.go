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
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
)

// The library logs in and parses events. Its replica is not used, because that needs a unique server ID,
// holds a compressed transaction in memory, and ends by killing a connection by its number.
//
// https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_replication.html

// firstEvent is the offset of a file's first event.
const firstEvent = 4

// stream is the log from a place to its present end.
type stream struct {
	packets packetReader
	close   func()
	at      place  // after the last event
	created uint32 // the timestamp of the file's first event
	begun   bool   // the server has sent an event from the requested place or later

	parser, inner *replication.BinlogParser // inner is for compressed events, which have no checksum
	decompressor  *zstd.Decoder
	buffer        []byte
	wants         func(*replication.RowsEvent) bool // other events have no Rows, like those that cannot be decoded
}

// dump starts a stream, at the oldest file if from has none.
func (l *changeLog) dump(ctx context.Context, from place) (_ *stream, err error) {
	conn, closeConn, err := l.login(ctx)
	if err != nil {
		return nil, driverError(err)
	}
	reader := bufio.NewReaderSize(stall.From(ctx).Reader(conn.Conn.Conn), 64<<10)
	s := &stream{close: closeConn, at: from, packets: packetReader{conn: reader}}
	s.parser, s.inner = s.newParser(l.server), s.newParser(l.server)
	s.parser.SetVerifyChecksum(true)
	_, err = conn.Execute("SET @master_binlog_checksum = 'NONE', @source_binlog_checksum = 'NONE', @mariadb_slave_capability = 4, net_write_timeout = 3600")
	if err == nil {
		err = l.checkStreamServer(conn)
	}
	if err == nil {
		command := binary.LittleEndian.AppendUint32([]byte{4: protocol.COM_BINLOG_DUMP}, uint32(from.Offset))
		command = binary.LittleEndian.AppendUint16(command, replication.BINLOG_DUMP_NON_BLOCK)
		command = binary.LittleEndian.AppendUint32(command, 0) // no server ID, so that no replica is displaced
		conn.ResetSequence()
		err = conn.WritePacket(append(command, from.File...))
	}
	for range 2 { // the file's name and its first event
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

// login opens a connection like the control session's, which ends with ctx.
func (l *changeLog) login(ctx context.Context) (conn *client.Conn, closeConn func(), err error) {
	cfg, err := l.address.Config()
	if err != nil {
		return nil, nil, err
	}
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

func connectClient(ctx context.Context, cfg *mysql.Config, password string) (_ *client.Conn, closeConn func(), _ error) {
	dialing, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	socket, err := cfg.DialFunc(dialing, cfg.Net, cfg.Addr)
	if err != nil {
		return nil, nil, err
	}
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

// driverError gives a server's error the type that the rest of the connector knows.
func driverError(err error) error {
	if e, ok := errors.AsType[*protocol.MyError](err); ok {
		converted := &mysql.MySQLError{Number: e.Code, Message: e.Message}
		copy(converted.SQLState[:], e.State)
		return dbconn.Classify(converted)
	}
	return err
}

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
		if err := e.DecodeData(at, data); err != nil {
			e.Rows = nil
		}
		return nil
	})
	return p
}

var errEndOfLog = errors.New("the server has not sent its binary log up to the end that it reported")

// next visits the next event, or all those of a compressed transaction, and then moves s.at past it.
// An event is valid only during its visit.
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
	// Offsets wrap at 32 bits. Events that the server adds have none, nor do those that it repeats from the start of
	// the file, nor those inside a transaction from MariaDB 11.4.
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
		unchecked := bytes.Clone(e.RawData)
		unchecked[len(unchecked)-replication.BinlogChecksumLength-1] = byte(replication.BINLOG_CHECKSUM_ALG_OFF)
		_, err = s.inner.Parse(unchecked)
	}
	return err
}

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
	if h.EventType == replication.TABLE_MAP_EVENT || h.EventType == replication.FORMAT_DESCRIPTION_EVENT { // the parser keeps them
		data = bytes.Clone(data)
	}
	e, err := p.Parse(data)
	if err != nil { // its text has the event's data
		return nil, &changes.Diverged{Log: fmt.Sprintf("the binary log has a damaged or unsupported %v at %s", h.EventType, s.at)}
	}
	return e, nil
}

// decompress visits the events of a transaction payload.
func (s *stream) decompress(visit func(*replication.BinlogEvent) error) error {
	body := bufio.NewReaderSize(&s.packets, 64)
	fields, _ := body.Peek(body.Size()) // each is a type, a length and a value; a later read repeats any error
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
	left int  // bytes of the current packet
	more bool // another packet continues the message
}

// next skips to the next event.
func (r *packetReader) next() error {
	if _, err := io.Copy(io.Discard, r); err != nil {
		return err
	}
	r.more = true
	var kind [1]byte
	if _, err := io.ReadFull(r, kind[:]); err != nil || kind[0] == protocol.OK_HEADER {
		return err
	}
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

func (r *packetReader) Read(p []byte) (n int, err error) {
	for r.left == 0 && err == nil {
		if !r.more {
			return 0, io.EOF
		}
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
	if err != nil { // it must not look like the end of the message
		return n, fmt.Errorf("the connection to the server was lost: %v", err)
	}
	return n, nil
}
