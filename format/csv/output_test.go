package csv

import (
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestByteOrderMarks(t *testing.T) {
	schema := formattest.ParseSchema("a:string")
	part := formattest.Of(schema, []string{"é"})
	for want, given := range map[string]options{
		"\xff\xfea\x00\n\x00\xe9\x00\n\x00\xe9\x00\n\x00": {"encoding": "utf-16"},
		"\xfe\xff\x00\xe9\x00\n\x00\xe9\x00\n":            {"encoding": "utf-16be", "header": false},
		"a\r\n\xe9\r\n\xe9\r\n":                           {"encoding": "latin1", "excel": true},
		format.BOM + "a\né\né\n":                          {"line_ending": "lf", "excel": true},
		"a\né\né\n":                                       {"encoding": "utf8"},
	} {
		got, err := formattest.Encode(mustNew(t, given), format.Target{Schema: schema}, part, part)
		if err != nil || string(got) != want {
			t.Errorf("%v: got %q, %v; want %q", given, got, err, want)
		}
	}
}

func TestInvalidOutputOptions(t *testing.T) {
	for _, given := range []options{
		{"quoting": "all", "quote": "none"},
		{"encoding": "klingon"},
		{"encoding": "iso-2022-jp"},
		{"encoding": "ascii", "delimiter": "§"},
		{"encoding": "ascii", "null": "∅"},
		{"encoding": "ascii", "null": []any{}, "line_ending": "cr"},
	} {
		if _, err := New(given); err == nil {
			t.Errorf("%v is accepted", given)
		}
	}
}
