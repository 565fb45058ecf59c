package csv

import (
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestTimestampFormat(t *testing.T) {
	schema := formattest.ParseSchema("a:timestamp b:timestamptz_ns c:date d:list<timestamptz>")
	rows := formattest.Of(schema, []string{"2026-11-30 13:30:00", "2026-11-30 13:30:00.000000001+01:00", "2026-11-30", `["2026-11-30 13:30:00Z"]`})

	for pattern, want := range map[string]string{
		"iso8601":    `2026-11-30T13:30:00,2026-11-30T12:30:00.000000001Z,2026-11-30,"[""2026-11-30T13:30:00Z""]"`,
		"%b %d, %Hh": `"Nov 30, 13h","Nov 30, 12h",2026-11-30,"[""Nov 30, 13h""]"`,
	} {
		f := mustNew(t, options{"timestamp_format": pattern, "header": false})
		got, err := formattest.Encode(f, format.Target{Schema: schema}, rows)
		if err != nil || string(got) != want+"\n" {
			t.Errorf("%s: got %q, %v; want %q", pattern, got, err, want)
		}
	}
}
