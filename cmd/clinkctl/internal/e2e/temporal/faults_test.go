//go:build integration && !slim && unix

package temporal_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"
)

var (
	faults = flag.Int("faults", 4, "number of faults to inject")
	seed   = flag.Uint64("seed", 1, "seed for the positions of the faults")
)

const lease = 3 * time.Second

// Each fault strikes an export of its own, while a worker waits for the reply to a write.
// TestFaults kills the shared server, so it is not parallel.
func TestFaults(t *testing.T) {
	c, random := newCluster(t, 3), rand.New(rand.NewPCG(*seed, 0))
	c.Env["CLINKCTL_LEASE"] = lease.String()
	// An export makes about n writes to these paths. If batching saves some, its last write takes the fault.
	writes := []struct {
		path string
		n    int
	}{{"/journal-1/", 29}, {"/unit-", 12}, {"/journal-1/", 29}, {"/sub", 12}, {"/tasks/", 30}, {"/key-", 1}, {"/run-1", 1}, {"/result-", 1}}
	kinds := []string{"kill worker", "pause worker", "kill client", "kill server", "kill worker", "pause worker"}
	counts := map[string]int{}
	for i := range *faults {
		key := fmt.Sprint("k", i)
		kind := kinds[i%len(kinds)]
		write := writes[random.IntN(len(writes))]
		n := 1 + random.IntN(write.n)
		t.Logf("seed %d, %s: %s at write %d to %s", *seed, key, kind, n, write.path)
		match, last := nthPut(n, write.path), nthPut(1, "/result-")
		reached, release := c.hold(func(r *http.Request) bool { return strings.Contains(r.URL.Path, "/"+key+"/") && (match(r) || last(r)) })
		c.Env["CLINKCTL_STATE"] = c.url("state/" + key)
		client := c.startRun(key)
		victim := reached()
		c.awaitLog(client, "started workflow")
		c.clinkctl("gc", c.url("out/"+key+"/"), "--yes").Exits(0, "") // it must leave a live run alone
		switch worker := c.workers[victim].Cmd.Process; kind {
		case "kill worker":
			must(t, worker.Kill())
			release()
			c.startWorker(victim)
		case "pause worker": // it continues while its successor works, or after that has finished
			must(t, worker.Signal(syscall.SIGSTOP))
			time.Sleep(lease + time.Second + time.Duration(random.Int64N(int64(2*lease))))
			must(t, worker.Signal(syscall.SIGCONT))
		case "kill client":
			must(t, client.Cmd.Process.Kill())
			client = c.startRun(key)
		case "kill server":
			c.service("stop")
			release()
			c.service("start")
		}
		release()
		c.wait(client).Exits(0, "")
		c.assertExported(key)
		counts[kind]++
	}
	for _, worker := range c.workers { // let every zombie finish, then check that none did harm
		must(t, worker.Cmd.Process.Signal(syscall.SIGTERM))
		c.wait(worker).Exits(0, "")
	}
	for i := range *faults {
		key := fmt.Sprint("k", i)
		c.clinkctl("gc", c.url("out/"+key+"/"), "--yes", "--state", c.url("state/"+key)).Exits(0, "")
		c.clinkctl("verify", c.url("out/"+key+"/"), "--source", "--state", c.url("state/"+key)).Exits(0, "")
		c.assertExported(key)
	}
	t.Logf("%d faults (%v), %d tasks, %d leases: 0 of %d rows lost or duplicated",
		*faults, counts, c.tasks(), len(c.list("state/", ".beat")), *faults*len(c.Rows))
}

func (c *cluster) service(action string) {
	c.tool("../../../../../scripts/services/temporal", action, server(c.T, "CLINKCTL_TEST_TEMPORAL_DIR", "temporal"))
}

// The worker stays alive, so its coordinator has to notice the outage and release the run.
func TestLocalResumeAfterLosingTemporal(t *testing.T) {
	c := newCluster(t, 1)
	reached, release := c.hold(nthPut(2, "/unit-1"))
	c.detach("k", "--lease", lease.String())
	reached()
	c.service("stop")
	defer c.service("start")
	release()
	c.clinkctl("resume", "--wait", patience.String()).Exits(0, "")
	c.assertExported("k")
}
