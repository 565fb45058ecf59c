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

func TestOverwriteWithoutDeleting(t *testing.T) {
	for server, upload := range map[string]string{"BLIND": "direct", "PUTONLY": "direct", "DROPBOX": "rename"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			p := newUploader(t, server, "", upload)
			p.WriteFile("job.yaml", strings.Replace(p.ReadFile("job.yaml"), p.JobLines[0], "", 1))
			names := []string{"--format", "csv", "--set", "sinks.0.file_name=O_{part}.dat", "--marker", "O_{part}.done"}
			p.run("1", names...).Exits(0, "")
			p.run("1", append(names, "--overwrite")...).Exits(0, "").Says("forbids deleting a replaced file", "O_1.dat")
			p.assertRows(2)
			if !p.has("O_2.done") {
				t.Error("the correction has no trigger")
			}
		})
	}
}

func TestTriggerNeverAnnouncesPartialFile(t *testing.T) {
	for marker, flags := range map[string]string{"stock.done": "--key 2 --replace ours", "{key}.done": "--key 1 --overwrite", "{run}.done": "--key 1 --overwrite"} {
		t.Run(marker[1:4], func(t *testing.T) {
			t.Parallel()
			p := newUploader(t, "NORENAME", "stock.csv", "direct")
			p.run("1", "--marker", marker).Exits(0, "")
			p.WriteFile("orders.csv", harness.Header+"1,a\n")
			p.Call(intercepting(func(r sftptest.Request, send func() error) error {
				if r.Writes() && len(p.leftovers()) != 1 {
					t.Errorf("during the upload, the inbox has %q", p.leftovers())
				}
				return send()
			}), append([]string{"run", p.job, "--marker", marker}, strings.Fields(flags)...)...).Exits(0, "")
			p.assertFile("stock.csv", harness.Header+"1,a\n")
			if len(p.leftovers()) != 2 {
				t.Errorf("the inbox has %q", p.leftovers())
			}
		})
	}
}

func TestTriggerThatCannotBeWithdrawn(t *testing.T) {
	t.Parallel()
	p := newUploader(t, "PUTONLY", "stock.csv", "direct")
	p.run("1", "--replace", "ours", "--marker", "{key}.done").Exits(64, "").Says("use a fixed name")
	p.restock("1", "1,a\n", "--marker", "stock.done")
	p.WriteFile("orders.csv", harness.Header+"1,b\n")
	p.run("2", "--replace", "ours", "--marker", "stock.done").Says("once the receiver has removed it")
	p.assertFile("stock.csv", harness.Header+"1,a\n")
	must(t, os.Remove(p.Local+"/stock.done"))
	p.restock("2", "1,b\n", "--marker", "stock.done")
	p.assertInbox("stock.csv", "stock.done")
}

// readDatabase makes the job a query that returns one row for every key.
func (p *partner) readDatabase() {
	db, err := sql.Open("sqlite", p.Path("shop.db"))
	must(p.T, err)
	defer db.Close()
	_, err = db.Exec("CREATE TABLE t (id INTEGER, day TEXT); INSERT INTO t VALUES (1, '')")
	must(p.T, err)
	query := fmt.Sprintf("%q, query: 'SELECT id FROM t WHERE day <> {key}'", "sqlite://"+p.Path("shop.db"))
	p.WriteFile("job.yaml", strings.Replace(p.ReadFile("job.yaml"), fmt.Sprintf("%q", p.Path("orders.csv")), query, 1))
}

func TestSpoolInDoubtNeedsNoSource(t *testing.T) {
	for _, spool := range []string{"intact", "damaged"} {
		t.Run(spool, func(t *testing.T) {
			t.Parallel()
			p := newUploader(t, "BLIND", "o.csv", "direct")
			p.readDatabase()
			p.Env["KILL_AT"] = "2"
			p.Wait(p.Start("clinkctl-victim", "run", p.job, "--key", "1", "--marker", "o.done")).Exits(-1, "")
			p.collect()
			p.call("resume", p.Token()).Exits(4, "").Says("resume " + p.Token() + " --rebuild")
			if spool == "damaged" {
				must(t, os.Truncate(p.spools()[0], 1))
				p.call("resume", p.Token(), "--rebuild").Says("missing or damaged", "--as lost")
				p.call("resolve", p.Token(), "--all", "--as", "lost", "--reason", "damaged").Exits(0, "")
				p.assertInbox()
				p.run("1", "--overwrite", "--marker", "o.done").Exits(0, "")
			} else {
				p.call("resume", p.Token(), "--rebuild").Exits(0, "")
			}
			p.assertFile("o.csv", "id\n1\n")
			p.assertInbox("o.csv", "o.done")
		})
	}
}

func TestUnfinishedDayIsOverwritten(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "INBOX", "{key}.csv", true)
	p.readDatabase()
	p.run("2099-01-01").Exits(64, "").Says("has not ended", "add --overwrite")
	p.run("2099-01-01", "--overwrite").Exits(0, "")
	p.run("2099-01-01", "--again", "1").Exits(64, "").Says("--overwrite")
	p.run("2099-01-01", "--overwrite").Exits(0, "")
}
