package timestamps_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/timestamps"
)

func TestTimestampFormats(t *testing.T) {
	for _, c := range []struct{ option, text, want string }{
		{"iso8601", "2026-11-30 13:30:05", "2026-11-30T13:30:05"},
		{"ISO8601", "2026-11-30 13:30:05.120000Z", "2026-11-30T13:30:05.120000Z"},
		{"%d.%m.%Y %H:%M", "0001-02-03 04:05:06", "03.02.0001 04:05"},
		{"%FT%T.%L%:z", "2026-11-30 13:30:05.120000Z", "2026-11-30T13:30:05.120+00:00"},
		{"%S.%f", "9999-12-31 23:59:59Z", "59.000000"},
		{"%S.%N", "2026-11-30 13:30:05.000000007Z", "05.000000007"},
		{"%s", "1969-12-31 23:59:59", "-1"},
	} {
		o := format.ReadOptions("csv", map[string]any{"timestamp_format": c.option})
		f := timestamps.ReadFormat(o)
		if err := o.Err(); err != nil {
			t.Fatal(err)
		}

		if got := string(f.Append([]byte("at "), []byte(c.text))); got != "at "+c.want {
			t.Errorf("%s of %s: got %q, want %q", c.option, c.text, got, c.want)
		}
	}
}

func TestInvalidTimestampFormats(t *testing.T) {
	for _, option := range []string{"iso", "yyyy-MM-dd", "100%%", "%Y-%q", "%Y%", "%Y\xff"} {
		o := format.ReadOptions("csv", map[string]any{"timestamp_format": option})
		timestamps.ReadFormat(o)
		if o.Err() == nil {
			t.Errorf("%q is accepted", option)
		}
	}
}
