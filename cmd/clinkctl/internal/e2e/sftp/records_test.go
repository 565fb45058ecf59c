//go:build integration

package sftp_test

import (
	"database/sql"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

// newIncrementalPartner returns a job that delivers the new files in in/.
func newIncrementalPartner(t *testing.T) *partner {
	p := newPartner(t, "INBOX", "", true)
	job := strings.NewReplacer(p.JobLines[0], "incremental: files", p.Path("orders.csv"), p.Path("in/*.csv")).Replace(p.ReadFile("job.yaml"))
	p.WriteFile("job.yaml", job)
	must(t, os.Mkdir(p.Path("in"), 0o755))
	return p
}

func TestRestoredRecordsStopIncrementalJob(t *testing.T) {
	for _, repeat := range []bool{false, true} {
		p := newIncrementalPartner(t)
		deliver := func(name string) {
			p.WriteFile("in/"+name, p.ReadFile("orders.csv"))
			p.call("run", p.job).Exits(0, "")
		}
		deliver("1.csv")
		target, deliveries := p.Token(), 4
		must(t, os.CopyFS(p.Path("backup"), os.DirFS(p.Path("records"))))
		deliver("2.csv")
		must(t, os.RemoveAll(p.Path("records")))
		must(t, os.Rename(p.Path("backup"), p.Path("records")))
		if !repeat {
			target, deliveries = "now", 3
		}
		for range 2 {
			p.call("run", p.job).Exits(4, "").Says("as after a restore", "position "+p.job+" --move-to "+target+" --yes")
		}
		p.assertRows(2)
		p.call("position", p.job, "--move-to", target, "--yes").Exits(0, "")
		deliver("3.csv")
		p.assertRows(deliveries)
	}
}

func TestLostRecordsCanBeSkipped(t *testing.T) {
	t.Parallel()
	p := newIncrementalPartner(t)
	p.WriteFile("in/1.csv", p.ReadFile("orders.csv"))
	p.call("run", p.job).Exits(0, "")
	must(t, os.RemoveAll(p.Path("records")))
	p.call("run", p.job).Exits(4, "").Says("position " + p.job + " --move-to now --yes")
	p.call("position", p.job, "--move-to", "now", "--yes").Exits(0, "")
	p.call("run", p.job).Exits(0, "")
	p.assertRows(1)
}

func TestCursorContinuesFromTheState(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "", true)
	db, err := sql.Open("sqlite", p.Path("shop.db"))
	must(t, err)
	defer db.Close()
	p.WriteFile("job.yaml", fmt.Sprintf("name: orders\nsource: {path: %q, table: t}\nincremental: cursor\ncursor: id\nlag: 0s\nsinks: [{to: %q, format: csv, %s}]\n",
		"sqlite://"+p.Path("shop.db"), p.URL+"/", p.options()))
	runAfter := func(statement string) harness.Result {
		_, err := db.Exec(statement)
		must(t, err)
		return p.call("run", p.job)
	}
	runAfter("CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1), (2)").Exits(0, "")
	must(t, os.RemoveAll(p.Path("records")))
	runAfter("INSERT INTO t VALUES (3)").Exits(4, "").Says("position " + p.job + " --move-to 2 --yes")
	p.call("position", p.job, "--move-to", "2", "--yes").Exits(0, "")
	p.call("run", p.job).Exits(0, "").Prints("exported 1 row ")
}

func TestKeylessExportOutlastsItsRecords(t *testing.T) {
	for _, elsewhere := range []bool{false, true} {
		p := newPartner(t, "OPENSSH", "", elsewhere)
		p.call("run", p.job).Exits(0, "")
		p.collect() // without metadata_to, it takes the manifest too
		must(t, os.RemoveAll(p.Path("records")))
		for range 2 {
			p.call("run", p.job).Exits(0, "").Says("it was not repeated; --again 1")
		}
		p.assertRows(1)
		p.call("run", p.job, "--again", "1").Exits(0, "")
		p.assertRows(2)
	}
}

func TestResumeWithVisibleTemporaryNames(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "", true)
	p.Options["temp_name"] = "*.part"
	p.writeJob("")
	p.Env["FAULTS"] = "prepare[sftp:]=kill-after"
	p.Wait(p.Start("clinkctl-faulty", "run", p.job, "--key", "k")).Exits(-1, "")
	if left := p.leftovers(); len(left) == 0 || !strings.HasSuffix(left[0], ".part") {
		t.Fatalf("the kill has left %q", left)
	}
	p.run("k").Exits(0, "")
	p.assertRows(1)
}

func TestAgainWaitsForTheDecision(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "orders.csv", true)
	p.Call(intercepting(func(r sftptest.Request, send func() error) error {
		if !r.Renames("orders.csv") {
			return send()
		}
		must(t, os.Remove(p.Local+"/"+p.leftovers()[0]))
		return errDropped
	}), "run", p.job, "--key", "k").Exits(4, "")
	run := p.Token()
	again := func() harness.Result { return p.run("k", "--again", "1") }
	again().Exits(4, "").Says("--again was not started")
	p.assertRows(0)

	p.call("resolve", run, "--all", "--as", "lost", "--reason", "it did not arrive")
	p.run("k").Exits(4, "").Says("--again 1")
	again().Exits(0, "")
	p.assertRows(1)
	p.call("status", p.job, "--check").Exits(0, "")
}
