package ndjson

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

// What is written plainly is read by methods of its own, if the chunk has format.Slack beyond its length. Without, all is read by those
// that know every form: both must come to the same.

var plainSchemas = []string{
	`a:int64,b:int8,c:uint64,d:decimal(5,2),e:float64,f:string,g:date,h:timestamp,i:bool,j:decimal(38,3)`,
	`f:string!,a:int64!,"a rather long name":uint32,"a rather long namf":int16,b:decimal(18,18),"":string,"née":string,"""":string,"\":int32,"a name that is longer than the room behind a chunk, and then some more of it":bool`,
	`a:struct<a:int64,f:string,b:list<struct<e:float64!,h:timestamp>>>,b:json,c:binary,d:timestamptz,e:float32,f:time,g:uuid,h:decimal(18,0),i:uint8`,
}

var plainOptions = []string{"", "duplicates=last surrogates=replace invalid_utf8=replace", "duplicates=first extra=fail", "missing=fail", "extra=ignore max_record=150"}

var plainTexts = []string{"null", "true", "false", "0", "-0", "1", "-1", "00", "01", "-", "-01", "1.", ".5", "1.0", "0.50", "-0.00", "0.000", "1e2", "1E-2", "1.5e", "nul", "nullx", "tru", "12345678", "123456789",
	"127", "128", "-128", "-129", "255", "256", "999.99", "1000.00", "-999.99", "1234567.12345678", "12345678.123456789", "9223372036854775807", "9223372036854775808", "-9223372036854775808", "-9223372036854775809",
	"18446744073709551615", "18446744073709551616", "9999999999999999999", "10000000000000000000", "0.1234567890123456789", "0.123456789012345678", "9007199254740993", "9007199254740992.5", "0.30000000000000004",
	"-1432.4547714231137", "123456789012345.6789", "5e-324", "1234567890123456789012345678901234567.8", `""`, `"x"`, `"12345678"`, `"a string of some length"`, `"é, and then a string of some length"`, `"eightch\"r"`, `"\n\u00e9\ud83d\ude00"`, `"\ud800"`,
	"\"1234567\xff\"", "\"1234567\x01\"", `"open`, `"\x"`, `"2026-11-30"`, `"2026-02-30"`, `"2026-11-3"`, `"2026-11-300"`, `"2026-11-30 01:02:03"`, `"2026-11-30T01:02:03.5"`, `"2026-11-30 01:02:03.123456"`,
	`"2026-11-30 01:02:03.1234560"`, `"2026-11-30 01:02:03.1234567"`, `"2026-11-30 01:02:03Z"`, `"2026-11-30T01:02:03.123456-07:30"`, `"2026-11-30T01:02:03+99:00"`,
	`"2026-11-30 24:02:03"`, `"2026-11-30 01:02:03."`, `"NaN"`, "[]", "{}", `{"a":1,"f":"x"}`, `{"f":"\n","a":-1,"b":[{"e":1.5,"h":null}]}`,
	`[1,2]`, `"AP8="`, `"f81d4fae-7dec-11d0-a765-00a0c91e6bf6"`, "NaN", "", "x"}

var plainKeys = []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "a rather long name", "a rather long namf", "a rather long namg", "", "née", `\"`, `\\`, `\u0061`, "n\xc3e", "other",
	"a name that is longer than the room behind a chunk, and then some more of it", "a name that is longer than the room behind a chunk, and then some more of i"}

// plainUsual are values that the columns of the first schema take, by their names.
var plainUsual = map[string]string{"a": "1", "b": "-7", "c": "18", "d": "1.5", "e": "0.25", "f": `"a \"text\""`, "g": `"2026-11-30"`, "h": `"2026-11-30 01:02:03.5"`, "i": "true", "j": "12"}

// plainFile makes lines whose members are mostly in the order of plainKeys.
func plainFile(t *rapid.T) []byte {
	var b []byte
	pick := func(usual string, others ...string) string {
		if rapid.IntRange(0, 30).Draw(t, "usual") > 0 {
			return usual
		}
		return rapid.SampledFrom(others).Draw(t, "other")
	}
	for range rapid.IntRange(1, 6).Draw(t, "lines") {
		b = append(b, pick("{", "", " {", "{ ", "[")...)
		from := rapid.SampledFrom([]int{0, 0, 0, 0, 2, 5, 10, 12}).Draw(t, "from")
		for i := range rapid.SampledFrom([]int{0, 1, 3, 5, 9, 10, 10, 10, 10, 12}).Draw(t, "members") {
			if i > 0 {
				b = append(b, pick(",", ", ", " ,", "", ",,", ",\t ")...)
			}
			key := pick(plainKeys[(from+i)%len(plainKeys)], plainKeys...)
			b = append(b, `"`+key+`"`+pick(":", ": ", " :", ":  ", "")...)
			value := pick(cmp.Or(plainUsual[key], "null"), "null")
			b = append(b, pick(value, plainTexts...)...)
		}
		b = append(b, pick("}", "} ", " }", "", "}}", ",}", "\x00")+"\n"...)
	}
	return b
}

// toldOf gives all that decoding a chunk twice tells, by one decoder. beyond is what follows the chunk in memory.
func toldOf(f Format, schema *columnar.Schema, file, beyond []byte, rejects bool) (told []string) {
	r := format.Reading{Schema: schema}
	if rejects {
		r.Reject = func(x format.Rejected) error {
			told = append(told, fmt.Sprintf("%s %d %d %d", fieldsOf(*x.Err), x.Record, x.From, x.To))
			return nil
		}
	}
	d, err := f.NewDecoder(r)
	if err != nil {
		return []string{err.Error()}
	}
	var b columnar.Batch
	for range 2 {
		chunk := slices.Clip(append(bytes.Clone(file), beyond...))[:len(file)]
		err := d.Decode(chunk, 7, &b)
		if e, ok := errors.AsType[*format.DataError](err); ok {
			told = append(told, fieldsOf(*e))
		}
		told = append(told, fmt.Sprint(err, b.Rows))
		if schema == nil {
			told = append(told, string(b.Data))
			continue
		}
		if err == nil {
			for _, row := range formattest.Rows(schema, &b) {
				told = append(told, strings.Join(row, " "))
			}
		}
		names, ok := d.(format.Absent).Absent()
		told = append(told, fmt.Sprint(names, ok))
	}
	return told
}

// samePlain checks that it does not matter whether what is written plainly is read by methods of its own.
func samePlain(t interface{ Fatalf(string, ...any) }, f Format, schema *columnar.Schema, file []byte, rejects bool) {
	want := toldOf(f, schema, file, nil, rejects)
	for _, beyond := range []string{"1", `"`, "\x00", "a"} {
		got := toldOf(f, schema, file, bytes.Repeat([]byte(beyond), format.Slack), rejects)
		if diff := gocmp.Diff(want, got); diff != "" {
			t.Fatalf("%q: it matters that there is room behind the chunk: %s", file, diff)
		}
	}
}

// plainSchema is one of plainSchemas, or none.
func plainSchema(t testing.TB, i int, closed bool) *columnar.Schema {
	i %= len(plainSchemas) + 1
	if i == len(plainSchemas) {
		return nil
	}
	columns, err := columnar.ParseColumns(plainSchemas[i])
	if err != nil {
		t.Fatal(err)
	}
	return &columnar.Schema{Columns: columns, Closed: closed}
}

func TestPlain(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		schema := plainSchema(t, rapid.IntRange(0, len(plainSchemas)).Draw(r, "schema"), rapid.Bool().Draw(r, "closed"))
		f := with(t, rapid.SampledFrom(plainOptions).Draw(r, "options"))
		samePlain(r, f, schema, plainFile(r), rapid.IntRange(0, 3).Draw(r, "rejects") > 0)
	})
}

// TestPlainValues has each text alone in a column of each type.
func TestPlainValues(t *testing.T) {
	for i := range plainSchemas {
		for _, closed := range []bool{false, true} {
			schema := plainSchema(t, i, closed)
			for _, c := range schema.Columns {
				var file []byte
				for _, text := range plainTexts {
					file = fmt.Appendf(file, "{%q:%s}\n{%q:%s }\n", c.Name, text, c.Name, text)
				}
				samePlain(t, made(), &columnar.Schema{Columns: []columnar.Column{c}, Closed: closed}, file, true)
			}
		}
	}
}

// TestPlainElements has each text in a list of each type.
func TestPlainElements(t *testing.T) {
	var file []byte
	for _, text := range plainTexts {
		file = fmt.Appendf(file, "{\"a\":[%s]}\n{\"a\":[%[1]s,%[1]s, %[1]s ]}\n", text)
	}

	for i := range plainSchemas {
		for _, closed := range []bool{false, true} {
			for _, element := range plainSchema(t, i, closed).Columns {
				element.Name = columnar.Element
				list := columnar.Column{Name: "a", Type: columnar.Type{Kind: columnar.List, Fields: []columnar.Column{element}}}
				samePlain(t, made(), &columnar.Schema{Columns: []columnar.Column{list}, Closed: closed}, file, true)
			}
		}
	}
}

func FuzzPlain(f *testing.F) {
	for i := range 30 {
		f.Add(rapid.Custom(plainFile).Example(i), uint8(i))
	}
	f.Fuzz(func(t *testing.T, file []byte, choice uint8) {
		if !bytes.HasSuffix(file, []byte("\n")) {
			file = append(file, '\n')
		}
		options, choice := int(choice)%len(plainOptions), choice/uint8(len(plainOptions))
		samePlain(t, with(t, plainOptions[options]), plainSchema(t, int(choice/4), choice&1 > 0), file, choice&2 > 0)
	})
}

// fieldsOf prints an error's public fields.
func fieldsOf(e format.DataError) string {
	return fmt.Sprintf("%+v", e)
}
