package attempts

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// newLog returns a log whose clock stands still, and fails the test if it warns.
func newLog(t *testing.T) Log {
	var warnings bytes.Buffer
	t.Cleanup(func() {
		if warnings.Len() > 0 {
			t.Error(&warnings)
		}
	})
	env := &process.Env{Random: rand.Reader, Log: slog.New(slog.NewTextHandler(&warnings, nil)),
		Retry: publish.RetryPolicy{Now: func() time.Time { return time.Unix(1796002200, 0) }}}
	return Log{&runstore.Store{Env: env, FS: vfs.NewMem(1), Dir: "/state", Ended: &sync.Map{}}}
}

func (l Log) attempt(key string, err error) {
	l.Run(Request{Plan: plan.Plan{Name: "j"}, Key: key}, func() []outcome.Result {
		if err != nil {
			return []outcome.Result{outcome.FailedResult(err)}
		}
		return []outcome.Result{{}}
	})
}

func (l Log) read(t *testing.T, q Query) []Attempt {
	t.Helper()
	q.Job = "j"
	found, err := l.Read(q)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestRecordsAreBounded(t *testing.T) {
	l := newLog(t)
	for i := range maxRecords + 5 {
		l.attempt(fmt.Sprint(i), fmt.Errorf("open postgres://u:hunter2@db/x: %s", strings.Repeat("é", maxError)))
	}
	found := l.read(t, Query{})
	last := found[len(found)-1]
	if len(found) != maxRecords || found[0].Key != "5" || found[0].Latest || !last.Latest {
		t.Errorf("%d records, from key %s to %s", len(found), found[0].Key, last.Key)
	}
	if len(last.Error) > maxError+len("...") || strings.Contains(last.Error, "hunter2") {
		t.Errorf("stored %q", last.Error)
	}
	if latest := l.read(t, Query{OnlyLatest: true}); len(latest) != 1 || latest[0].ID != last.ID {
		t.Errorf("%d latest failures", len(latest))
	}
}

func TestLostRacesAreNotFailures(t *testing.T) {
	l := newLog(t)
	for _, err := range []error{outcome.Failf(outcome.Locked, nil, "locked").Because(cause.JobLocked), fmt.Errorf("commit: %w", publish.ErrSlotLost), vfs.ErrFenced} {
		l.attempt("k", err)
	}
	if found := l.read(t, Query{}); len(found) > 0 {
		t.Errorf("recorded %+v", found)
	}
}
