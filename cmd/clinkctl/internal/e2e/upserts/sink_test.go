package upserts

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// staging is a writer for the table t, and its sink.
type staging struct {
	*testing.T
	stage.Writer
	sink   stage.Sink
	run    runstate.Token
	schema *columnar.Schema
}

func (d *database) stage(options map[string]any, columns ...string) staging {
	s := staging{T: d.T, schema: &columnar.Schema{}}
	for _, name := range columns {
		s.schema.Columns = append(s.schema.Columns, columnar.Column{Name: name, Type: columnar.Type{Kind: columnar.String}})
	}
	backends := production.Wiring().Backends
	backend := backends[slices.IndexFunc(backends, func(b stage.Backend) bool { return b.Name == d.backend })]
	options["table"] = d.schema + ".t"
	at, err := backend.Expand(d.to, options, 0)
	assertEqual(d.T, nil, err)
	assertEqual(d.T, true, backend.Capabilities(at).Sifts)
	at.Spool = d.Path("spool")
	s.sink, err = backend.Open(s.Context(), at, true)
	assertEqual(d.T, nil, err)
	s.Cleanup(func() { _ = s.sink.Close() })
	s.run, _ = runstate.NewToken(time.Now(), rand.Reader)
	s.Writer, err = s.sink.(stage.Stager).Open(s.Context(), runstate.Artifact{Run: s.run, Attempt: 1, Checkpoint: 1}, s.schema)
	assertEqual(d.T, nil, err)
	return s
}

// batch parses words into rows.
func (s staging) batch(words string) *columnar.Batch {
	var b columnar.Batch
	b.Reset(s.schema.Columns)
	for i, word := range strings.Fields(words) {
		b.Columns[i%len(b.Columns)].AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(word))})
		b.Data, b.Rows = append(b.Data, word...), i/len(b.Columns)+1
	}
	return &b
}

func (s staging) sift(words string) (rows []int64) {
	refused, err := s.Writer.(stage.Sifter).Sift(s.Context(), s.batch(words))
	assertEqual(s.T, nil, err)
	for _, e := range refused {
		rows = append(rows, e.Row)
	}
	return rows
}

// publish returns the Seq of the violation, or 0 after a success.
func (s staging) publish(words string) int64 {
	assertEqual(s.T, nil, stage.Write(s.Context(), s.Writer, s.batch(words)))
	h, err := s.Prepare(s.Context())
	assertEqual(s.T, nil, err)
	assertEqual(s.T, nil, s.sink.(stage.Claimer).Claim(s.Context(), s.run, s.run, nil))
	err = s.sink.(stage.GroupPublisher).PublishAll(s.Context(), []runstate.Handle{h})
	if v, ok := errors.AsType[*stage.Violation](err); ok && errors.Is(err, stage.ErrRejected) {
		return v.Seq
	}
	assertEqual(s.T, nil, err)
	return 0
}

func TestSink(t *testing.T) { sinkSuite(t, sqlite) }

// sinkSuite tests the search for the rows that a table rejects.
func sinkSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	const table = "CREATE TABLE t (id int PRIMARY KEY, v int UNIQUE CHECK (v > 0)); INSERT INTO t VALUES (1, 1), (2, 2)"
	upsert := func(rows int) map[string]any {
		return map[string]any{"mode": "upsert", "primary_key": []any{"id"}, "batch_rows": rows}
	}
	t.Run("Violation", func(t *testing.T) {
		d := newDatabase(t, server, table)
		assertEqual(t, int64(6), d.stage(upsert(4), "id", "v").publish("3 3  4 4  5 5  6 6  7 7  8 1  9 -1"))
		d.assert("SELECT max(id) FROM t", "6")
	})
	t.Run("ViolationOfOwnKind", func(t *testing.T) {
		d := newDatabase(t, server, table)
		options := map[string]any{} // PostgreSQL defers constraints; the others append
		rows := "3 3  1 4  5 5"
		if d.backend == "postgres" {
			options = upsert(9)
			rows = "3 3  4 99  5 5"
			d.sql("ALTER TABLE t ADD FOREIGN KEY (v) REFERENCES t INITIALLY DEFERRED")
		}
		assertEqual(t, int64(2), d.stage(options, "id", "v").publish(rows))
		d.assert("SELECT count(*) FROM t", "2")
	})
	t.Run("Sift", func(t *testing.T) {
		d := newDatabase(t, server, table)
		s := d.stage(upsert(9), "id", "v", stage.RowKind)
		assertEqual(t, []int64{2, 3, 4}, s.sift("3 3 insert  4 3 insert  1 1 update_before  1 2 update_after  2 2 update_before"))
		assertEqual(t, []int64{2}, s.sift("5 5 update_after  6 3 insert  7 2 insert  1 1 update_before  8 1 insert"))
		d.assert("SELECT count(*) FROM t", "2")
		assertEqual(t, int64(0), s.publish("3 3 insert  2 2 update_before  5 5 update_after  7 2 insert  1 1 update_before  8 1 insert"))
		d.assert("SELECT id, v FROM t ORDER BY id", "3|3\n5|5\n7|2\n8|1")

		s = d.stage(upsert(9), "id", "v", stage.RowKind)
		assertEqual(t, []int64(nil), s.sift("3 3 update_before  9 9 insert"))
		_, err := s.Writer.(stage.Sifter).Sift(t.Context(), s.batch("3 -1 update_after"))
		assertEqual(t, true, strings.Contains(fmt.Sprint(err), "alone would delete the key"))
		assertEqual(t, nil, s.Discard(t.Context()))
	})
}
