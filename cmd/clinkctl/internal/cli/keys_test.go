package cli

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/names/datekey"
)

func TestParseKeys(t *testing.T) {
	for text, want := range map[string]string{
		"2026-01-01..2026-01-01":                       "2026-01-01",
		"2028-02-28..2028-03-01":                       "2028-02-28 2028-02-29 2028-03-01",
		"2026-12-31T23..2027-01-01T01":                 "2026-12-31T23 2027-01-01T00 2027-01-01T01",
		"b, 2026-01-02 .. 2026-01-03,2026-01-01,a\r\n": "b 2026-01-02 2026-01-03 2026-01-01 a",
		"2026-01-01,2026-01-02T00,2026-01-03":          "2026-01-01 2026-01-02T00 2026-01-03",
	} {
		keys, err := parseKeys(text)
		if got := strings.Join(keys, " "); err != nil || got != want {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
		if again, err := parseKeys(datekey.FormatList(keys)); err != nil || strings.Join(again, " ") != want {
			t.Errorf("%q is formatted as %q", text, datekey.FormatList(keys))
		}
	}
}

func TestParseKeysErrors(t *testing.T) {
	for want, texts := range map[string][]string{
		"empty key": {"", "a,", "a,,b"},
		"not a valid day or hour": {"2026-01-01..", "..2026-01-01", "2026-02-01..2026-02-30", "2026-1-1..2026-1-5", "1..5", "2026-01-01...2026-01-03",
			"2026-01-01T0..2026-01-01T05", "2026-01-01T00..2026-01-01T24", "2026-01-01..2026-01-02..2026-01-03", "01/02/2026..03/02/2026"},
		"looks like several keys": {"2026-01-01:2026-01-31", "2026-01-01-2026-01-31", "2026-01-01 2026-01-02", "2026-01-01…2026-01-31",
			"2026-01-01 to 2026-01-31", "2026-01-01;2026-01-02", "2026-01-01T00.2026-01-01T05"},
		"mixes a day and an hour": {"2026-01-01..2026-01-01T05"},
		"ends before it starts":   {"2026-01-02..2026-01-01"},
		"more than 10000 keys":    {"0026-01-01T00..9999-01-01T00", "2000-01-01..2019-12-31,2020-01-01..2039-12-31"},
		"lists 2026-01-02 twice":  {"2026-01-01..2026-01-03,2026-01-02"},
		"control character":       {"a\nb"},
	} {
		for _, text := range texts {
			if _, err := parseKeys(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %v, want %q", text, err, want)
			}
		}
	}
}
