package parquet

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestIcebergBoundsSayWhetherTheyAreExact(t *testing.T) {
	f, _ := New(nil)
	f.pageBytes = 1 << 10 // a chunk's bounds are then merged from several pages
	long := strings.Repeat("m", 65)
	var manyLong []string
	for i := range 3000 {
		manyLong = append(manyLong, fmt.Sprint(long, i))
	}
	for name, c := range map[string]struct {
		typ    string
		values []string
		exact  bool
	}{
		"empty":               {"string", []string{""}, true},
		"64 bytes":            {"string", []string{long[:64]}, true},
		"long minimum":        {"string", []string{long, "z"}, false},
		"long maximum":        {"string", []string{"a", long}, false},
		"long inner pages":    {"string", slices.Concat([]string{"a"}, manyLong, []string{"z"}), true},
		"long last page":      {"string", slices.Concat([]string{"a"}, manyLong), false},
		"long first page":     {"string", slices.Concat(manyLong, []string{"z"}), false},
		"short rounded bound": {"binary", []string{"a", "b" + strings.Repeat("\xff", 70)}, false},
		"number":              {"decimal(30,0)", []string{"1", "2"}, true},
	} {
		file := writeColumn(t, f, c.typ, 1, c.values...)
		_, chunks, err := ReadStatistics(bytes.NewReader(file), int64(len(file)))
		if err != nil || chunks[1][0].Exact != c.exact {
			t.Errorf("%s: got %+v, %v, want Exact = %v", name, chunks[1], err, c.exact)
		}
	}
}

func TestOnlyPlainFilesHaveUUIDBounds(t *testing.T) {
	f, _ := New(nil)
	for ids, want := range []bool{true, false} {
		file := writeColumn(t, f, "uuid", ids, "00000000-0000-4000-8000-000000000001", "f79c3e09-677c-4bbd-a479-3f349cb785e7")
		m, _, err := readFooter(bytes.NewReader(file), int64(len(file)))
		if err != nil {
			t.Fatal(err)
		}
		c := m.RowGroups[0].Columns[0]
		if s := c.MetaData.Statistics; (s.MinValue != nil) != want || (s.MaxValue != nil) != want || (c.ColumnIndexLength > 0) != want {
			t.Errorf("with %d field IDs: got the statistics %+v and a column index of %d bytes", ids, s, c.ColumnIndexLength)
		}
	}
}
