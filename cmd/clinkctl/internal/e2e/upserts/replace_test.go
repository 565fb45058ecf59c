package upserts

import (
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// decide stages IDs for day 1, as a run that began at a given time, and takes the claim.
func (d *database) decide(began time.Time, options map[string]any, ids ...int64) (open func() stage.Sink, run runstate.Token, h runstate.Handle) {
	d.T.Helper()
	ctx := d.T.Context()
	backend, at := d.place(d.to, "t", options)
	at.Spool = d.T.TempDir()
	open = func() stage.Sink {
		sink, err := backend.Open(ctx, at, true)
		assertEqual(d.T, nil, err)
		d.T.Cleanup(func() { sink.Close() })
		return sink
	}
	run, err := runstate.NewToken(began, rand.Reader)
	assertEqual(d.T, nil, err)
	sink := open()
	w, err := sink.(stage.Stager).Open(ctx, runstate.Artifact{Run: run, Checkpoint: 1, Attempt: 1},
		&columnar.Schema{Columns: []columnar.Column{{Name: "id", Type: columnar.Type{Kind: columnar.Int64}}}})
	assertEqual(d.T, nil, err)
	assertEqual(d.T, nil, stage.Write(ctx, w, &columnar.Batch{Rows: len(ids), Columns: []columnar.Vector{{I64: ids, Valid: slices.Repeat([]byte{1}, len(ids))}}}))
	h, err = w.Prepare(ctx)
	assertEqual(d.T, nil, err)
	assertEqual(d.T, nil, sink.(stage.Claimer).Claim(ctx, run, run, nil))
	return open, run, h
}

// A decided replace is stopped by a constraint, gives up the claim, and continues after a newer run.
func TestReplaceAfterANewerRun(t *testing.T) {
	for name, c := range map[string]struct {
		newer    map[string]any
		rejected bool
		removed  int64
		ids      string
	}{
		"covered":  {map[string]any{"mode": "replace"}, false, 0, "8"},
		"overlaps": {map[string]any{"mode": "replace", "replace_where": "id = 8"}, true, 0, "8,9"},
		"disjoint": {map[string]any{"mode": "replace", "replace_where": "day = 2"}, false, 2, "1,2,3,4,5"},
		"appended": {map[string]any{}, true, 0, "8,9"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDatabase(t, sqlite, "CREATE TABLE t (id int, day int DEFAULT 1, CONSTRAINT no4 CHECK (id <> 4)); INSERT INTO t VALUES (9, 1)")
			ctx := t.Context()
			publish := func(sink stage.Sink, h runstate.Handle) error {
				return sink.(stage.GroupPublisher).PublishAll(ctx, []runstate.Handle{h})
			}
			open, old, h := d.decide(time.Now(), map[string]any{"mode": "replace", "replace_where": "day = 1", "batch_rows": 2}, 1, 2, 3, 4, 5)
			sink := open()
			if v, ok := errors.AsType[*stage.Violation](publish(sink, h)); !ok || v.Seq != 4 {
				t.Fatalf("got %#v, want a violation in row 4", v)
			}
			assertEqual(t, nil, sink.(stage.Claimer).Release(ctx, old))
			d.sql("ALTER TABLE t DROP CONSTRAINT no4")
			openNewer, _, newer := d.decide(time.Now().Add(time.Hour), c.newer, 8)
			assertEqual(t, nil, publish(openNewer(), newer))

			if err := publish(sink, h); errors.Is(err, stage.ErrRejected) != c.rejected || err != nil && !c.rejected {
				t.Fatalf("got error %v", err)
			}
			d.assert("SELECT group_concat(id ORDER BY id) FROM t", c.ids)
			removed, known, err := sink.(stage.Replacer).Removed(ctx, old)
			assertEqual(t, []any{c.removed, !c.rejected, nil}, []any{removed, known, err})
		})
	}
}

func TestChildBeforeParent(t *testing.T) { childBeforeParent(t, sqlite) }

func childBeforeParent(t *testing.T, server func(*testing.T) sqlServer) {
	d := newDatabase(t, server, "CREATE TABLE t (id int PRIMARY KEY, ref int, FOREIGN KEY (ref) REFERENCES t (id) ON DELETE CASCADE)")
	d.exits(0, d.job("t", "", "id,ref\n2,3\n3,1\n1,\n")...)
	d.exits(0, d.job("t", "", "id,ref\n4,5\n5,\n", "--mode=replace")...).Prints("replaced 3 rows")
	d.assert("SELECT id FROM t ORDER BY id", "4\n5")
}

func TestAppendKeepsTheKeyOfReplacedTables(t *testing.T) {
	source := sqlite(t)
	source.sql("CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY); INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)")
	d := newDatabase(t, sqlite, "SELECT 1")
	d.exits(0, "export", source.url(""), d.to, "--mode=replace")

	if r := d.exits(65, "export", source.url(""), d.to, "--mode=append"); strings.Contains(r.Err, "differ from their sources") {
		t.Errorf("the message advises dropping the key: %s", r.Err)
	}
}
