//go:build integration && !slim && unix

package temporal_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var histories = flag.String("histories", "", "directory to add the releases' workflow histories to, for TestReplay")

// TestUpgrade replaces the only worker in the middle of an export that a release has submitted.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	harness.EachRelease(t, harness.Full, func(t *testing.T, release harness.Release) {
		c := newCluster(t, 0)
		c.Env["CLINKCTL_LEASE"] = lease.String()
		reached, proceed := c.hold(nthPut(3, "/unit-1"))
		c.Using(release, func() {
			c.startWorker(0)
			c.detach("k")
		})
		reached()
		must(t, c.workers[0].Cmd.Process.Kill())
		proceed()
		attached := c.startRun("k")
		c.awaitLog(attached, "attached to workflow")
		c.startWorker(0)
		c.wait(attached).Exits(0, "")
		c.assertExported("k")
		if runs := c.list("state/orders/", "/journal-1/000001"); len(runs) != 1 {
			t.Errorf("the new worker started over: %v", runs)
		}
		c.run("k", "--format", "ndjson").Exits(64, "").Says("different job configuration")
		if *histories != "" {
			recordHistories(t, release)
		}
	})
}

// recordHistories stores the histories of an export that only the release has worked on.
func recordHistories(t *testing.T, release harness.Release) {
	c := newCluster(t, 0)
	var export string
	c.Using(release, func() {
		export = c.detach("k")
		c.startWorker(0)
	})
	c.temporal("workflow", "result", "--workflow-id", export)
	for kind, id := range map[string]string{"export": export, "task": fmt.Sprintf("clinkctl-orders-%s-1", c.runID())} {
		name := filepath.Join(*histories, release.Commit+"-"+kind+".json")
		if _, err := os.Stat(name); err == nil {
			continue
		}
		var history any
		must(t, json.Unmarshal([]byte(c.temporal("workflow", "show", "--workflow-id", id, "--output", "json")), &history))
		removeHostNames(history)
		data, err := json.Marshal(history)
		must(t, err)
		must(t, os.WriteFile(name, append(data, '\n'), 0o644))
	}
}

func removeHostNames(v any) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			removeHostNames(element)
		}
	case map[string]any:
		delete(v, "identity")
		if v["kind"] == "TASK_QUEUE_KIND_STICKY" {
			v["name"] = "sticky"
		}
		for _, field := range v {
			removeHostNames(field)
		}
	}
}
