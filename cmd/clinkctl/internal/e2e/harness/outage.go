package harness

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/stage"
)

// SleepFunc is how a backend waits.
type SleepFunc = func(context.Context, time.Duration) error

// RemoteStore describes an object store or HDFS for OutageLaws.
type RemoteStore struct {
	Server  string // HOST:PORT
	Backend func(SleepFunc) stage.Backend
	// Locate returns the URL of a directory and the backend's options, for the server at another address.
	Locate func(address string) (dir string, options map[string]any)
}

// OutageLaws checks that a store follows the shared retry policy.
func OutageLaws(t *testing.T, store RemoteStore) {
	undisturbed := newOutageJob(t, store)
	undisturbed.run().Exits(0, "")
	requests := undisturbed.proxy.Counts().Requests

	// The first requests show that the address is right.
	const opening = 4
	for _, n := range Sample(t, requests-opening, max(1, requests/30)) {
		t.Run(fmt.Sprint("outage at request ", opening+n), func(t *testing.T) {
			j := newOutageJob(t, store)
			j.failAt(opening + n)
			j.run().Exits(0, "").Prints("6 rows")
			j.proxy.FailWhen(tcpproxy.Outage, func(tcpproxy.Counts) bool { return false })
			j.proxy.Restore()
			j.call("verify", "--deep").Exits(0, "")
		})
	}

	t.Run("explicit retries", func(t *testing.T) {
		j := newOutageJob(t, store)
		j.options["retries"] = 1
		j.failAt(opening)
		if r := j.run(); r.Code == 0 {
			t.Errorf("a single attempt has outlasted the outage: %s", r.Err)
		}
	})
}

// outageJob exports through a proxy. An outage lasts until the backend has slept for 30 seconds, which
// pass a hundred times faster.
type outageJob struct {
	*Workspace
	store   RemoteStore
	proxy   *tcpproxy.Proxy
	dir     string
	options map[string]any
	slept   atomic.Int64
}

func newOutageJob(t *testing.T, store RemoteStore) *outageJob {
	j := &outageJob{Workspace: NewWorkspace(t), store: store, proxy: tcpproxy.Start(t, "127.0.0.1:0", store.Server)}
	j.dir, j.options = store.Locate(j.proxy.Addr)
	j.dir += "/" + rand.Text() + "/"
	return j
}

func (j *outageJob) failAt(request int) {
	j.proxy.FailWhen(tcpproxy.Outage, func(c tcpproxy.Counts) bool { return c.Requests >= request })
}

func (j *outageJob) sleep(ctx context.Context, d time.Duration) error {
	if j.proxy.HasFailed() && j.slept.Add(int64(d)) >= int64(30*time.Second) {
		j.proxy.Restore()
	}
	return retry.Sleep(ctx, d/100)
}

func (j *outageJob) run() Result { return j.call("run", "--key", "k") }

func (j *outageJob) call(command string, flags ...string) Result {
	backend := j.store.Backend(j.sleep)
	options, err := json.Marshal(j.options)
	if err != nil {
		j.T.Fatal(err)
	}

	// The outage would use up the commit's own time for retries, which does not pass faster.
	j.WriteFile("orders.yaml", fmt.Sprintf("source: {path: %q}\ncommit_wait: 100ms\nsinks: [{to: %q, %s: %s}]\n", j.Path("orders.csv"), j.dir, backend.Name, options))
	return j.Call(Wiring(backend), append([]string{command, j.Path("orders.yaml")}, flags...)...)
}
