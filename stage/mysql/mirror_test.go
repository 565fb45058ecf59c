//go:build integration

package mysql

import (
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// testMirror is the table t (k, v) of a private database.
type testMirror struct {
	t      *testing.T
	sink   mirrorSink
	schema *columnar.Schema
}

// newMirror opens a mirror whose source's column k has a native type. The table does not exist yet.
func newMirror(t *testing.T, native string) testMirror {
	address, database := os.Getenv("CLINKCTL_TEST_MYSQL"), "s"+strings.ToLower(rand.Text())
	if address == "" {
		t.Fatal("CLINKCTL_TEST_MYSQL is not set; see scripts/test.d/stages")
	}
	text, number := columnar.Type{Kind: columnar.String}, columnar.Type{Kind: columnar.Int64}
	m := testMirror{t: t, schema: &columnar.Schema{Columns: []columnar.Column{
		{Name: stage.RowKind, Type: text}, {Name: "k", Type: text, Native: columnar.Native{Server: backendName, Type: native}}, {Name: "v", Type: text},
		{Name: changecolumn.Position, Type: number}, {Name: changecolumn.Sequence, Type: number},
	}}}
	socket := os.Getenv("CLINKCTL_TEST_MYSQL_DIR") + "/primary.sock"
	m.must(exec.Command(os.Getenv("CLINKCTL_TEST_MYSQL_CLIENT"), "--no-defaults", "-uroot", "-S", socket, "-e", "CREATE DATABASE "+database).Run())
	at, err := expand("mysql://clink:test-secret@"+address+"/"+database,
		map[string]any{"table": "t", "mode": "upsert", "primary_key": []any{"k"}, "changes": true, "create_table": true}, 0)
	m.must(err)
	at.Spool = t.TempDir()
	opened, err := Backend(rand.Reader).Open(t.Context(), at, true)
	m.must(err)
	t.Cleanup(func() { m.must(opened.Close()) })
	m.sink = opened.(mirrorSink)
	return m
}

func (m testMirror) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// apply commits changes of the form KIND,K,V as one batch, and compares the table's rows with want.
func (m testMirror) apply(want string, changes ...string) {
	m.t.Helper()
	ctx := m.t.Context()
	var b columnar.Batch
	b.Reset(m.schema.Columns)
	for _, change := range changes {
		b.Rows++
		for i, field := range strings.Split(change, ",") {
			b.Columns[i].AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(field))})
			b.Data = append(b.Data, field...)
		}
		for _, v := range []*columnar.Vector{&b.Columns[3], &b.Columns[4]} {
			v.I64, v.Valid = append(v.I64, int64(b.Rows)), append(v.Valid, 1)
		}
	}
	run, err := runstate.NewToken(time.Now(), rand.Reader)
	m.must(err)
	w, err := m.sink.Open(ctx, runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1}, m.schema)
	m.must(err)
	m.must(stage.Write(ctx, w, &b))
	h, err := w.Prepare(ctx)
	m.must(err)
	m.must(m.sink.CommitAll(ctx, []features.TableLoad{{Table: m.sink, Handles: []runstate.Handle{h}}}))
	rows, err := m.sink.store.query(ctx, "SELECT group_concat(CONVERT(k USING binary), '=', v ORDER BY v) FROM t")
	m.must(err)
	if rows.Value() != want {
		m.t.Fatalf("after %q: got %q, want %q", changes, rows.Value(), want)
	}
}

func (m testMirror) keyColumn() *column {
	columns, err := m.sink.store.columns(m.t.Context())
	m.must(err)
	return columns[0]
}

// Each server lacks some of these collations.
func TestCreatedMirrorFollowsSpelling(t *testing.T) {
	for native, spacesCount := range map[string]bool{
		"varchar(20) COLLATE utf8mb4_general_ci KEY":      false,
		"varchar(20) COLLATE utf8mb4_uca1400_ai_ci KEY":   false,
		"char(20) COLLATE utf8mb4_0900_ai_ci KEY":         false,
		"char(20) COLLATE latin1_swedish_nopad_ci KEY":    false,
		"varchar(20) COLLATE utf8mb4_0900_ai_ci KEY":      true,
		"varchar(20) COLLATE utf8mb4_0900_bin KEY":        true,
		"varchar(20) COLLATE latin1_swedish_nopad_ci KEY": true,
		"varchar(20) COLLATE utf8mb4_general_ci":          true,
	} {
		t.Run(native, func(t *testing.T) {
			m := newMirror(t, native)
			m.must(m.sink.CheckSchema(t.Context(), m.schema))
			if c := m.keyColumn(); !c.hasType(m.sink.store.columnType(m.schema.Columns[1], []string{"k"})) {
				t.Errorf("the new column, a %s with %s, counts as a schema change", c.declared, c.collation)
			}
			m.apply("a=1,b=2", "insert,a,1", "insert,b,2")
			m.apply("A=1,b=2", "update_before,a,1", "update_after,A,1")
			m.apply("a=3,B=4", "update_before,A,1", "update_after,a,3", "update_before,b,2", "update_after,B,4")
			m.apply("A=3,B=4", "delete,a,3", "insert,A,3")
			m.apply("C=6", "insert,c,5", "update_before,c,5", "update_after,C,6", "update_before,A,3", "update_after,a,3", "delete,a,3", "delete,B,4")
			if spacesCount {
				m.apply("C=6,C =7,C  =8", "insert,C ,7", "insert,C  ,8")
				m.apply("C=6,C  =8", "delete,C ,7")
			}
		})
	}
}

func TestMirrorKeyCollations(t *testing.T) {
	for _, c := range []struct {
		native, column string // without a column, the table is created
		refused        bool
	}{
		{"varchar(9) COLLATE utf8mb4_general_ci KEY", "varchar(20) COLLATE utf8mb4_general_ci", false},
		{"char(9) COLLATE utf8mb4_general_ci KEY", "varchar(9) COLLATE utf8mb4_general_ci", false},
		{"enum('a','b') COLLATE utf8mb4_0900_ai_ci KEY", "", false},
		{"enum('a','b') COLLATE utf8mb4_uca1400_ai_ci", "", false},
		{"text COLLATE utf8mb4_general_ci KEY", "", false},
		{"varchar(9) COLLATE utf8mb4_general_ci", "varchar(9) COLLATE utf8mb4_general_ci", true},
		{"varchar(9) COLLATE utf8mb4_general_ci KEY", "varchar(9) COLLATE utf8mb4_unicode_ci", true},
		{"varchar(9) COLLATE utf8mb4_general_ci KEY", "char(9) COLLATE utf8mb4_general_ci", true},
		{"varchar(9) COLLATE utf8mb4_0900_ai_ci KEY", "varchar(9) COLLATE utf8mb4_bin", true},
		{"", "varchar(9) COLLATE utf8mb4_bin", true},
	} {
		m := newMirror(t, c.native)
		if c.column != "" {
			m.must(m.sink.store.exec(t.Context(), "CREATE TABLE t (k "+c.column+" PRIMARY KEY, v text)"))
		}
		err := m.sink.CheckSchema(t.Context(), m.schema)
		refused := errors.Is(err, stage.ErrRefused) && strings.Contains(err.Error(), "can merge rows")
		if refused != c.refused || !refused && err != nil {
			t.Errorf("%+v: got error %v", c, err)
		}
	}
}

func TestWidenedMirrorKeyKeepsSpaces(t *testing.T) {
	const native = "varchar(9) COLLATE utf8mb4_0900_ai_ci KEY"
	m, ctx := newMirror(t, native), t.Context()
	s := m.sink.store
	m.must(s.exec(ctx, "CREATE TABLE t (k varchar(9) COLLATE utf8mb4_general_ci PRIMARY KEY, v text)"))
	wider, _ := m.keyColumn().holding(parseType(native))
	definition, err := s.definitionOf(ctx, wider)
	m.must(err)
	m.must(s.exec(ctx, "ALTER TABLE t MODIFY k "+definition))
	m.apply("a=1,a =2", "insert,a,1", "insert,a ,2")
}

func TestParallelLoadWaitsBrieflyForRows(t *testing.T) {
	m := newMirror(t, "varchar(9)")
	pool := m.sink.store.pool
	pool.db.SetMaxOpenConns(1)

	lockWait := func(on session) (seconds int) {
		m.must(on.QueryRowContext(t.Context(), "SELECT @@innodb_lock_wait_timeout").Scan(&seconds))
		return seconds
	}
	usual := lockWait(pool.db)

	for _, commit := range []bool{false, true} {
		shared, err := m.sink.store.BeginShared(t.Context(), true)
		m.must(err)
		during := lockWait(shared.(sharedTx).tx.conn)
		m.must(shared.End(t.Context(), commit))

		if after := lockWait(pool.db); during != 2 || after != usual || usual <= 2 {
			t.Errorf("the wait is %d s before a parallel load, %d s during it and %d s after it", usual, during, after)
		}
	}
}
