//go:build integration && !slim && unix

package temporal_test

import (
	"os"
	"path"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// A coordinator waits for at most a lease for a task that is stuck on another worker.
func TestAbandonStopsWorkflow(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	occupied, releaseFirst := c.occupyFirstWorker("orders")
	client := c.startRun("k", "--lease=18s")
	occupied()

	// Only the second worker can claim a task now.
	reached, releaseSecond := c.hold(nthPut(1, "/unit-1"))
	c.startWorker(1)
	reached()
	stuck := path.Dir(c.list("state/orders/", "/claim")[0])
	releaseFirst()

	c.assertAbandoned(c.Start("clinkctl", "abandon", c.runID()), client)
	contains(t, c.history("clinkctl-orders-"+c.runID()+"-"+path.Base(stuck)), "WORKFLOW_EXECUTION_CANCEL_REQUESTED")

	releaseSecond()
	c.await("the stuck task to end", func() bool { return len(c.list(stuck+"/", "/result")) > 0 })
	c.assertNothingWritten()

	c.run("k").Exits(0, "")
	c.assertExported("k")
}

// A coordinator that is busy with a task of its own still cancels the queued ones.
func TestAbandonStopsBusyCoordinator(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	occupied, release := c.occupyFirstWorker("orders")
	client := c.startRun("k")
	occupied()

	abandon := c.Start("clinkctl", "abandon", c.runID())
	c.await("the cancellation of a task", func() bool {
		return strings.Contains(c.temporal("workflow", "list", "--query", "TaskQueue='"+c.bucket+"'"), "Canceled")
	})
	release()

	c.assertAbandoned(abandon, client)
}

// assertAbandoned waits for the abandon command and for the export's client.
func (c *cluster) assertAbandoned(abandon, client *harness.Process) {
	c.T.Helper()
	c.wait(abandon).Exits(0, "").Prints("was aborted")
	c.wait(client).Exits(1, "").Says("abandon")
	c.assertNothingWritten()
}

// Stopping a client leaves its workflow running, so the corrected command says how to stop that.
func TestCorrectedCommandNamesTheRunningWorkflow(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	reached, release := c.hold(nthPut(1, "/unit-1"))
	client := c.startRun("k", "--lease=18s")
	reached()
	wrong := c.runID()
	must(t, client.Cmd.Process.Signal(os.Interrupt))
	c.wait(client).Says("clinkctl abandon orders")

	c.run("k", "--to", c.url("right/")).Exits(0, "").Says("still running on Temporal", "clinkctl abandon "+wrong)
	abandon := c.Start("clinkctl", "abandon", "orders")
	c.awaitLog(abandon, "stopping the run's workflow")
	c.await("the request to stop", func() bool { return len(c.list("state/.submissions/", "/stop")) > 0 })
	release()

	c.wait(abandon).Exits(0, "").Prints("was aborted")
	if files := c.list("out/", ".csv"); len(files) > 0 {
		t.Errorf("the wrong destination has %v", files)
	}
}
