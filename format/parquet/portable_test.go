package parquet

import (
	"testing"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestPortable(t *testing.T) {
	compact := map[string]any{"encodings": "compact"}
	setEncodings := func(encodings ...pqformat.Encoding) func(*pqformat.ColumnMetaData) {
		return func(chunk *pqformat.ColumnMetaData) { chunk.Encoding = encodings }
	}

	for name, c := range map[string]struct {
		options map[string]any
		edit    func(*pqformat.ColumnMetaData)
		want    bool
	}{
		"default":             {nil, func(*pqformat.ColumnMetaData) {}, true},
		"no page types":       {nil, func(chunk *pqformat.ColumnMetaData) { chunk.EncodingStats = nil }, true},
		"bit-packed levels":   {nil, setEncodings(pqformat.Plain, pqformat.BitPacked), true},
		"delta encoding":      {nil, setEncodings(pqformat.Plain, pqformat.DeltaBinaryPacked), false},
		"run-length booleans": {nil, setEncodings(pqformat.RLE), false},
		"Brotli":              {nil, func(chunk *pqformat.ColumnMetaData) { chunk.Codec = pqformat.Brotli }, false},

		"version 2":               {compact, func(*pqformat.ColumnMetaData) {}, false},
		"version 2, not listed":   {compact, func(chunk *pqformat.ColumnMetaData) { chunk.EncodingStats = nil }, false},
		"version 2, listed as v1": {compact, func(chunk *pqformat.ColumnMetaData) { chunk.EncodingStats[0].PageType = pqformat.DataPage }, false},
	} {
		// Booleans are PLAIN with either option.
		schema := formattest.ParseSchema("v:bool")
		file := encode(t, newFormat(t, c.options), schema, formattest.Of(schema, []string{"true"}))
		table := tableOf(t, nil, file).(*tableFile)
		c.edit(&table.meta.RowGroups[0].Columns[0].MetaData)

		if got, err := (&copied{file: table}).Portable(); got != c.want || err != nil {
			t.Errorf("%s: got %v, %v, want %v", name, got, err, c.want)
		}
	}
}
