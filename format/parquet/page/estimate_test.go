package page

import (
	"math/rand/v2"
	"testing"

	"github.com/parquet-go/parquet-go"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
)

// TestDictionaryPaysLater: 2,526 numbers are worth a dictionary where many more rows follow, and not in the small row groups of a table with
// hundreds of columns.
func TestDictionaryPaysLater(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var v columnar.Vector
	for range 3000 {
		v.I32 = append(v.I32, int32(200*r.IntN(2526)))
	}
	for rows, want := range map[int]pqformat.Encoding{6000: pqformat.DeltaBinaryPacked, 200_000: pqformat.RLEDictionary} {
		s := &Settings{Codec: &parquet.Uncompressed, Bytes: 16 << 10, Rows: rows, Compact: true}
		n := newNumbers[int32](Column{Type: columnar.Type{Kind: columnar.Int32}, Physical: pqformat.Int32}, s, NewTools(s))
		if _, err := n.add(nil, &v, 0, len(v.I32)); err != nil {
			t.Fatal(err)
		}
		if n.choose(true); n.coding != want {
			t.Errorf("row groups of %d rows are coded as %v, not %v", rows, n.coding, want)
		}
	}
}
