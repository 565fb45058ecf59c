package attempts

import (
	"fmt"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func requestTo(to, key string) Request {
	return Request{Plan: plan.Plan{Name: "j", Sinks: []plan.Sink{{To: to}}}, Key: key}
}

// assertMissing checks the keys of each of the job's findings.
func (l Log) assertMissing(t *testing.T, want string) {
	t.Helper()
	var keys [][]string
	for _, f := range l.Open(Query{Job: "j"}, l.read(t, Query{})).Findings {
		keys = append(keys, f.Keys)
	}
	if got := fmt.Sprint(keys); got != want {
		t.Errorf("the missing keys are %s, want %s", got, want)
	}
}

func TestKeysOfALostHost(t *testing.T) {
	l := newLog(t)
	l.Store.Process.Host = "lost"
	defer l.Announce(requestTo("/out", "a"), []string{"a", "b", "c"}, "")()

	other := newLog(t)
	other.Store.FS = l.Store.FS
	other.assertMissing(t, "[]")
	other.Store.Retry.Now = func() time.Time { return l.Store.Retry.Now().Add(heartbeatLifetime) }
	other.assertMissing(t, "[[a b c]]")

	// Another job with the same name does not export these keys.
	succeed := func() []outcome.Result { return []outcome.Result{{}} }
	other.Run(requestTo("/out", "a"), succeed)
	other.Run(requestTo("/elsewhere", "b"), succeed)
	other.assertMissing(t, "[[b c]]")

	// A later command takes the keys over, so that each is reported once.
	done := other.Announce(requestTo("/out", "b"), []string{"b", "c", "d"}, "")
	other.assertMissing(t, "[]")
	done()
	other.assertMissing(t, "[[b c d]]")

	// A failed key has a finding of its own, but a stopped one also stays with the rest.
	other.Run(requestTo("/out", "b"), func() []outcome.Result { return []outcome.Result{outcome.FailedResult(cause.Refused)} })
	other.Run(requestTo("/out", "c"), func() []outcome.Result { return []outcome.Result{outcome.FailedResult(cause.Stopped)} })
	other.assertMissing(t, "[[b c] [c d]]")
}
