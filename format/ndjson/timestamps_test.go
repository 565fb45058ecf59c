package ndjson

import (
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestTimestampFormat(t *testing.T) {
	schema := formattest.ParseSchema("a:timestamptz b:struct<at:list<timestamp_ns>> c:time d:json")
	rows := formattest.Of(schema, []string{"2026-11-30 23:30:00-05:00", `{"at":["2026-11-30 13:30:00.5",null]}`, "13:30:00", `"2026-11-30 13:30:00"`})

	for pattern, want := range map[string]string{
		"iso8601": `{"a":"2026-12-01T04:30:00Z","b":{"at":["2026-11-30T13:30:00.500000",null]},"c":"13:30:00","d":"2026-11-30 13:30:00"}`,
		`%d "%H"`: `{"a":"01 \"04\"","b":{"at":["30 \"13\"",null]},"c":"13:30:00","d":"2026-11-30 13:30:00"}`,
	} {
		f, err := New(map[string]any{"timestamp_format": pattern})
		if err != nil {
			t.Fatal(err)
		}

		got, err := formattest.Encode(f, format.Target{Schema: schema}, rows)
		if err != nil || string(got) != want+"\n" {
			t.Errorf("%s: got %s, %v; want %s", pattern, got, err, want)
		}
	}
}
