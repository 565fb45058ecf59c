package parquet

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

// The rows have too many elements for their levels to be gathered at once.
func TestNestedNullIsRefusedAtItsRow(t *testing.T) {
	optional := formattest.ParseSchema("a:list<struct<b:int64>>")
	required := formattest.ParseSchema("a:list<struct<b:int64!>>")

	for _, bad := range []int{0, 1, 700, stripe - 1, stripe} {
		rows := make([][]string, stripe+10)
		for i := range rows {
			rows[i] = []string{"[" + strings.Repeat(`{"b":1},`, i%40) + "null]"}
		}
		rows[bad] = []string{`[{"b":1},{"b":null}]`}

		e, err := newFormat(t, nil).NewEncoder(io.Discard, format.Target{Schema: required})
		if err != nil {
			t.Fatal(err)
		}
		err = addPart(e, formattest.Of(optional, rows...))

		refusal, ok := errors.AsType[*format.DataError](err)
		if !ok || refusal.Row != int64(bad+1) || !strings.HasSuffix(refusal.Column, ".b") {
			t.Errorf("a NULL in row %d: got %v", bad+1, err)
		}
	}
}
