//go:build integration

package upserts

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// violationSuite tests what the recovery from a rejected row needs of a server.
func violationSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Run("CorrectedSource", func(t *testing.T) { correctedSource(t, server, "Keyed") })
	t.Run("ChangedKeysAreNotRepeated", func(t *testing.T) { changedKeysAreNotRepeated(t, server) })
	t.Run("KilledWhileRetracting", func(t *testing.T) { killedWhileRetracting(newDatabase(t, server, "SELECT 1")) })
	t.Run("Queue", func(t *testing.T) {
		d := newDatabase(t, server, checked)
		var jobs []*harness.Process
		for i := range 4 {
			name := fmt.Sprint("in", i, ".csv")
			d.WriteFile(name, fmt.Sprintf("id,v\n%d,1\n1%[1]d,1\n", i))
			jobs = append(jobs, d.Start("clinkctl", "run", "--from", d.Path(name), "--to", d.to, "--table", d.schema+".t", "--mode=upsert", "--primary-key=id", "--queue", d.batchRows(1)))
		}
		for _, p := range jobs {
			d.ends(0, p)
		}
		d.assert("SELECT sum(v) FROM t", "8")
	})
}

func TestMySQLAppendInBatchesIsNotRepeatedAfterAViolation(t *testing.T) {
	d := newDatabase(t, mysql, "CREATE TABLE t (id int, v int, CONSTRAINT positive CHECK (v >= 0))")
	job := d.job("t", "", numbered(9, 1, 5), d.batchRows(2), inBatches, "--checkpoint-rows=3")
	d.exits(4, job...).Says("in.csv:6:")
	d.WriteFile("in.csv", numbered(9, 2, 0))
	d.exits(4, job...).Says("has appended 4 rows", "--rebuild")
	d.WriteFile("in.csv", numbered(9, 1, 8))
	d.exits(4, job...).Says("in.csv:9:")
	d.WriteFile("in.csv", numbered(9, 1, 0))
	d.exits(0, job...)
	d.assert("SELECT count(*), sum(v) FROM t", "9|9")
	d.Verify("job")

	job = d.job("t", "", numbered(3, 5, 3), d.batchRows(2), inBatches)
	d.exits(4, job...)
	d.WriteFile("in.csv", numbered(3, 5, 0))
	d.sql("DELETE FROM t WHERE v = 5")
	_, hint, _ := strings.Cut(d.exits(4, job...).Err, "run `clinkctl resume ")
	d.exits(0, "resume", strings.Fields(hint)[0], "--rebuild")
	d.assert("SELECT count(*), sum(v) FROM t", "12|24")
}

var retractionStep = flag.Int64("retraction-step", 171, "kill a retraction at every such request")

// killedWhileRetracting kills the command that follows a correction. A MySQL table is appended to in
// batches, and has no key, so that a repeated row shows.
func killedWhileRetracting(d *database) {
	key, primary := "", ""
	if d.backend == "postgres" {
		key, primary = "id", "PRIMARY KEY"
	}
	d.to = d.url(d.proxy.Addr)
	for at, killed := *retractionStep/2+1, true; killed; at += *retractionStep {
		table := fmt.Sprint("t", at)
		d.sql(fmt.Sprintf("CREATE TABLE %s (id int %s, v int CHECK (v >= 0))", table, primary))
		job := d.job(table, key, numbered(5, 1, 4), d.batchRows(2), "--set=sinks.1.to="+d.Path(table))
		job[1] = "--name=" + table
		if d.backend == "mysql" {
			job = append(job, inBatches)
		}
		d.exits(4, job...)
		d.WriteFile("in.csv", numbered(5, 1, 0))
		var seen atomic.Int64
		process := make(chan *harness.Process, 1)
		d.proxy.Intercept(func([]byte) tcpproxy.Action {
			if seen.Add(1) == at {
				_ = (<-process).Cmd.Process.Kill()
			}
			return tcpproxy.Forward
		})
		p := d.Start("clinkctl", job...)
		process <- p
		killed = d.Wait(p).Code == -1
		d.proxy.Intercept(nil)
		if at%2 == 0 {
			d.loseState()
		}
		d.exits(0, append(job, "--wait=1m")...)
		d.assert("SELECT count(*), sum(v) FROM "+table, "5|5")
		if names, _ := filepath.Glob(d.Path(table + "/sub*")); len(names) != 1 {
			d.T.Fatalf("killed at request %d: published %v", at, names)
		}
		d.Verify(d.Path(table))
		d.Verify(d.to, "--table", d.schema+"."+table)
		d.T.Logf("killed at request %d: %v", at, killed)
	}
}
