package postgres

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/capturetest"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

const (
	scriptedOID  = 16400
	scriptedEnum = 16500

	// These values of a script stand for NULL, and for a large value that an update has kept.
	null = "NULL"
	kept = "unchanged"
)

// script builds what a run reads about one table: its entry in the catalog, and the messages of
// pgoutput. Each write is a transaction. The table's first column is its primary key.
//
// https://www.postgresql.org/docs/current/protocol-logicalrep-message-formats.html
type script struct {
	t        *testing.T
	table    relationInfo
	types    userTypes
	full     bool   // the replica identity is FULL
	xid      uint32 // of the latest transaction
	lsn      pglogrepl.LSN
	messages [][]byte // since the last run
	stored   position
}

// newScript returns a table of text columns, which a first run has copied.
func newScript(t *testing.T, columns ...string) *script {
	s := &script{t: t, types: userTypes{}}
	s.table = relationInfo{OID: strconv.Itoa(scriptedOID), Kind: "r", leafState: leafState{File: "1", Member: "1"}}
	for _, name := range columns {
		s.add(name)
	}
	s.run()
	return s
}

// alter returns a column whose catalog row a statement is changing.
func (s *script) alter(name string) *columnInfo {
	c := &s.table.Columns[slices.IndexFunc(s.table.Columns, func(c columnInfo) bool { return c.Name == name })]
	s.xid++
	c.Version = strconv.Itoa(int(s.xid))
	return c
}

func (s *script) add(name string) {
	s.table.Highest++
	state := columnState{Number: s.table.Highest, Name: name, Type: pgtype.TextOID}
	s.table.Columns = append(s.table.Columns, columnInfo{columnState: state})
	s.alter(name)
}

func (s *script) addWithDefault(name, value string) {
	s.add(name)
	c := s.alter(name)
	c.Default = true
	c.Missing = value
}

func (s *script) drop(name string) {
	s.table.Columns = slices.DeleteFunc(s.table.Columns, func(c columnInfo) bool { return c.Name == name })
}

func (s *script) rename(name, to string) { s.alter(name).Name = to }

// label adds or renames the label with the given index in the enum scriptedEnum.
func (s *script) label(index int, text string) {
	s.xid++
	enum := userType{OID: scriptedEnum, Kind: enumKind, Labels: s.types[scriptedEnum].Labels}
	if index == len(enum.Labels) {
		enum.Labels = append(enum.Labels, enumLabel{})
	}
	enum.Labels[index] = enumLabel{OID: strconv.Itoa(index), Text: text, Version: s.xid}
	s.types[scriptedEnum] = enum
}

// rewrite gives the table a new file, as VACUUM FULL and most changes of a type do.
func (s *script) rewrite() { s.table.File += "0" }

func (s *script) insert(values ...string) { s.write('I', tuple('N', values)) }

// update changes a row. before is nil unless the key changes or the replica identity is FULL.
func (s *script) update(before []string, after ...string) {
	if before == nil {
		s.write('U', tuple('N', after))
	} else {
		s.write('U', append(s.oldTuple(before), tuple('N', after)...))
	}
}

func (s *script) delete(values ...string) { s.write('D', s.oldTuple(values)) }

func (s *script) truncate() {
	s.commit(s.relation(), binary.BigEndian.AppendUint32([]byte{'T', 0, 0, 0, 1, 0}, scriptedOID))
}

func (s *script) oldTuple(values []string) []byte {
	if s.full {
		return tuple('O', values)
	}
	return tuple('K', append(values[:1:1], slices.Repeat([]string{null}, len(values)-1)...))
}

func tuple(kind byte, values []string) []byte {
	data := binary.BigEndian.AppendUint16([]byte{kind}, uint16(len(values)))
	for _, value := range values {
		if value == null {
			data = append(data, 'n')
		} else if value == kept {
			data = append(data, 'u')
		} else {
			data = binary.BigEndian.AppendUint32(append(data, 't'), uint32(len(value)))
			data = append(data, value...)
		}
	}
	return data
}

func (s *script) write(kind byte, tuples []byte) {
	s.commit(s.relation(), append(binary.BigEndian.AppendUint32([]byte{kind}, scriptedOID), tuples...))
}

// relation returns the message that describes the table's present columns.
func (s *script) relation() []byte {
	data := binary.BigEndian.AppendUint32([]byte{'R'}, scriptedOID)
	data = append(data, "public\x00t\x00d"...)
	data = binary.BigEndian.AppendUint16(data, uint16(len(s.table.Columns)))
	for i, c := range s.table.Columns {
		var flags byte
		if s.full || i == 0 {
			flags = 1
		}
		data = append(append(append(data, flags), c.Name...), 0)
		data = binary.BigEndian.AppendUint32(data, c.Type)
		data = append(data, 0xff, 0xff, 0xff, 0xff) // no type modifier
	}
	return data
}

// commit logs a transaction. Its commit time is zero.
func (s *script) commit(messages ...[]byte) {
	s.lsn += 10
	s.xid++
	at := binary.BigEndian.AppendUint64(nil, uint64(s.lsn))
	end := binary.BigEndian.AppendUint64(nil, uint64(s.lsn+1))

	s.messages = append(s.messages, slices.Concat([]byte{'B'}, at, make([]byte, 8), binary.BigEndian.AppendUint32(nil, s.xid)))
	s.messages = append(s.messages, messages...)
	s.messages = append(s.messages, slices.Concat([]byte{'C', 0}, at, end, make([]byte, 8)))
}

// run returns the capturetest.Outcome of the window since the last run. As in a job, a table that has
// diverged is then copied.
func (s *script) run() string {
	s.t.Helper()
	b := s.newBatch(false)
	table := b.tables[0]

	err := b.compareTables()
	if err == nil {
		err = s.decode(b)
	}

	var outcome string
	if diverged, ok := errors.AsType[*changes.Diverged](err); ok {
		outcome = "copy: " + diverged.Tables["t"]
		b = s.newBatch(true)
		table = b.tables[0]
		err = b.compareTables()
	} else if err == nil {
		outcome = capturetest.Outcome(s.t, b.rows, table.Captured)
	}
	if err != nil {
		s.t.Fatal(err)
	}

	table.copied = nil
	s.store(position{LSN: s.lsn + 1, Tables: map[string]tableState{"t": table.nextState()}})
	return outcome
}

// newBatch returns a batch whose table is as inspectTables finds it.
func (s *script) newBatch(copies bool) *batch {
	var names []string
	for _, c := range s.table.Columns {
		names = append(names, c.Name)
	}
	captured, rows := capturetest.Mirrored(s.t, tablename.Name{Schema: "public", Table: "t"}, names...)
	captured.Truncates = copies
	for i, c := range s.table.Columns {
		captured.Fields[i].Own = wire{oid: c.Type}
	}

	t := &followed{Captured: captured}
	t.describe(s.table, []relationInfo{s.table}, s.types)
	return &batch{from: s.stored, tables: []*followed{t}, rows: rows}
}

func (s *script) decode(b *batch) error {
	d := newDecoding(b, &position{}, s.lsn+1)
	for _, message := range s.messages {
		if err := d.message(s.t.Context(), message); err != nil {
			return err
		}
	}
	return b.checkMigrations(s.t.Context(), true)
}

// store keeps a position as a commit does, and discards the log before it.
func (s *script) store(p position) {
	data, err := json.Marshal(p)
	if err == nil {
		s.stored = position{}
		err = json.Unmarshal(data, &s.stored)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	s.messages = nil
}
