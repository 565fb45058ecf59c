package csv

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestRowsAreWrittenAsValueByValue(t *testing.T) {
	dialects := []map[string]any{nil, nil, {"null": "\\N"}, {"null": []any{"NULL", ""}}, {"null": "1"}, {"delimiter": ";", "decimal": ","}, {"decimal": ","},
		{"delimiter": "é"}, {"quote": "'"}, {"quote": "none"}, {"escape": "\\"}, {"comment": "#"}, {"comment": "#", "escape": "\\"}, {"comment": "c"}, {"trim": true},
		{"nul": "keep"}, {"nonfinite": "fail"}, {"nonfinite": "null"}, {"binary": "hex"}, {"blank_lines": "keep"}, {"quote": "-"},
		{"line_ending": "crlf"}, {"quoting": "all"}, {"quoting": "all", "decimal": ",", "escape": "\\", "null": "NULL"},
		{"timestamp_format": "iso8601"}, {"timestamp_format": "iso8601", "delimiter": "T"}, {"timestamp_format": `%b %-d, "%Y" %N`},
		{"timestamp_format": strings.Repeat("%F ", 20)}}
	formattest.CheckRows(t, dialects, func(dialect map[string]any, columns []columnar.Column) (formattest.TextRows, error) {
		f, err := New(dialect)
		if err != nil {
			return formattest.TextRows{}, err
		}
		return rowsOf(f, columns), nil
	})
}

func rowsOf(f *Format, columns []columnar.Column) formattest.TextRows {
	rows := f.newRows(columns)
	return formattest.TextRows{RowText: rows, Row: rows.row}
}

func TestRowsAllocateNothing(t *testing.T) {
	f := mustNew(t, nil)
	formattest.CheckAllocations(t, func(columns []columnar.Column) format.RowText { return f.newRows(columns) })
}

func TestLongRowsAmongShortOnes(t *testing.T) {
	schema := formattest.ParseSchema("id:int64 a:string b:string")
	var rows [][]string
	for i, n := range []int{1, 20_000, 40_000, 600_000, 2, 3_000_000, 0, 1 << 19, 5} {
		rows = append(rows, []string{strconv.Itoa(i), strings.Repeat("x", n), strings.Repeat("\"", n/2)})
	}
	b := formattest.Of(schema, rows...)
	e := rowsOf(mustNew(t, nil), schema.Columns)
	want, err := e.ByRow(schema.Columns, b)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := e.AppendRows(nil, b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, want %d: %v", len(got), len(want), err)
	}
}

// TestTextsOfADictionary: values that share their bytes are written as others, whatever these are, and whether there are bytes after them.
func TestTextsOfADictionary(t *testing.T) {
	schema := formattest.ParseSchema("a:string b:int64 c:string")
	texts := []string{"A", "REG AIR", "DELIVER IN PERSON", "a text of thirty-two characters.", "", "é", "one,\"two\"\n", strings.Repeat("x", 33), strings.Repeat("y", 5000)}
	for n := 1; n <= len(texts); n++ {
		for _, slack := range []int{0, format.Slack} {
			text := strings.Join(texts[:n], "")
			b := &columnar.Batch{Data: append(make([]byte, 0, len(text)+slack), text...)}
			b.Reset(schema.Columns)
			for i := range 200 {
				b.Rows++
				from := len(strings.Join(texts[:i%n], ""))
				b.Columns[0].AddSpan(columnar.Span{Off: uint32(from), Len: uint32(len(texts[i%n]))})
				b.Columns[1].I64, b.Columns[1].Valid = append(b.Columns[1].I64, int64(i)), append(b.Columns[1].Valid, 1)
				if i%7 == 0 {
					b.Columns[2].Null()
				} else {
					b.Columns[2].AddSpan(b.Columns[0].Str[i])
				}
			}
			e := rowsOf(mustNew(t, nil), schema.Columns)
			want, err := e.ByRow(schema.Columns, b)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := e.AppendRows(nil, b); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%d texts: got\n%q, want\n%q: %v", n, got, want, err)
			}
		}
	}
}

func TestUUIDIsNoComment(t *testing.T) {
	schema := formattest.ParseSchema("id:uuid n:int64")
	text, err := formattest.Encode(mustNew(t, map[string]any{"comment": "c"}), format.Target{Schema: schema},
		formattest.Of(schema, []string{"c81d4fae-7dec-11d0-a765-00a0c91e6bf6", "1"}))
	if want := "id,n\n\"c81d4fae-7dec-11d0-a765-00a0c91e6bf6\",1\n"; string(text) != want || err != nil {
		t.Errorf("got %q, %v, want %q", text, err, want)
	}
}
