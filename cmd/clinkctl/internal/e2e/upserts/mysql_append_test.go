//go:build integration

package upserts

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const (
	exactlyOnce = "--guarantee=exactly_once"
	appendTable = "CREATE TABLE t (n int AUTO_INCREMENT PRIMARY KEY, v varchar(20), CHECK (v <> 'bad'))"
	appended    = "SELECT group_concat(v ORDER BY n) FROM t"
)

// newAppend returns the command that appends a, a, a third value and b in two checkpoints: in batches,
// and in the default single transaction.
func newAppend(t *testing.T, third string) (d *database, batched, exact []string) {
	d = newDatabase(t, mysql, appendTable)
	d.to = d.url(d.proxy.Addr)
	exact = d.job("t", "", "v\na\na\n"+third+"\nb\n", d.batchRows(2), "--checkpoint-rows=2")
	return d, slices.Concat(exact, []string{inBatches}), slices.Clip(exact)
}

func TestMySQLAtomicAppends(t *testing.T) {
	t.Parallel()
	t.Run("Kills", func(t *testing.T) {
		t.Parallel()
		t.Logf("-seed %d", *seed)
		atomicKills(newFixture(t, mysql(t).target), rand.New(rand.NewPCG(*seed, 0)), true)
	})
	t.Run("Resume", func(t *testing.T) {
		d, _, exact := newAppend(t, "third-row")
		d.killAt("third-row", exact...)
		d.killAt("third-row", "resume")
		d.assert(appended, "NULL")
		p, action := d.pauseAfter("third-row", "COMMIT", "resume")
		action <- tcpproxy.DropReply
		d.ends(0, p)
		d.assert(appended, "a,a,third-row,b")
		d.exits(0, "status", "--json").Prints(`"exactly_once"`)
	})
	t.Run("TwoProcesses", func(t *testing.T) {
		d, _, exact := newAppend(t, "third-row")
		first, action := d.pause("third-row", append(exact, "--verbose")...)
		second, other := d.pause("START TRANSACTION", append(exact, "--state", d.Path("other"), "--wait=1m")...)
		d.assert(appended, "NULL")
		other <- tcpproxy.Forward
		action <- tcpproxy.Forward
		d.ends(0, first).Prints("guarantee: exactly_once")
		d.ends(0, second)
		d.assert(appended, "a,a,third-row,b")
	})
	for _, flag := range []string{"Added", "Removed"} {
		t.Run("Flag"+flag, func(t *testing.T) {
			d, before, after := newAppend(t, "third-row")
			if flag == "Removed" {
				before, after = after, before
			}
			d.killAt("third-row", before...)
			d.exits(0, after...)
			d.exits(0, after...).Prints("already")
			d.loseState()
			d.exits(0, after...).Prints("already")
			d.assert(appended, "a,a,third-row,b")
		})
	}
	t.Run("RejectedRow", func(t *testing.T) {
		d, batched, exact := newAppend(t, "bad")
		d.exits(65, exact...).Says("in.csv:4:")
		d.assert(appended, "NULL")
		d.exits(4, batched...)
		d.assert(appended, "a,a")
		d.WriteFile("in.csv", "v\na\na\ngood\nb\n")
		d.exits(0, exact...)
		d.assert(appended, "a,a,good,b")
		d.exits(0, d.job("t", "", "v\nbad\nc\n", "--on-constraint=reject", "--max-rejects=1", "--rejects-to", d.Path("rejects"))...)
		d.assert(appended, "a,a,good,b,c")
	})
	t.Run("CommitPerCheckpoint", func(t *testing.T) {
		d, _, exact := newAppend(t, "third-row")
		exact = append(exact, "--commit=checkpoint")
		d.killAt("third-row", exact...)
		d.assert(appended, "a,a")
		d.loseState()
		d.exits(0, exact...)
		d.assert(appended, "a,a,third-row,b")
	})
	t.Run("DatabaseSource", func(t *testing.T) {
		d, _, _ := newAppend(t, "")
		d.sql("CREATE TABLE s LIKE t; ALTER TABLE t MODIFY n int, DROP PRIMARY KEY; INSERT INTO s VALUES (1, 'a'), (2, 'second-row')")
		d.Env["SOURCE"] = d.url(d.address)
		job := func(flags ...string) []string {
			return append([]string{"run", "--from=env:SOURCE", "--from-table=s", "--to=env:TARGET", "--table=t", d.batchRows(1)}, flags...)
		}
		staging := "--staging=" + d.Path("staging")
		d.exits(64, job("--key=k", exactlyOnce)...).Says("set staging")
		cursor := slices.Clip(job("--name=cursor", "--incremental=cursor", "--cursor=n", "--lag=0s", staging))
		for _, args := range [][]string{job("--key=k", staging), cursor} {
			d.sql("DELETE FROM t; DROP TABLE IF EXISTS clinkctl_metadata")
			d.loseState()
			d.killAt("second-row", args...)
			d.assert(appended, "NULL")
			d.loseState()
			d.exits(0, args...)
			d.assert(appended, "a,second-row")
		}
		d.sql("INSERT INTO s VALUES (3, 'c')")
		d.exits(0, append(cursor, inBatches)...).Prints("at least once")
		d.sql("INSERT INTO s VALUES (4, 'd')")
		d.exits(0, append(cursor, "--json")...).Prints(`"guarantee": "exactly_once`)
		d.assert(appended, "a,second-row,c,d")
	})
	t.Run("SQLJob", func(t *testing.T) {
		d, _, _ := newAppend(t, "bad")
		d.WriteFile("job.sql", fmt.Sprintf(`CREATE TABLE s (v STRING) WITH (connector='file', path='%s');
			CREATE TABLE t (v STRING) WITH (connector='mysql', path='env:TARGET', table='t', delivery_guarantee='exactly_once');
			INSERT INTO t SELECT v FROM s`, d.Path("in.csv")))
		d.exits(65, "run", d.Path("job.sql"), d.batchRows(1))
		d.assert(appended, "NULL")
	})
	t.Run("Checks", func(t *testing.T) {
		d, _, _ := newAppend(t, "c")
		job := d.Path("job.yaml")
		d.WriteFile("job.yaml", fmt.Sprintf("guarantee: exactly_once\nsource: {path: %q}\nsinks: [{to: 'env:TARGET', table: t}]", d.Path("in.csv")))
		d.exits(0, "doctor", job).Prints("guarantee: exactly_once")
		d.exits(0, "run", job, "--key=1")
		d.exits(0, "verify", job)
		d.sql("ALTER TABLE t ENGINE = MyISAM")
		d.exits(4, "doctor", job).Prints("InnoDB")
		d.WriteFile("in.csv", "v\nd\n")
		d.exits(64, "run", job, "--key=2").Says("InnoDB")
		d.assert(appended, "a,a,c,b")
		d.sql("DELETE FROM clinkctl_metadata WHERE name LIKE 'receipt/%'")
		d.exits(4, "verify", job)
	})
}
