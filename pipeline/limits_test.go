package pipeline_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// forgetful is a sink that deletes staged files after a while only.
type forgetful struct {
	stage.Directory
	limits stage.Limits
}

func (s forgetful) Limits(context.Context) (stage.Limits, error) { return s.limits, nil }

// The time that a sink holds what is staged must exceed run, outage and recovery; what it is goes into the label.
func TestHoldIsCompared(t *testing.T) {
	day := 24 * time.Hour
	tests := []struct {
		name          string
		hold          time.Duration
		run, downtime time.Duration
		want          string // label, or what the refusal says
	}{
		{"no end", 0, 6 * time.Hour, 36 * time.Hour, "exactly_once"},
		{"long enough", 2 * day, 6 * time.Hour, 36 * time.Hour, "exactly_once until 2026-12-02T01:00:00Z"},
		{"one day, and an outage of 36 h", day, 6 * time.Hour, 36 * time.Hour, "deletes staged files after 24h0m0s (a rule), but a run may need 43h0m0s"},
		{"exactly as long", 43 * time.Hour, 6 * time.Hour, 36 * time.Hour, "deletes staged files after 43h0m0s"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			w := newWorld(t, 1, 20)
			w.wrap = func(s stage.Sink) stage.Sink {
				return forgetful{s.(stage.Directory), stage.Limits{Hold: test.hold, HoldBy: "a rule"}}
			}
			p := w.plan()
			p.MaxRun, p.MaxDowntime = plan.Duration(test.run), plan.Duration(test.downtime)
			results := w.engine(w.mem.Process()).Run(t.Context(), p, "k", 0)
			r := results[len(results)-1]
			if refused := r.Code == outcome.Usage; refused != strings.HasPrefix(test.want, "deletes") {
				t.Fatalf("%+v", r)
			}
			if r.Code == outcome.Done && r.Label != test.want || !strings.Contains(r.Error+r.Label, test.want) {
				t.Fatalf("%+v", r)
			}
		})
	}
}
