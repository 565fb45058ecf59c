package datekey

import (
	"testing"
	"time"
)

func TestHasEnded(t *testing.T) {
	for _, c := range []struct {
		key, now string
		want     bool
	}{
		{"2026-11-30", "2026-11-29T23:59:59Z", false},
		{"2026-11-30", "2026-11-30T00:00:00Z", false},
		{"2026-11-30", "2026-12-01T00:00:00Z", true},
		{"2026-11-30", "2026-12-01T01:30:00+09:00", true}, // yesterday on the host
		{"2026-11-30", "2026-11-30T17:30:00-08:00", true}, // yesterday in UTC
		{"2026-11-30", "2026-11-30T01:30:00-08:00", false},
		{"eu-2026-11-30T06", "2026-11-30T06:59:00Z", false},
		{"2026-11", "2026-11-30T12:00:00Z", false},
	} {
		key, _ := Parse(c.key)
		now, err := time.Parse(time.RFC3339, c.now)
		if got := key.HasEnded(now); err != nil || got != c.want {
			t.Errorf("%s at %s: got %t (%v), want %t", c.key, c.now, got, err, c.want)
		}
	}
}
