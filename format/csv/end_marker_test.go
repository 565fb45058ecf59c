package csv

import (
	"bytes"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

func TestEndMarkerIsQuotedWhenEncoded(t *testing.T) {
	for _, c := range []struct {
		options options
		columns int
		want    string
	}{
		{nil, 1, `"\."` + "\n"},
		{options{"blank_lines": "keep"}, 1, `"\."` + "\n"},
		{options{"excel": true}, 1, `"\."` + "\r\n"},
		{options{"escape": `\`}, 1, `"\\."` + "\n"},
		{options{"quote": "none", "escape": `\`}, 1, `\\.` + "\n"},
		{options{"quote": "none"}, 1, `\.` + "\n"},
		{nil, 2, `\.,\.` + "\n"},
	} {
		// Spare capacity enables the paths that copy whole words; a large batch disables the one for few values.
		for _, count := range []int{1, 3000} {
			var columns []columnar.Column
			for range c.columns {
				columns = append(columns, columnar.Column{Name: endMarker, Type: columnar.Type{Kind: columnar.String}})
			}
			var b columnar.Batch
			b.Reset(columns)
			b.Rows, b.Data = count, append(make([]byte, 0, 2*count+64), strings.Repeat(endMarker, count)...)
			for i := range count * c.columns {
				b.Columns[i/count].AddSpan(columnar.Span{Off: uint32(i % count * 2), Len: 2})
			}
			rows := mustNew(t, c.options).newRows(columns)
			got, err := rows.header()
			if err == nil {
				got, err = rows.AppendRows(got, &b)
			}
			if err != nil || string(got) != strings.Repeat(c.want, 1+count) {
				t.Errorf("%v, %d rows: got %.40q, %v; want lines of %q", c.options, count, got, err, c.want)
			}
		}
	}
}

func TestEndMarkerIsQuotedInPassthrough(t *testing.T) {
	for _, c := range []struct {
		options       options
		records, want string
	}{
		{nil, "\\.\na\n\n\\.\r\n\\.\nb\n", "\"\\.\"\na\n\n\"\\.\"\r\n\"\\.\"\nb\n"},
		{options{"comment": "#"}, "#\"\n\\.\n", "\"\\.\"\n"},
		{options{"bare_quotes": "keep"}, "a\"b\n\\.\n", "a\"b\n\"\\.\"\n"},
		{options{"long_rows": "ignore"}, "\"a\n\\.\nb\"\n\"\\.\"\n\\.x\nx\\.\n\\.,\\.\n", ""},
		{options{"quote": "none"}, "\\.\n", ""},
		{options{"null": `\.`}, "\\.\n", ""},
		{options{"delimiter": ".", "long_rows": "ignore"}, "\\.\n", ""},
	} {
		d, err := mustNew(t, c.options).NewDecoder(format.Reading{Head: []byte("v\n")})
		if err != nil {
			t.Fatal(err)
		}
		if c.want == "" {
			c.want = c.records
		}
		var out columnar.Batch
		if err := d.Decode([]byte(c.records), 2, &out); err != nil || string(out.Data) != c.want {
			t.Errorf("%v: got %q, %v; want %q", c.options, out.Data, err, c.want)
		}
	}
	if got := mustNew(t, nil).CopyHead([]byte("\\.\n")); !bytes.Equal(got, []byte("\"\\.\"\n")) {
		t.Errorf("got the header %q", got)
	}
}
