package capture

import (
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/logstatus"
)

func TestNearsExpiry(t *testing.T) {
	now := time.Unix(1e9, 0)
	for expires, want := range map[time.Time]bool{{}: false, now.Add(time.Hour): false, now.Add(time.Minute): true, now.Add(-time.Hour): true} {
		status := &logstatus.Status{Retention: &logstatus.Retention{Expires: expires}}
		if got := nearsExpiry(status, now); got != want {
			t.Errorf("a log that expires at %v: got %t, want %t", expires, got, want)
		}
	}
}
