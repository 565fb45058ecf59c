package parquet

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/clinkctl/clinkctl/columnar"
)

func TestFirstPagesInParallel(t *testing.T) {
	type row struct {
		ID   int64
		Text string  `parquet:",plain"`
		Kind string  `parquet:",dict"`
		List []int32 `parquet:",list"`
	}
	const count = 3000
	var rows []row
	for i := range count {
		rows = append(rows, row{int64(i), strings.Repeat(fmt.Sprintf("%04d", i), 300), fmt.Sprint(i % 7), make([]int32, i%3)})
	}
	var file bytes.Buffer
	if err := parquet.Write(&file, rows, parquet.Compression(&parquet.Zstd), parquet.MaxRowsPerRowGroup(count/2)); err != nil {
		t.Fatal(err)
	}
	read := func(threads int) ([]string, error) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(threads))
		table := tableOf(t, nil, file.Bytes())
		schema := &columnar.Schema{Columns: table.Columns()}
		shown, _, err := rowsOf(table, schema, 0, count, 500, false)
		if err != nil {
			return nil, err
		}
		sums, err := digests(table, schema, []int64{0, 10, count / 2, count}, func() int64 { return 500 })
		return append(shown, sums...), err
	}
	want, err := read(1)
	if got, parallelErr := read(4); err != nil || parallelErr != nil || len(got) <= count || !slices.Equal(got, want) {
		t.Fatalf("%d rows and digests (%v) differ from the %d of one thread (%v)", len(got), parallelErr, len(want), err)
	}

	group := tableOf(t, nil, file.Bytes()).(*tableFile).meta.RowGroups[1]
	if group.TotalByteSize < minParallelGroup {
		t.Fatalf("a row group of %d bytes is not read in parallel", group.TotalByteSize)
	}
	for _, chunk := range group.Columns[1:] {
		file.Bytes()[chunkStart(&chunk.MetaData)] = 0xff
	}
	_, err = read(1)
	if _, parallelErr := read(4); err == nil || !strings.Contains(err.Error(), "Text") || fmt.Sprint(parallelErr) != err.Error() {
		t.Errorf("damaged pages give %v in parallel, and %v with one thread", parallelErr, err)
	}
}
