//go:build integration

package changes_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// commitSlice commits copied rows without a truncate. All columns in the list are strings, and spaces
// separate a row's values.
func (m keyedMirror) commitSlice(list string, rows ...string) {
	ctx := m.t.Context()
	columns, err := columnar.ParseColumns(fmt.Sprintf("%s:int64,%s:int64,%s:string,%s", changecolumn.Position, changecolumn.Sequence, stage.RowKind, list))
	must(m.t, err)
	schema := &columnar.Schema{Columns: columns}
	must(m.t, m.Table.CheckSchema(ctx, schema))

	var b columnar.Batch
	b.Reset(columns)
	b.Rows = len(rows)
	for _, row := range rows {
		for i, value := range strings.Fields(fmt.Sprint("1 ", changecolumn.Copied, " insert ", row)) {
			if columns[i].Type.Kind == columnar.Int64 {
				must(m.t, b.Columns[i].Parse(columns[i].Type, []byte(value)))
				continue
			}
			b.Columns[i].AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(value))})
			b.Data = append(b.Data, value...)
		}
	}

	run, err := runstate.NewToken(time.Now(), rand.Reader)
	must(m.t, err)
	w, err := m.Stager.Open(ctx, runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1}, schema)
	must(m.t, err)
	must(m.t, stage.Write(ctx, w, &b))
	h, err := w.Prepare(ctx)
	must(m.t, err)
	must(m.t, m.JointMirror.CommitAll(ctx, []features.TableLoad{{Table: m.Sink, Handles: []runstate.Handle{h}}}))
}

func TestSliceReturnsToBulkAfterACollision(t *testing.T) {
	t.Parallel()
	s := newMirrorServer(t, onPostgres)
	s.query("CREATE TABLE t (k int PRIMARY KEY, copied bool DEFAULT (current_query() LIKE 'COPY%')); INSERT INTO t VALUES (3)")

	s.openMirror("t", "k:string", map[string]any{"batch_rows": 2}).commitSlice("k:string", "1", "2", "3", "4", "5", "6")
	s.expect("SELECT k FROM t WHERE copied ORDER BY k", "1", "2", "5", "6")
}

// A serial column that the source lacks makes the mirror update before it inserts.
func TestSliceKeepsIdenticalRows(t *testing.T) {
	t.Parallel()
	for _, extra := range []string{"int", "serial"} {
		s := newMirrorServer(t, onPostgres)
		s.query("CREATE TABLE t (k numeric PRIMARY KEY, n numeric, price numeric(8,2), f float8, j json, extra " + extra + ")")
		m := s.openMirror("t", "k:string", nil)

		const columns = "k:string,n:string,price:string,f:string,j:string"
		toasted := `1 1.0 1 0.1 ["` + strings.Repeat(rand.Text(), 20_000) + `"]`
		m.commitSlice(columns, toasted, "2 1.0 1 0 [1]", "3 1.0 1 0 [1]", "4 1.0 1 0 [1]", "5 1.0 1 0 [1]")
		s.query("CREATE TABLE versions AS SELECT ctid AS place FROM t")

		m.commitSlice(columns, toasted, "2 1.00 1 0 [1]", "3 1.0 1 -0 [1]", "4 1.0 1 0 [1.0]", "5.0 1.0 1 0 [1]", "6 1 1 1 [1]")
		s.expect("SELECT k FROM t WHERE ctid NOT IN (TABLE versions) ORDER BY k", "2", "3", "4", "5.0", "6")
	}
}
