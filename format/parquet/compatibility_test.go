package parquet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/formattest"
)

// variedRows returns rows that trigger every encoding.
func variedRows() (*columnar.Schema, *columnar.Batch) {
	schema := formattest.ParseSchema("id:int64! few:int32 f32:float32 f64:float64 nan:float64 price:decimal(30,2) day:date " +
		"clock:time local:timestamp utc:timestamptz key:uuid path:string hex:string flag:bool times:list<time>")
	var rows [][]string
	for i := range uint64(20_000) {
		n := i * 0x9e3779b97f4a7c15
		clock := fmt.Sprintf("%02d:%02d:%02d", n%24, n%59, n%53)
		row := []string{fmt.Sprint(i), fmt.Sprint(n % 5), fmt.Sprint(n >> 44), fmt.Sprintf("%d.%d", n>>50, n%997), fmt.Sprint(i),
			fmt.Sprintf("%d.25", n), fmt.Sprintf("2026-01-%02d", 1+n%28), clock, "2026-01-02 " + clock, "2026-01-02 " + clock + "Z",
			fmt.Sprintf("00000000-0000-0000-0000-%012x", n>>16), fmt.Sprintf("/orders/%08d", i), fmt.Sprintf("%x", n),
			fmt.Sprint(n%3 == 0), `["` + clock + `",null]`}
		row[1+i%14] = "NULL"
		if i == 12_345 {
			row[4] = "NaN"
		}
		rows = append(rows, row)
	}
	return schema, formattest.Of(schema, rows...)
}

func TestEncodingsOption(t *testing.T) {
	schema, batch := variedRows()
	const compatible = "DATA_PAGE DICTIONARY_PAGE PLAIN PLAIN_DICTIONARY RLE"
	for _, c := range []struct {
		options map[string]any
		want    string
	}{
		{nil, compatible},
		{map[string]any{"encodings": "compatible"}, compatible},
		{map[string]any{"compat": true}, compatible},
		{map[string]any{"encodings": "compact"}, "BYTE_STREAM_SPLIT DATA_PAGE_V2 DELTA_BINARY_PACKED DELTA_BYTE_ARRAY DELTA_LENGTH_BYTE_ARRAY DICTIONARY_PAGE PLAIN RLE RLE_DICTIONARY"},
	} {
		used := map[string]bool{}
		for _, chunk := range open(t, encode(t, newFormat(t, c.options), schema, batch)).Metadata().RowGroups[0].Columns {
			for _, e := range chunk.MetaData.Encoding {
				used[e.String()] = true
			}
			for _, pages := range chunk.MetaData.EncodingStats {
				used[pages.PageType.String()] = true
			}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(used)), " "); got != c.want {
			t.Errorf("%v: got %s, want %s", c.options, got, c.want)
		}
	}
}

func TestNaNCountAndColumnIndex(t *testing.T) {
	schema := formattest.ParseSchema("a:float64 b:float32 c:int64")
	f := newFormat(t, nil)
	f.groupRows, f.pageBytes = 2, 1
	file := encode(t, f, schema, formattest.Of(schema, []string{"NaN", "NULL", "1"}, []string{"NaN", "NULL", "2"}, []string{"1", "NaN", "3"}))
	meta, _ := readFields(file[tableOf(t, nil, file).(*tableFile).footer:])
	groups, _ := meta.list(metaGroups)
	var got []string
	for _, group := range groups {
		chunks, _ := group.list(groupColumns)
		for _, chunk := range chunks {
			column, _ := chunk.within(chunkMeta)
			statistics, _ := column.within(columnStatistics)
			text := "none"
			if statistics.of(9, thriftI64) != nil {
				text = fmt.Sprint(statistics.number(9))
			}
			if _, ok := chunk.find(chunkColumnIndex); ok {
				text += "+index"
			}
			got = append(got, text)
		}
	}
	if want := []string{"2", "0+index", "none+index", "0+index", "1", "none+index"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCompatCoversEveryWarning(t *testing.T) {
	schema := formattest.ParseSchema(everyType)
	noFlags := func(columnar.Kind) []string { return nil }
	got := newFormat(t, nil).Warnings(schema, noFlags)
	if len(got) != 2 || !strings.Contains(got[0].String(), `time columns ("t", "ls.element.x")`) || !strings.Contains(got[1].String(), `uuid columns ("id", "s.a.b")`) {
		t.Errorf("got %q", got)
	}
	compat := newFormat(t, map[string]any{"compat": true})
	if got := compat.Warnings(schema, noFlags); got != nil {
		t.Errorf("with compat: got %q", got)
	}
	for _, e := range open(t, encode(t, compat, schema)).Metadata().Schema {
		switch e.LogicalType.Value.(type) {
		case *pqformat.TimeType, *pqformat.UUIDType:
			t.Errorf("with compat, column %s is %s", e.Name, e.LogicalType.String())
		}
	}
}
