package parquet

import (
	"fmt"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

// wideFile returns an empty file with count columns, or with one struct of count fields.
func wideFile(tb testing.TB, count int, nested bool) ([]byte, *columnar.Schema) {
	tb.Helper()
	var columns []columnar.Column
	for i := range count {
		columns = append(columns, columnar.Column{Name: fmt.Sprint("c", i), Type: columnar.Type{Kind: columnar.Int64}})
	}
	if nested {
		columns = []columnar.Column{{Name: "s", Type: columnar.Type{Kind: columnar.Struct, Fields: columns}}}
	}
	schema := &columnar.Schema{Columns: columns, Closed: true}
	f, err := New(nil)
	if err != nil {
		tb.Fatal(err)
	}
	file, err := formattest.Encode(f, format.Target{Schema: schema})
	if err != nil {
		tb.Fatal(err)
	}
	return file, schema
}

func TestWideSchemas(t *testing.T) {
	for _, nested := range []bool{false, true} {
		file, schema := wideFile(t, 30_000, nested)
		table := tableOf(t, nil, file)
		if columnar.FormatColumns(table.Columns()) != columnar.FormatColumns(schema.Columns) {
			t.Errorf("nested %t: the columns differ from those written", nested)
		}
		if _, _, err := rowsOf(table, schema, 0, 0, 1, false); err != nil {
			t.Errorf("nested %t: %v", nested, err)
		}
	}
}

// BenchmarkOpenWide shows whether the time to open a file is linear in its columns.
func BenchmarkOpenWide(b *testing.B) {
	for _, nested := range []bool{false, true} {
		for _, count := range []int{3_000, 30_000} {
			b.Run(fmt.Sprintf("nested=%t/columns=%d", nested, count), func(b *testing.B) {
				file, schema := wideFile(b, count, nested)
				for b.Loop() {
					if _, _, err := rowsOf(tableOf(b, nil, file), schema, 0, 0, 1, false); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*count), "ns/column")
			})
		}
	}
}
