package postgres

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// encodeRow returns the record of a row of texts, each read as its source type, for columns of the base types.
func encodeRow(t *testing.T, bases, sources, texts []string, asTuple bool) (tupleTypes, []byte) {
	t.Helper()
	b := &columnar.Batch{Rows: 1, Columns: make([]columnar.Vector, len(texts))}
	var from []columnar.Column
	var to []column
	for i, text := range texts {
		typ, err := columnar.ParseType(sources[i])
		switch {
		case err != nil:
		case text == "NULL":
			b.Columns[i].Null()
		case typ.Kind.Spans():
			b.Columns[i].AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(text))})
			b.Data = append(b.Data, text...)
		default:
			err = b.Columns[i].Parse(typ, []byte(text))
		}
		if err != nil {
			t.Fatal(err)
		}
		from, to = append(from, columnar.Column{Type: typ}), append(to, column{base: bases[i], declared: bases[i], modifier: -1})
	}
	var types tupleTypes
	if asTuple {
		types = typesOf(to)
	}
	p := newPart(&sync.Pool{}, newFields(from, to), types)
	if err := p.Encode(b); err != nil {
		t.Fatal(err)
	}
	return types, p.records.Data[4:]
}

// A typed value, its text and the line that a replay derives from it must all be the same value.
func TestTuplesAgreeWithText(t *testing.T) {
	for _, c := range []struct{ base, source, values string }{
		{"bool", "bool", "true|false"},
		{"int2", "int16", "-32768|32767"},
		{"int4", "int32", "-2147483648|0"},
		{"int8", "int64", "-9223372036854775808|9223372036854775807"},
		{"float4", "float32", "0.1|-0|1e-45|Infinity"},
		{"float8", "float64", "0.30000000000000004|5e-324|-Infinity"},
		{"numeric", "decimal(30,5)", "0|-0.00001|10000|99999999.12345|0.5"},
		{"numeric", "string", "NaN|100000000|0.000|-12"},
		{"date", "date", "0001-01-01|1999-12-31|9999-12-31"},
		{"date", "string", "infinity|-infinity"},
		{"time", "time", "00:00:00|23:59:59.999999"},
		{"time", "string", "24:00:00"},
		{"timestamp", "timestamp", "0001-01-01 00:00:00|9999-12-31 23:59:59.999999"},
		{"timestamptz", "timestamptz", "1969-12-31 23:59:59.5Z"},
		{"timestamptz", "string", "infinity|-infinity"},
		{"uuid", "uuid", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"},
		{"bytea", "binary", "\x00\\|"},
		{"text", "string", "a\t\\N\n|"},
		{"jsonb", "json", `{"a": "\n"}`},
	} {
		for value := range strings.SplitSeq(c.values+"|NULL", "|") {
			bases := []string{c.base}
			sources := []string{c.source}
			texts := []string{value}
			types, tuple := encodeRow(t, bases, sources, texts, true)
			_, line := encodeRow(t, bases, sources, texts, false)
			if derived := types.appendLine(nil, tuple); hasText(tuple) || !bytes.Equal(derived, line) {
				t.Errorf("%s %q: the tuple %x gives %q, want %q", c.base, value, tuple, derived, line)
			}
		}
	}
}

func TestTupleKeepsTextThatOnlyTheServerParses(t *testing.T) {
	types, tuple := encodeRow(t, []string{"int4", "time", "text"}, []string{"int32", "string", "string"}, []string{"7", "at\t10:00", "NULL"}, true)
	if line := string(types.appendLine(nil, tuple)); !hasText(tuple) || line != "7\tat\\t10:00\t\\N\n" {
		t.Errorf("the tuple %x gives %q", tuple, line)
	}
}

func TestBinaryArrays(t *testing.T) {
	f := field{column: column{base: "text"}, kind: columnar.String}
	for text, want := range map[string]string{
		`{}`:                         `{}`,
		`{a,null,"NULL","",b c}`:     `{"a",NULL,"NULL","","b c"}`,
		`{"a\"\\,}","\x",NULL,"\\"}`: `{"a\"\\,}","x",NULL,"\\"}`,
	} {
		value, ok := f.appendBinaryArray(nil, []byte(text))
		if !ok || string(appendArrayText(nil, "text", value)) != want {
			t.Errorf("%s: got %x, want that of %s", text, value, want)
		}
	}

	for _, text := range []string{``, `{`, `a`, `{a,}`, `{,a}`, `{ a}`, `{a }`, `{ }`, `{a}}`, `{{a}}`, `[1:1]={a}`, `{a\,b}`, `{"a}`, `{"a\"}`, `{"a\}`, `{"a"b}`, `{a"b"}`, `{"a" }`} {
		if _, ok := f.appendBinaryArray(nil, []byte(text)); ok {
			t.Errorf("%s is not left to the server", text)
		}
	}
}

func TestRelayAgreesWithEncode(t *testing.T) {
	bases := []string{"int4", "varchar", "jsonb", "float8"}
	types, tuple := encodeRow(t, bases, []string{"int32", "string", "json", "float64"}, []string{"-7", "é", "{}", "NULL"}, true)
	cells := tuple[2:]
	rows := format.WireRows{Types: []string{"int4", "text", "jsonb", "float8"}, Data: slices.Concat(cells, cells), Starts: []uint32{0, uint32(len(cells))}}

	var fields []field
	for _, base := range bases {
		fields = append(fields, field{column: column{base: base}, kind: kinds[base], direct: true})
	}
	p := newPart(&sync.Pool{}, fields, types)
	if !p.Relay(rows) || !slices.EqualFunc(slices.Collect(p.records.All()), [][]byte{tuple, tuple}, bytes.Equal) {
		t.Errorf("got %x, want %x twice", p.records.Data, tuple)
	}

	rows.Types[2] = "json"
	if p.Relay(rows) || p.records.Records != 2 {
		t.Error("json is relayed to jsonb")
	}
}
