//go:build integration

package pgsink

import (
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A journal restored from a backup can reuse an artifact's name and attempt for other rows.
func TestReceiptMatchesOnlyItsRows(t *testing.T) {
	bothServers(t, unconstrained, func(t *testing.T, d *database, _ bool) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		at, err := backend().Expand(d.url(), map[string]any{"table": d.schema + ".orders"}, 0)
		check(err)
		at.Spool = t.TempDir()
		sink, err := backend().Open(t.Context(), at, true)
		check(err)
		defer sink.Close()
		a := runstate.Artifact{Run: "20261130t013000z7f3a9c1e", Attempt: 1, Checkpoint: 1}
		schema := &columnar.Schema{Columns: []columnar.Column{{Name: "id", Type: columnar.Type{Kind: columnar.Int64}}}}
		for id, want := range []stage.State{stage.Published, stage.Foreign} {
			w, err := sink.(stage.Stager).Open(t.Context(), a, schema)
			check(err)
			check(stage.Write(t.Context(), w, &columnar.Batch{Rows: 1, Columns: []columnar.Vector{{I64: []int64{int64(id)}, Valid: []byte{1}}}}))
			h, err := w.Prepare(t.Context())
			check(err)
			published := sink.Publish(t.Context(), h)
			if e, err := sink.Inspect(t.Context(), h); e.State != want || (published == nil) != (want == stage.Published) {
				t.Errorf("publish: %v; evidence %+v, %v; want %v", published, e, err, want)
			}
		}
		d.assertRows(1)
	})
}
