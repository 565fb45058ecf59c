package csv

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

var (
	quickDialects = []options{nil, {"null": []any{"NULL", "0"}}, {"delimiter": "\t", "null": []any{"", `\N`}}, {"quote": "none"}, {"delimiter": ";", "decimal": ","},
		{"short_rows": "null", "long_rows": "ignore"}, {"blank_lines": "keep", "nul": "keep"}, {"invalid_utf8": "replace"}, {"max_field": "9"}}
	quickSchemas = []string{"a:int64 b:string", "a:string", "b:decimal(12,2) a:int32! c:date", "a:timestamp c:string b:float64", "c:uint8 a:timestamptz d:time b:json",
		"a:decimal(38,2) b:bool c:uuid d:binary", "a:string! b:list<int64> c:string", "c:string", "a:string! b:string c:int32", "c:string! a:int64"}
)

// decodeBoth decodes a chunk twice, the second time all of it the careful way, and checks that nothing else differs.
func decodeBoth(t fataler, chunk string, dialect, schema int, closed, reject bool) {
	t.Helper()
	f, err := New(quickDialects[dialect%len(quickDialects)])
	if err != nil {
		t.Fatalf("%v", err)
	}
	decodeBothAs(t, f, chunk, quickSchema(schema), closed, reject)
}

func quickSchema(n int) *columnar.Schema {
	return formattest.ParseSchema(quickSchemas[n%len(quickSchemas)])
}

func decodeBothAs(t fataler, f *Format, chunk string, s *columnar.Schema, closed, reject bool) {
	t.Helper()
	s.Closed = closed
	head := strings.ReplaceAll("a,b,c,d\n", ",", string(f.delimiter))
	if len(s.Columns) == 1 {
		head = s.Columns[0].Name + "\n"
	}
	var seen [2]string
	var rows [2][][]string
	for i := range seen {
		var log strings.Builder
		reading := format.Reading{Schema: s, Head: []byte(head)}
		if reject {
			reading.Reject = func(r format.Rejected) error {
				fmt.Fprintf(&log, "%d %d %d %s\n", r.Record, r.From, r.To, fieldsOf(*r.Err))
				return nil
			}
		}
		d, err := f.NewDecoder(reading)
		if err != nil {
			return
		}
		if i == 1 {
			d.(*decoder).quick = quick{}
		}
		var b columnar.Batch
		err = d.Decode(append(make([]byte, 0, len(chunk)+format.Slack), chunk...), 1000, &b)
		fmt.Fprintf(&log, "%d rows", b.Rows)
		if e, ok := err.(*format.DataError); ok {
			fmt.Fprintf(&log, ", %s", fieldsOf(*e))
		} else {
			rows[i] = formattest.Rows(s, &b)
		}
		seen[i] = log.String()
	}
	if diff := cmp.Diff(seen[1], seen[0]) + cmp.Diff(rows[1], rows[0]); diff != "" {
		t.Fatalf("%q, schema %v, closed %v, reject %v: %s", chunk, s.Columns, closed, reject, diff)
	}
}

func FuzzQuickAgreesWithCareful(f *testing.F) {
	f.Add("1,x,2026-11-30,\n-5,\"a,b\",,é\r\n", uint16(0))
	f.Add("1,1.50,2026-11-30,x\n007,-0.00,,\n\n,,,\n", uint16(300))
	f.Add("a,,1,\n,b,2,\n\"c\"\"d\",\"\"\"e\",3,\n", uint16(8<<4|1<<9))
	f.Add("1\t\"a\"\"b\"\t\\N\t\xff\n", uint16(2))
	f.Fuzz(func(t *testing.T, chunk string, how uint16) {
		h := int(how)
		decodeBoth(t, chunk+"\n", h&15, h>>4&15, h>>8&1 == 1, h>>9&1 == 1)
	})
}

func TestQuickAgreesWithCareful(t *testing.T) {
	piece := rapid.SampledFrom([]string{",", ",", ",", ",", "\t", ";", "\n", "\n", "\r\n", "\r", "\"", "\"\"", "\"a,b\n\"", "\"12\"", "\"x\"\"y\"", "\"x\"\"y\",z,1,\n", ",\"\"\"\",2,\n", "1", "-7", "007", "-0", "0", "1.50", "1,5", "1e3", "+1",
		"123456789", "2026-11-30", "2026-11-30 12:00:00", "2026-11-30T12:00:00.5Z", "12:30:00", "é", "\xc3", "\x00", "NULL", `\N`, "true", "[1]", "some text longer than a word of eight bytes",
		"1,x,2026-11-30,\n", "1,2.5,2026-11-30,x\n", "1\n", "c5b7cd1e-5d5f-4a4a-9f3e-1d2c3b4a5f60", strings.Repeat("x", 70)})
	rapid.Check(t, func(t *rapid.T) {
		chunk := strings.Join(rapid.SliceOfN(piece, 0, 40).Draw(t, "chunk"), "") + "\n"
		decodeBoth(t, chunk, rapid.IntRange(0, 15).Draw(t, "dialect"), rapid.IntRange(0, 15).Draw(t, "schema"), rapid.Bool().Draw(t, "closed"), rapid.Bool().Draw(t, "reject"))
	})
}

func TestQuickAgreesWithCarefulOnSheets(t *testing.T) {
	value := rapid.SampledFrom([]string{"1", "-7", "007", "1.50", "x", " ", "é", "a\tb", "\x00", "true", "NA", "2026-11-30", "2026-11-30 00:00:00",
		"2026-11-30 12:00:00.5Z", `a\,b`, `a\\`, `\"a\"`, `a\nb`, `\'1`, `\=1`, `\+1.5`, `\!#N/A`, `\?B1`, strings.Repeat("x", 70)})
	row := rapid.SliceOfN(rapid.OneOf(value, rapid.Just("1"), rapid.Just("")), 4, 4)
	extra := rapid.SampledFrom([]options{{}, {"null": []any{"NA", "#N/A", "1"}}, {"trim": true}, {"nul": "keep"}})

	rapid.Check(t, func(t *rapid.T) {
		dialect := options{"quote": "none", "escape": `\`, "blank_lines": "skip", "empty_rows": "skip"}
		maps.Copy(dialect, extra.Draw(t, "options"))
		f, err := New(dialect)
		if err != nil {
			t.Fatal(err)
		}
		f = f.Cells()

		var chunk string
		for _, fields := range rapid.SliceOfN(row, 1, 20).Draw(t, "rows") {
			if strings.Join(fields, "") != "" {
				chunk += strings.Join(fields, ",")
			}
			chunk += "\n"
		}
		decodeBothAs(t, f, chunk, quickSchema(rapid.IntRange(0, 15).Draw(t, "schema")), rapid.Bool().Draw(t, "closed"), rapid.Bool().Draw(t, "reject"))

		start := []byte(chunk[:rapid.IntRange(0, len(chunk)).Draw(t, "cut")])
		if end, _ := f.splitter.Rows(start, len(start)); f.splitter.Last(start) != end {
			t.Fatalf("the last record of %q ends at %d, want %d", start, f.splitter.Last(start), end)
		}
	})
}

// fieldsOf prints an error's public fields.
func fieldsOf(e format.DataError) string {
	return fmt.Sprintf("%+v", e)
}

func TestQuickAgreesWithCarefulOnNotations(t *testing.T) {
	f, err := New(options{"delimiter": ";", "decimal": ","})
	if err != nil {
		t.Fatal(err)
	}
	s := formattest.ParseSchema("a:date b:decimal(12,2) c:float64 d:decimal(12,2)")
	s.Columns[0].Notation = &columnar.Notation{Format: "%d.%m.%Y"}
	s.Columns[3].Notation = &columnar.Notation{Thousands: "."}

	dates := rapid.SampledFrom([]string{"30.11.2026", "1.2.2026", `"01.02.2026"`, "", "31.11.2026", "2026-11-30"})
	numbers := rapid.SampledFrom([]string{"1,5", "-0,25", `"7,50"`, "12", "", `""`, "1.250", "1.250,5", "007,5", "1,2,3", "1,234", "1,5e3", "x"})
	rapid.Check(t, func(t *rapid.T) {
		var chunk string
		for range rapid.IntRange(1, 6).Draw(t, "rows") {
			chunk += dates.Draw(t, "date") + ";" + strings.Join(rapid.SliceOfN(numbers, 3, 3).Draw(t, "numbers"), ";") + "\n"
		}
		decodeBothAs(t, f, chunk, s, rapid.Bool().Draw(t, "closed"), true)
	})
}
