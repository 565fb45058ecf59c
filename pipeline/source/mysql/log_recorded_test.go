package mysql

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"os"
	"strings"
	"testing"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/capturetest"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// The logs in testdata are those of testdata/changes.sql. To add a case, extend that file and run
// testdata/record.
var recordedServers = map[string]server{
	"mariadb": {"version": "10.11-MariaDB", "lower_case_table_names": "0"},
	"mysql":   {"version": "8.4", "lower_case_table_names": "0"},
}

// recordedCase is a table of the recorded logs. Its columns are given as "name type, name type".
type recordedCase struct {
	table   string
	columns string // at the last run
	present string // after the log; "" if they are the same
	want    string // a capturetest.Outcome
}

const plainColumns = "id int, note varchar(9)"

func TestRecordedValues(t *testing.T) {
	runRecorded(t, []recordedCase{{
		table: "numbers",
		columns: "id int, tiny tinyint, utiny tinyint unsigned, umedium mediumint unsigned, ubig bigint unsigned, " +
			"bits bit(64), amount decimal(20,4), padded decimal(6,2) unsigned zerofill, ratio double",
		want: "insert 1|-128|255|16777215|18446744073709551615|18446744073709551615|-1234567890123456.0001|0001.50|0.1; " +
			"insert 2|NULL|0|0|0|0|0.0000|0000.00|NULL",
	}, {
		table:   "times",
		columns: "id int, d date, dt datetime, dt3 datetime(3), dt6 datetime(6), ts timestamp(2), tm time, tm1 time(1), y year",
		want: "insert 1|9999-12-31|1000-01-01 00:00:00|2026-11-30 23:59:59.120|2026-01-02 03:04:05.000006|" +
			"2038-01-19 03:14:07.99|-838:59:59|12:00:00.0|2155; " +
			"insert 2|0000-00-00|0000-00-00 00:00:00|2026-00-00 00:00:00.000|NULL|NULL|00:00:00|-00:00:00.5|NULL",
	}, {
		table:   "texts",
		columns: "id int, c char(4), v varchar(20), t text, fixed binary(4), b blob, e enum('a','é'), s set('x','y','z'), j json",
		want: "insert 1|ab|é€😀 ||a\x00\x00\x00|a\x00b|é|x,z|" + `{"a": [1, -2.5, "é", true, null], "bb": {}}; ` +
			"insert 2|||NULL|\x00\x00\x00\x00||||" + `"text"`,
	}})
}

func TestRecordedChanges(t *testing.T) {
	runRecorded(t, []recordedCase{
		{"written", plainColumns, "", "insert 1|a; insert 2|NULL; update_after 1|b; update_before 2|NULL; update_after 3|NULL; delete 1|b"},
		{"truncated", plainColumns, "", "insert 1|a; truncate NULL|NULL; insert 2|b"},
		{"renamed", plainColumns, "id int, remark varchar(9)", "insert 1|a; insert 2|b"},
		{"filled", plainColumns, plainColumns + ", n int DEFAULT", "insert 1|a|5; insert 2|b|6"},
		{"xa_committed", plainColumns, "", "insert 1|a"},
		{"untouched", plainColumns, "", ""},

		{"replaced", plainColumns, "", "copy: the DROP statement"},
		{"minimal", plainColumns, "", "copy: binlog_row_image"},
		{"xa_rolled_back", plainColumns, "", "copy: an XA transaction has rolled back"},
		{"untouched", plainColumns, "id int, remark varchar(9)", "copy: the log does not show what the new column remark has"},
		{"untouched", plainColumns, "id int, note int", "copy: column note was altered"},
	})
}

func runRecorded(t *testing.T, cases []recordedCase) {
	for name, s := range recordedServers {
		log, err := os.ReadFile("testdata/" + name + ".binlog")
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range cases {
			t.Run(name+"/"+c.table, func(t *testing.T) { capturetest.Expect(t, c.decode(t, s, log), c.want) })
		}
	}
}

// decode reads a whole log for a job that follows only the case's table.
func (c recordedCase) decode(t *testing.T, s server, log []byte) string {
	old, _ := parseColumns(c.columns)
	present, filled := parseColumns(cmp.Or(c.present, c.columns))
	name := tablename.Name{Schema: "shop", Table: c.table}
	captured, rows := capturetest.Mirrored(t, name, present.namesNotIn(tableState{})...)
	old.Shape = captured.Needs.Shape()
	old.Definition = &definition{Charset: "utf8mb4"}

	table := &followed{Captured: captured, follows: true, state: present, filled: filled, definition: old.Definition}
	table.expectMigration(old)
	if reason := table.compare(old); reason != "" {
		return "copy: " + reason
	}

	b := &batch{log: &changeLog{server: s}, rows: rows, tables: []*followed{table}, byName: map[tablename.Name]*followed{name: table}}
	b.from.Tables = map[string]tableState{c.table: old}
	d := b.windowDecoding(place{})
	d.stream = replay(s, log)
	d.stream.wants = func(e *replication.RowsEvent) bool { return d.mapped[e.TableID] != nil }

	var err error
	for err == nil {
		err = d.stream.next(func(e *replication.BinlogEvent) error { return d.event(t.Context(), e) })
	}
	if err != errEndOfLog {
		t.Fatal(err)
	}

	err = b.checkMigrations(t.Context())
	if _, diverged := errors.AsType[*changes.Diverged](err); err != nil && !diverged {
		t.Fatal(err)
	}
	return capturetest.Outcome(t, rows, captured)
}

// parseColumns also returns the columns whose type is followed by DEFAULT.
func parseColumns(list string) (state tableState, filled []string) {
	for column := range strings.SplitSeq(list, ", ") {
		name, definition, _ := strings.Cut(column, " ")
		declared, hasDefault := strings.CutSuffix(definition, " DEFAULT")
		state.Columns = append(state.Columns, columnState{Name: name, Type: declared})
		if hasDefault {
			filled = append(filled, name)
		}
	}
	return state, filled
}

// replay returns a stream of the events in a log file, each in a packet as a server sends it.
func replay(s server, log []byte) *stream {
	const sizeAt = 9 // in an event's header
	var packets []byte
	for rest := log[firstEvent:]; len(rest) > 0; {
		size := binary.LittleEndian.Uint32(rest[sizeAt:])
		packets = binary.LittleEndian.AppendUint32(packets, size+1)
		packets = append(append(packets, protocol.OK_HEADER), rest[:size]...)
		rest = rest[size:]
	}
	packets = append(packets, 1, 0, 0, 0, protocol.EOF_HEADER)

	replayed := &stream{at: place{"binlog.000001", firstEvent}, packets: packetReader{conn: bufio.NewReader(bytes.NewReader(packets))}}
	replayed.parser = replayed.newParser(s)
	replayed.inner = replayed.newParser(s)
	replayed.parser.SetVerifyChecksum(true)
	return replayed
}

// A damaged event must not be skipped, and its data must stay out of the error.
func TestDamagedEvent(t *testing.T) {
	log, err := os.ReadFile("testdata/mysql.binlog")
	if err != nil {
		t.Fatal(err)
	}
	s := replay(recordedServers["mysql"], bytes.Replace(log, []byte("é€"), []byte("secre"), 1))
	s.wants = func(*replication.RowsEvent) bool { return true }

	for err == nil {
		err = s.next(func(*replication.BinlogEvent) error { return nil })
	}
	diverged, ok := errors.AsType[*changes.Diverged](err)
	if !ok || !strings.Contains(diverged.Log, "damaged") || strings.Contains(diverged.Log, "secre") {
		t.Errorf("got %v", err)
	}
}
