//go:build integration

package pgsink

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// pair is a row of id and ref.
type pair [2]int64

func batchOf(rows []pair) *columnar.Batch {
	b := &columnar.Batch{Rows: len(rows), Columns: make([]columnar.Vector, 2)}
	for _, row := range rows {
		for i, value := range row {
			b.Columns[i].I64, b.Columns[i].Valid = append(b.Columns[i].I64, value), append(b.Columns[i].Valid, 1)
		}
	}
	return b
}

// sift loads batches as the data path does, and returns the refused rows and their reasons.
func (d *database) sift(mode string, batches ...[]pair) (refused []pair, reasons string) {
	d.T.Helper()
	ctx := d.T.Context()
	sink := d.open(map[string]any{"mode": mode})
	integer := columnar.Type{Kind: columnar.Int64}
	w, err := sink.(stage.Stager).Open(ctx, runstate.Artifact{Run: "20261130t013000z7f3a9c1e", Attempt: 1, Checkpoint: 1},
		&columnar.Schema{Columns: []columnar.Column{{Name: "id", Type: integer}, {Name: "ref", Type: integer}}})
	d.check(err)
	for _, rows := range batches {
		errs, err := w.(stage.Sifter).Sift(ctx, batchOf(rows))
		d.check(err)
		var accepted []pair
		for i, row := range rows {
			if len(errs) > 0 && errs[0].Row == int64(i)+1 {
				refused = append(refused, row)
				reasons += errs[0].Reason.String() + "\n"
				errs = errs[1:]
			} else {
				accepted = append(accepted, row)
			}
		}
		d.check(stage.Write(ctx, w, batchOf(accepted)))
	}
	h, err := w.Prepare(ctx)
	d.check(err)
	d.check(sink.Publish(ctx, h))
	return refused, reasons
}

func TestSift(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		setup, mode string
		batches     [][]pair
		refused     []pair
		says, want  string
	}{
		"values and constraints": {"CREATE TABLE orders (id smallint PRIMARY KEY, ref real CHECK (ref > 0))", "append",
			[][]pair{{{1, 1}, {1, 2}, {2, -1}, {2, 16777217}, {2, 2}}, {{70000, 1}, {2, 3}, {3, 3}}},
			[]pair{{1, 2}, {2, -1}, {2, 16777217}, {70000, 1}, {2, 3}}, "orders_pkey", "1 2 3"},
		"deferred": {`CREATE TABLE p AS SELECT generate_series(1, 3) id; ALTER TABLE p ADD PRIMARY KEY (id);
			CREATE TABLE orders (id int UNIQUE DEFERRABLE, ref int REFERENCES p INITIALLY DEFERRED)`, "append",
			[][]pair{{{1, 1}, {2, 9}, {1, 2}, {3, 3}}, {{3, 1}}}, []pair{{2, 9}, {1, 2}, {3, 1}}, "orders_ref_fkey", "1 3"},
		"trigger": {`CREATE TABLE orders (id int, ref int);
			CREATE FUNCTION odd() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN IF NEW.id % 2 = 0 THEN RAISE ''even''; END IF; RETURN NEW; END';
			CREATE TRIGGER odd AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION odd()`, "append",
			[][]pair{{{1, 1}, {2, 1}, {3, 1}, {4, 1}}}, []pair{{2, 1}, {4, 1}}, "even", "1 3"},
		"forward references": {"CREATE TABLE orders (id int PRIMARY KEY, ref int REFERENCES orders)", "append",
			[][]pair{{{1, 2}, {2, 3}, {9, 8}, {3, 4}, {4, 4}}}, []pair{{9, 8}}, "orders_ref_fkey", "1 2 3 4"},
		"referenced replace": {`CREATE TABLE orders (id int PRIMARY KEY, ref int UNIQUE DEFERRABLE); INSERT INTO orders VALUES (3, 3), (4, 4);
			CREATE TABLE items (id int REFERENCES orders DEFERRABLE); INSERT INTO items VALUES (3)`, "replace",
			[][]pair{{{1, 1}, {2, 1}}, {{3, 3}}}, []pair{{2, 1}}, "orders_ref_key", "1 3"},
	} {
		t.Run(name, func(t *testing.T) {
			bothServers(t, c.setup, func(t *testing.T, d *database, _ bool) {
				if refused, reasons := d.sift(c.mode, c.batches...); !slices.Equal(refused, c.refused) || !strings.Contains(reasons, c.says) {
					t.Errorf("refused %v, want %v: %s", refused, c.refused, reasons)
				}
				d.assertIDs(c.want)
			})
		})
	}
}

func TestSiftTakesFewSavepoints(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "POSTGRES", "CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1); CREATE TABLE orders (id int PRIMARY KEY, ref int REFERENCES p)")
	var savepoints atomic.Int32
	d.proxy.Intercept(func(request []byte) tcpproxy.Action {
		savepoints.Add(int32(bytes.Count(request, []byte("SAVEPOINT"))))
		return tcpproxy.Forward
	})
	var rows []pair
	for id := range int64(4096) {
		rows = append(rows, pair{id, 1})
	}
	rows[500], rows[1500] = pair{0, 1}, pair{1500, 2}
	refused, _ := d.sift("append", slices.Collect(slices.Chunk(rows, 1024))...)
	d.assertRows(4094)
	if len(refused) != 2 || savepoints.Load() > 35 {
		t.Errorf("%d savepoints to refuse %v", savepoints.Load(), refused)
	}
}
