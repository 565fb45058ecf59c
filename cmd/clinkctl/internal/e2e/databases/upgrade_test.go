//go:build integration

package databases

import (
	"fmt"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestPostgresUpgradeKeyRanges(t *testing.T) { testUpgradeKeyRanges(t, newPostgres) }
func TestMySQLUpgradeKeyRanges(t *testing.T)    { testUpgradeKeyRanges(t, newMySQL) }

// testUpgradeKeyRanges continues an export from the key values that a release has journaled.
func testUpgradeKeyRanges(t *testing.T, create func(*testing.T) *database) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version060, harness.Slim, func(t *testing.T, release harness.Release) {
		for _, finish := range []string{"run", "resume"} {
			t.Run(finish, func(t *testing.T) {
				const rows = 200
				db := create(t)
				db.fillWithCompositeKey(rows)
				args := db.rangeCommand("--from-table", "t", "--key", "k", "--subtasks", "1")
				db.killReleaseAfter(2, release, args...)
				kept := 10 * len(db.State().Units)

				args = append(args, "--set", "sinks.0.ndjson.timestamp_format=standard") // the upgrade step
				db.exec("UPDATE t SET version = 1")
				if finish == "resume" {
					db.call(0, "resume", db.Token())
				} else {
					db.call(0, args...)
				}
				db.assertVersions(kept, rows)

				db.LoseState()
				db.call(0, args...).Prints("already exported")
			})
		}
	})
}

// fillWithCompositeKey creates a table t of n rows, whose key has a text, a time and a number.
func (db *database) fillWithCompositeKey(n int) {
	db.T.Helper()
	values := make([]string, n)
	for i := range values {
		values[i] = fmt.Sprintf("('région %d', '2026-01-01 00:00:%02d', %d, 0)", i%2, i%7, i)
	}
	db.exec("CREATE TABLE t (region varchar(20), at "+db.timestamp+", id bigint, version bigint, PRIMARY KEY (region, at, id))",
		"INSERT INTO t VALUES "+strings.Join(values, ","))
}

// killReleaseAfter kills a release at its first request to the source after it has journaled n
// checkpoints. The proxy that does so remains the job's source.
func (db *database) killReleaseAfter(n int, release harness.Release, args ...string) {
	db.T.Helper()
	source, err := url.Parse(db.url)
	check(db.T, err)
	proxy := tcpproxy.Start(db.T, "127.0.0.1:0", source.Host)
	source.Host = proxy.Addr
	db.Env["SOURCE"] = source.String()

	victim := make(chan *harness.Process, 1)
	kill := sync.OnceFunc(func() { _ = (<-victim).Cmd.Process.Kill() }) // the exit code shows a failure
	proxy.Intercept(func([]byte) tcpproxy.Action {
		if strings.Count(db.glob(db.Path("state/*/*/journal")), `"prepared":`) < n {
			return tcpproxy.Forward
		}
		kill()
		return tcpproxy.DropRequest
	})

	db.Using(release, func() {
		p := db.Start("clinkctl", args...)
		victim <- p
		db.Wait(p).Exits(-1, "")
	})
	proxy.Intercept(nil)
}
