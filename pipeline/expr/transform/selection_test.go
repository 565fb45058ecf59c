package transform

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestSelectionCopiesTheSelectedRows(t *testing.T) {
	var selected selection // it keeps its memory from batch to batch
	rapid.Check(t, func(t *rapid.T) {
		schema := formattest.Schema().Draw(t, "schema")
		in := formattest.Batch(schema).Draw(t, "batch")
		truth := rapid.SliceOfN(rapid.SampledFrom([]byte{isFalse, isUnknown, isTrue}), in.Rows, in.Rows).Draw(t, "truth")

		var want [][]string
		for i, row := range formattest.Rows(schema, in) {
			if truth[i] == isTrue {
				want = append(want, row)
			}
		}

		out := &columnar.Batch{Data: in.Data}
		out.Reset(schema.Columns)
		out.Rows = len(selected.set(truth))
		for i, c := range schema.Columns {
			selected.copy(&out.Columns[i], &in.Columns[i], c)
		}

		if diff := cmp.Diff(want, formattest.Rows(schema, out), cmpopts.EquateEmpty()); diff != "" {
			t.Fatal(diff)
		}
	})
}
