//go:build integration

package changes_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// newWaitingCopier returns a mirror that waits for locked tables, and has changes to export.
func newWaitingCopier(t *testing.T, kind string) *copier {
	c := &copier{Workspace: harness.NewWorkspace(t), from: newSide(t, kind), to: newSide(t, kind)}
	c.flags = "--mirror --set sinks.0." + c.to.choose("postgres", "mysql") + ".lock_timeout=1s"
	c.Env["SOURCE"], c.Env["COPY"] = c.from.url, c.to.url

	c.from.query(twoPlainTables)
	c.run().Exits(0, "")
	c.from.query("UPDATE a SET n = 7; UPDATE b SET n = 7")
	return c
}

// outlastLock runs the job while table b is locked at one end, and ends the lock once the job waits for it.
func (c *copier) outlastLock(at side, lock string) {
	holder := at.session()
	holder.run(lock)
	p := c.Start("clinkctl", c.arguments("run")...)
	awaitLog(at.t, p, "waiting for a locked table")

	c.from.query("ALTER TABLE a ADD x int") // the waiting job must not hold up a migration
	holder.run(at.choose("COMMIT", "UNLOCK TABLES"))
	if r := c.Wait(p).Exits(0, ""); strings.Contains(r.Err, "again, because") {
		c.T.Errorf("the lock has cost a copy: %s", r.Err)
	}
	c.to.expect("SELECT a.n, b.n FROM a, b", "7 7")
}

func TestPassingLockAtTheMirror(t *testing.T) {
	t.Parallel()
	c := newWaitingCopier(t, onPostgres)
	c.outlastLock(c.to, "BEGIN; CREATE INDEX ON b (n)")
}

func TestPassingLockAtTheSource(t *testing.T) {
	t.Parallel()
	c := newWaitingCopier(t, onPostgres)
	c.Env["SOURCE"] += "&options=-c%20lock_timeout=1s"
	c.outlastLock(c.from, "BEGIN; CLUSTER b USING b_pkey")
}

func TestBinlogPassingLockAtTheMirror(t *testing.T) {
	t.Parallel()
	c := newWaitingCopier(t, onMariaDB)
	c.outlastLock(c.to, "LOCK TABLES b READ")
}

// This test is not parallel, because only a global variable can shorten the source's wait.
func TestBinlogPassingLockAtTheSource(t *testing.T) {
	c := newWaitingCopier(t, onMariaDB)
	admin := c.from.session()
	admin.run("SET @timeout = @@global.lock_wait_timeout; SET GLOBAL lock_wait_timeout = 1")
	defer admin.run("SET GLOBAL lock_wait_timeout = @timeout")

	c.outlastLock(c.from, "LOCK TABLES b WRITE")
}

func TestLastingLockIsPostponedAfterTheWait(t *testing.T) {
	t.Parallel()
	c := newWaitingCopier(t, onPostgres)
	c.flags += " --set postpone_after=100ms"
	c.to.session().run("BEGIN; LOCK b IN SHARE MODE")

	c.run().Exits(4, "").Says("waiting for a locked table", "1 table is postponed")
	c.to.expect("SELECT a.n, b.n FROM a, b", "7 2")

	c.flags = "--from-tables * --table {table} --set postpone_after=1h " + mirroring
	c.run().Exits(64, "").Says("applies only to a job of many tables with")
}
