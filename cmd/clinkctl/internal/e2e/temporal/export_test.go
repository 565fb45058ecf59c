//go:build integration && !slim && unix

package temporal_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
)

func TestExportFansOut(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.run("k", "--dry-run").Exits(0, "").Prints("fans out")
	reached, release := c.hold(nthPut(1, "/unit-1"))
	client := c.startRun("k", "--progress", "json", "--events", c.Path("events"), "--metrics-file", c.Path("metrics"))
	reached() // whoever has that task is blocked, so the others must stage the rest
	c.await("the other tasks", func() bool { return len(c.list("state/orders/", "/result")) >= 5 })
	c.clinkctl("status", "--json").Prints(`"id": "clinkctl-orders-`)
	release()
	c.wait(client).Exits(0, "").Says(`"source_bytes":12000,"bytes":12000,"rows":600,"units":12`).Prints("exported 600 rows")
	c.assertExported("k")
	c.assertFiles("k", 12)
	c.clinkctl("verify", c.url("out/k/"), "--source").Exits(0, "")
	contains(t, c.ReadFile("events"), `"begun"`, `"prepared"`, `"published"`, `"ended"`)
	contains(t, c.ReadFile("metrics"), "} 600\n")
	c.run("k").Exits(0, "").Prints("already exported")
	c.run("k", "--format", "ndjson").Exits(64, "").Says("different job configuration")
	c.run("k", "--overwrite").Exits(0, "").Prints("replaced 1 earlier export")
	c.assertExported("k")
}

func TestTasksUseTheProbedChecksum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	var parts atomic.Int64
	c.onRequest.Store(new(func(_ int, r *http.Request) {
		if strings.Contains(r.URL.Path, "/out/k/sub") && r.URL.Query().Has("partNumber") && r.Header.Get("X-Amz-Checksum-Crc32") != "" {
			parts.Add(1)
		}
	}))
	c.run("k").Exits(0, "")
	c.assertFiles("k", 12)
	if parts.Load() < 12 {
		t.Errorf("%d parts had a CRC32, want all 12", parts.Load())
	}
}

func TestClientsAttachAndWaitForWorker(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.run("k", "--detach").Exits(0, "").Says("no worker is polling").Prints("started workflow")
	leaving, staying := c.startRun("k"), c.startRun("k")
	c.awaitLog(leaving, "attached to workflow")
	c.awaitLog(staying, "attached to workflow")
	must(t, leaving.Cmd.Process.Signal(syscall.SIGINT))
	c.wait(leaving).Exits(3, "clinkctl status --state "+c.url("state")).Says("the workflow continues")
	c.startWorker(0)
	c.wait(staying).Exits(0, "")
	c.assertExported("k")
}

func TestBadDataFailsOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.put("orders.csv", strings.Replace(c.ReadFile("orders.csv"), "250,name-250-xxxxxx", "confidential,name-x", 1))
	columns := []string{"--columns", "id:int64,name:string"}
	workflows := []string{c.detach("k", columns...)}
	client := c.startRun("k", columns...)
	c.awaitLog(client, "attached")
	c.startWorker(0)
	c.wait(client).Exits(65, "").Says("orders.csv", "252", "confidential")
	c.assertNothingWritten()
	contains(t, c.history(workflows[0]), "WORKFLOW_EXECUTION_FAILED", "exit code 65")
	if c.tasks() > 6 || strings.Count(c.workers[0].Err.String(), "coordinating") != 1 {
		t.Errorf("the export was retried: %d tasks", c.tasks())
	}
	for n := range c.tasks() {
		workflows = append(workflows, fmt.Sprintf("clinkctl-orders-%s-%d", c.runID(), n+1))
	}
	for _, id := range workflows {
		history := c.history(id)
		contains(t, history, c.url("state"))
		if leak := regexp.MustCompile("confidential|name-|" + regexp.QuoteMeta(secretKey)).FindString(history); leak != "" {
			t.Errorf("the history of %s contains %q", id, leak)
		}
	}
}

func (c *cluster) temporal(args ...string) string {
	return c.tool(server(c.T, "CLINKCTL_TEST_TEMPORAL_CLI", "temporal"), append(args, "--address", c.Env["CLINKCTL_TEMPORAL"])...)
}

// history returns a workflow's history, followed by its decoded payloads.
func (c *cluster) history(id string) string {
	text := c.temporal("workflow", "show", "--workflow-id", id, "--output", "json")
	for _, m := range regexp.MustCompile(`"data":\s*"([^"]*)"`).FindAllStringSubmatch(text, -1) {
		payload, err := base64.StdEncoding.DecodeString(m[1])
		must(c.T, err)
		text += string(payload)
	}
	return text
}

func TestIndivisibleJobsRunAsOneActivity(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	for key, args := range map[string][]string{
		"file":  {"--to", c.url("out/file/all.csv")},
		"chain": {"--to", c.url("out/chain/"), "--commit", "checkpoint", "--checkpoint-rows", "200"},
	} {
		args = append([]string{"run", "--from", c.url("orders.csv"), "--key", key, "--name", key}, args...)
		c.clinkctl(append(args, "--dry-run")...).Exits(0, "").Prints("one activity")
		c.clinkctl(args...).Exits(0, "")
		c.assertExported(key)
	}
	if c.tasks() > 0 {
		t.Errorf("%d tasks ran", c.tasks())
	}
}

func TestIncrementalExport(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	args := []string{"run", "--from", c.url("*.csv"), "--to", c.url("out/all/"), "--incremental", "files", "--min-age", "0s", "--start-from", "beginning"}
	c.clinkctl(args...).Exits(0, "")
	c.clinkctl(args...).Exits(0, "").Prints("up to date")
	c.assertExported("all")
}

func TestRejectedUpFront(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	from, to := "--from="+c.url("orders.csv"), "--to="+c.url("out/")
	for want, args := range map[string][]string{
		"the state directory":   {from, to, "--state", c.Path("state")},
		"the source":            {to, "--from", c.Path("orders.csv")},
		"the destination":       {from, "--to", c.Path("out")},
		"rejects is a local":    {from, to, "--columns=id:int64", "--on-bad-row=reject", "--rejects-to", c.Path("rejects")},
		"shop.db is a local":    {to, "--from", "sqlite:" + c.Path("shop.db"), "--from-table=t"},
		"command sources":       {to, "--from-command=true", "--from-format=csv"},
		"standard input":        {to, "--from=-", "--from-format=csv"},
		"must be host:port":     {from, to, "--temporal=http://" + c.Env["CLINKCTL_TEMPORAL"]},
		"needs a server":        {from, to, "--temporal="},
		`no namespace "absent"`: {from, to, "--temporal-namespace=absent"},
	} {
		c.clinkctl(append([]string{"run", "--key=k"}, args...)...).Exits(64, "").Says(want)
	}
	if stored := c.list("state/.submissions/", ""); len(stored) > 0 {
		t.Errorf("submitted %v", stored)
	}
}

func TestWorkerUsesItsOwnCredentials(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.Env["AWS_SECRET_ACCESS_KEY"] = "wrong"
	c.startWorker(0)
	delete(c.Env, "AWS_SECRET_ACCESS_KEY")
	c.run("k", shortLease).Exits(3, "clinkctl status --state "+c.url("state")).Says("the workers cannot use the state")
}

func TestWorkerDrains(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	reached, release := c.hold(func(r *http.Request) bool { return strings.Contains(r.URL.Path, "/out/k/sub") })
	client := c.startRun("k")
	worker := c.workers[reached()]
	must(t, worker.Cmd.Process.Signal(syscall.SIGTERM))
	c.awaitLog(worker, "stopping")
	release()
	c.wait(worker).Exits(0, "")
	c.clinkctl("journal", "show", c.runID()).Exits(0, "").Prints("prepared")
	c.startWorker(0)
	c.wait(client).Exits(0, "")
	c.assertExported("k")
	if strings.Contains(c.workers[0].Err.String(), "lease to expire") {
		t.Error("the drained worker did not release the run")
	}
}

func TestPartitionTypesComeFromAllFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.put("in/shop=1/a.ndjson", `{"id":1}`+"\n")
	c.put("in/shop=x/a.ndjson", `{"id":2}`+"\n")
	c.clinkctl("run", "--from", c.url("in/*/a.ndjson"), "--to", c.url("out/"), "--source-split-bytes=9").Exits(0, "")
	var rows string
	for _, name := range c.list("out/", ".ndjson") {
		rows += c.get(name)
	}
	contains(t, rows, `"shop":"1"`, `"shop":"x"`)
	if c.tasks() != 2 {
		t.Errorf("%d tasks ran", c.tasks())
	}
}
