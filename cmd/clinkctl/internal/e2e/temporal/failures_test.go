//go:build integration && !slim && unix

package temporal_test

import (
	"strings"
	"testing"
)

func TestDetachedFailureIsVisible(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	id := c.detach("k", "--from", c.url("absent.csv"))
	c.await("the workflow to fail", func() bool { return strings.Contains(c.history(id), "WORKFLOW_EXECUTION_FAILED") })
	contains(t, c.history(id), "clinkctl status orders --state "+c.url("state"))
	c.clinkctl("status", "orders", "--state", c.url("state")).Exits(0, "").Prints("failed", "absent.csv")
	c.clinkctl("status", "--check").Exits(1, "clinkctl history orders --state "+c.url("state")).Prints("never committed: orders k")
	c.run("k").Exits(0, "")
	c.clinkctl("status", "--check", "--failed-keys").Exits(0, "")
	if left := c.list("state/orders/monitoring/attempts/", ""); len(left) > 0 {
		t.Errorf("records remain: %v", left)
	}
}

func TestAttachedClientChecksItsOwnRequest(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][2][]string{
		"overwrite": {{"--overwrite"}, {"--overwrite"}},
		"fail":      {nil, {"--on-source-change", "fail"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1)
			from := []string{"--from", c.url("*.csv")}
			reached, release := c.hold(nthPut(1, "/unit-1"))
			c.detach("k", append(flags[0], from...)...)
			reached()
			added := "9999,added\n"
			c.put("added.csv", strings.SplitAfter(c.ReadFile("orders.csv"), "\n")[0]+added)
			client := c.startRun("k", append(flags[1], from...)...)
			c.awaitLog(client, "attached to workflow")
			release()
			if name == "fail" {
				c.wait(client).Exits(4, "").Says("the source has changed", "added.csv")
			} else {
				c.wait(client).Exits(0, "").Prints("601 rows")
				c.Rows = append(c.Rows, added)
			}
			c.assertExported("k")
		})
	}
}

func TestStatusWaitsForTheNextCoordinator(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	reached, release := c.hold(nthPut(2, "/unit-1"))
	c.detach("k")
	must(t, c.workers[reached()].Cmd.Process.Kill())
	release()
	c.wait(c.workers[0])
	c.clinkctl("status", "--check").Exits(0, "").Prints("1 run in progress")
	c.clinkctl("status").Exits(0, "").Prints("waiting for a Temporal worker")
}
