package mysql

import (
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

func TestTimesAroundDaylightSaving(t *testing.T) {
	zone, err := parseZone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ base, text, want string }{
		{"timestamp", "2026-07-01T10:00:00Z", "2026-07-01 12:00:00"},
		{"timestamp", "2026-10-24T23:59:59Z", "2026-10-25 01:59:59"},
		{"timestamp", "2026-10-25T01:30:00Z", ""}, // the second 02:30
		{"timestamp", "2026-10-25T02:00:00Z", "2026-10-25 03:00:00"},
		{"timestamp", "2026-10-25 02:30:00", "2026-10-25 02:30:00"},
		{"timestamp", "2026-03-29 02:30:00", ""}, // skipped
		{"timestamp", "1970-01-01 00:30:00", ""},
		{"datetime", "2026-10-25T01:30:00Z", "2026-10-25 02:30:00"},
		{"datetime", "2026-03-29 02:30:00", "2026-03-29 02:30:00"},
	} {
		got, ok := (&column{base: c.base, kind: columnar.Timestamp, zone: zone}).appendTimestamp(nil, []byte(c.text))
		if ok != (c.want != "") || ok && string(got) != c.want {
			t.Errorf("%s %s: got %q, %v; want %q", c.base, c.text, got, ok, c.want)
		}
	}
}
