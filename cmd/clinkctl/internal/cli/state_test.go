package cli

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func TestStateInheritsEncryptionInSinkBucket(t *testing.T) {
	o := stateOpener{wiring: production.Wiring()}
	sinks := []plan.Sink{
		{To: "s3://lake/out", Shape: map[string]any{"kms_key": "first"}},
		{To: "s3://backup/out", Shape: map[string]any{"kms_key": "second"}},
	}
	for state, want := range map[string]string{"sink": "first", "s3://lake/state": "first", "s3://backup": "second", "s3://lake2/state": ""} {
		at, err := o.place(state, sinks)
		if got, _ := at.Shape["kms_key"].(string); err != nil || got != want {
			t.Errorf("%s: kms_key %q, error %v; want %q", state, got, err, want)
		}
	}
}

func TestLeaseWaitIsLoggedOncePerRun(t *testing.T) {
	var out strings.Builder
	log := stateOpener{log: slog.New(slog.NewTextHandler(&out, nil))}.leaseWaitLogger()
	for _, run := range []string{"a", "a", "b", "a"} {
		log(run, 5*time.Second-2)
	}
	if strings.Count(out.String(), "=5s\n") != 2 {
		t.Errorf("want one rounded line for each run, got:\n%s", &out)
	}
}
