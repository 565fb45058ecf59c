//go:build integration && !slim && unix

package temporal_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// shortLease ends the offers of an export after four seconds.
const shortLease = "--lease=2s"

// startAllowing starts a worker with an --allow list.
func (c *cluster) startAllowing(i int, list string) {
	c.Env["CLINKCTL_ALLOW"] = list
	c.startWorker(i)
	delete(c.Env, "CLINKCTL_ALLOW")
}

func TestBadWorkerFailsNoExport(t *testing.T) {
	t.Parallel()
	for reason, start := range map[string]func(*cluster){
		"does not allow env:SALT": func(c *cluster) { c.startAllowing(0, "s3://"+c.bucket) },
		"is unset or empty": func(c *cluster) {
			delete(c.Env, "SALT")
			c.startAllowing(0, "env:SALT,s3://"+c.bucket)
			c.Env["SALT"] = "PEPPER"
		},
		"does not allow s3://": func(c *cluster) { c.startAllowing(0, "s3://another") }, // not even the state
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 0)
			c.Env["SALT"] = "PEPPER"
			const where = "--where=getenv('SALT') <> ''"
			start(c)
			client := c.startRun("k0", where)
			c.awaitLog(c.workers[0], reason)
			c.startAllowing(1, "env:SALT,s3://"+c.bucket)
			c.wait(client).Exits(0, "").Says(reason)
			for i := range 3 {
				key := fmt.Sprint("k", i)
				c.run(key, where).Exits(0, "")
				c.assertExported(key)
			}
			c.clinkctl("status", "--check").Exits(0, "")
			c.clinkctl("doctor", c.Path("orders.yaml"), "--key=k9", where).Exits(0, "").Prints("it can open the source")
		})
	}
}

func TestExportFailsIfEveryWorkerDeclines(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.Env["DATABASE"] = "postgres://etl@127.0.0.1:1/shop" // no process gets as far as connecting
	job := []string{"--name=orders", "--from=env:DATABASE", "--from-table=t", "--to", c.url("out/"), "--key=k"}
	const reason = "variable DATABASE on worker"
	c.clinkctl(append([]string{"run", shortLease, "--json"}, job...)...).Exits(64, "").Says("waiting for another worker").
		Prints(`"reason": "the environment ` + reason)
	c.clinkctl("status").Exits(0, "").Prints("failed", reason)
	c.clinkctl("status", "--check").Exits(1, "clinkctl history orders --state "+c.url("state")).Prints(reason)
}

func TestDoctorAsksTheWorkers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	doctor := func(args ...string) harness.Result {
		return c.clinkctl(append([]string{"doctor", c.Path("orders.yaml"), "--key=k"}, args...)...)
	}
	doctor().Exits(4, "").Prints("none is polling the task queue")
	c.Env["SALT"] = "PEPPER"
	c.startWorker(0)
	doctor().Exits(0, "").Prints("it can open the source and the destinations")
	doctor("--where=getenv('SALT') <> ''").Exits(4, "").Prints("does not allow env:SALT")
	doctor("--temporal-namespace=absent").Exits(4, "").Prints(`no namespace "absent"`)
	if left := c.list("state/.submissions/", ""); len(left) > 0 {
		t.Errorf("doctor has left %v", left)
	}
	c.assertNothingWritten()
}

func TestStatusListsWaitingSubmissions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	c.run("k", "--timeout=2s", "--json").Exits(3, "clinkctl status --state "+c.url("state")).Prints("before any worker began the export")
	listed := c.clinkctl("status", "orders").Exits(0, "").Prints("submitted", "waiting for a Temporal worker")
	c.clinkctl("status", "--check").Exits(0, "").Prints("1 run in progress")
	id := strings.Fields(strings.Split(listed.Out, "\n")[1])[1]
	c.clinkctl("abandon", id).Exits(0, "")
	c.clinkctl("status").Exits(0, "").Prints("no runs")
	c.startWorker(0)
	c.await("the workflow to end", func() bool { return strings.Contains(c.workers[0].Err.String(), "export ended") })
	c.clinkctl("status").Exits(0, "").Prints("no runs") // which the job's next run would finish
	c.assertNothingWritten()
}
