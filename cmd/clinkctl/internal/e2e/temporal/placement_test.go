//go:build integration && !slim && unix

package temporal_test

import (
	"net/url"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestWideRowsFanOut(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.startWorker(0)
	b.sql("CREATE TABLE wide (id int PRIMARY KEY, v text); ALTER TABLE wide ALTER v SET STORAGE EXTERNAL;" +
		"INSERT INTO wide SELECT g, repeat(md5(g::text), 200) FROM generate_series(1, 1000) g; ANALYZE wide")
	b.assertFannedOut(b.wait(b.start("--from-table", b.bucket+".wide", "--to", b.url("out/wide/"))).Exits(0, "").Prints("1000 rows"))
}

func TestIdleCoordinatorTakesUnclaimedTasks(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.startWorker(0)
	occupied, release := b.occupyFirstWorker("other")
	other := b.startRun("k", "--name=other")
	occupied()
	b.assertFannedOut(b.wait(b.startOne()).Exits(0, ""))
	b.balance("a", b.csvRows("a"))
	release()
	b.wait(other).Exits(0, "")
}

func TestSnapshotWaitsOutAnOutage(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	database, err := url.Parse(b.Env["DATABASE"])
	must(t, err)
	proxy := tcpproxy.Start(t, "127.0.0.1:0", database.Host)
	database.Host = proxy.Addr
	b.Env["DATABASE"] = database.String()
	b.startWorker(0)
	reached, release := b.hold(nthPut(1, "/task"))
	client := b.startAll()
	reached()
	proxy.Intercept(func([]byte) tcpproxy.Action { return tcpproxy.DropRequest })
	release()
	b.awaitLog(client, "a server is unreachable; trying again")
	b.clinkctl("status", "--check").Exits(0, "").Prints("1 run in progress")
	proxy.Intercept(nil)
	b.wait(client).Exits(0, "")
	b.assertBalanced(b.csvRows)

	proxy.Intercept(func([]byte) tcpproxy.Action { return tcpproxy.DropRequest })
	b.wait(b.startAll("--lease=2s", "--key=later")).Exits(1, "").Says("trying again")
}
