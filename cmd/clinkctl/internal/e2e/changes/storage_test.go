//go:build integration

package changes_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// schemaWithBase returns a busy table t, and enough quiet ones for plans to be stored as deltas.
func schemaWithBase() string {
	schema := threeRows + ";"
	for i := range 15 {
		schema += fmt.Sprintf("CREATE TABLE q%d (id int PRIMARY KEY); INSERT INTO q%[1]d VALUES (1);", i)
	}
	return schema
}

func (c *copier) updateAndRun(runs int) {
	c.T.Helper()
	for range runs {
		c.from.query("UPDATE t SET version = version + 1")
		c.run().Exits(0, "")
	}
}

func (c *copier) pruneNextWeek() harness.Result {
	w := production.Wiring()
	w.Now = func() time.Time { return time.Now().Add(7 * 24 * time.Hour) }
	return c.Call(w, "gc", "copy", "--prune", "--keep-journals=1d", "--yes")
}

func TestSQLMirrorPrunes(t *testing.T) {
	eachServer(t, func(t *testing.T, kind string) {
		c := newCopier(t, onPostgres, kind, mirroring, schemaWithBase())
		c.updateAndRun(3)
		must(t, os.CopyFS(c.Path("old-state"), os.DirFS(c.Path("state"))))
		c.pruneNextWeek().Exits(0, "").Prints("runs up to")
		const count = "SELECT count(*) FROM clinkctl_metadata"
		records := c.to.query(count)

		c.updateAndRun(2)
		c.pruneNextWeek().Exits(0, "")
		c.to.expect(count, records...)
		if kind == onPostgres {
			c.to.expect("SELECT count(*) FROM clinkctl_commits WHERE target = 't'", "2") // the first copy and the last run
		}

		for _, command := range []string{"verify copy", "history copy", "status --check"} {
			c.Call(production.Wiring(), strings.Fields(command)...).Exits(0, "")
		}
		for _, state := range []string{"old-state", "new-state"} {
			c.from.query("UPDATE t SET version = version + 1")
			c.Call(production.Wiring(), append(c.arguments("run"), "--state", c.Path(state))...).Exits(0, "")
		}
		assertSettled(t, c.verify().Exits(0, ""))
	})
}

func TestPruneAdvisesAGrant(t *testing.T) {
	eachServer(t, func(t *testing.T, kind string) {
		c := newCopier(t, onPostgres, kind, mirroring, threeRows)
		c.only("t", "")
		c.updateAndRun(2)

		user := c.from.pg.name + "_pruner"
		if kind == onPostgres {
			c.to.query("CREATE USER " + user + " PASSWORD 'test-secret'; GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO " + user)
		} else {
			c.to.query("CREATE USER " + user + " IDENTIFIED BY 'test-secret'; GRANT SELECT, INSERT, UPDATE ON * TO " + user)
		}
		c.Env["COPY"] = strings.Replace(c.to.url, "clink:", user+":", 1)

		refused := c.pruneNextWeek()
		grant := regexp.MustCompile(`GRANT DELETE [^;]*;`).FindString(refused.Err)
		if refused.Code == 0 || grant == "" {
			t.Fatalf("exit %d without a GRANT: %s", refused.Code, refused.Err)
		}
		c.to.query(grant)
		c.pruneNextWeek().Exits(0, "").Prints("runs up to")
		c.Call(production.Wiring(), "verify", "copy").Exits(0, "")
	})
}

// Without the state, the position is only in the release's base plan and the delta against it. The
// rows of its freshness table must go on advancing.
func TestUpgradeWithBasePlanAndFreshness(t *testing.T) {
	eachServer(t, func(t *testing.T, kind string) {
		harness.EachReleaseSince(t, harness.Version060, harness.Slim, func(t *testing.T, release harness.Release) {
			c := newCopier(t, onPostgres, kind, mirroring, schemaWithBase())
			c.Using(release, func() {
				c.Wait(c.Start("clinkctl", c.arguments("run")...)).Exits(0, "")
				c.from.query("UPDATE t SET version = version + 1")
				c.Wait(c.Start("clinkctl", c.arguments("run")...)).Exits(0, "")
			})
			c.to.expect("SELECT count(*) FROM clinkctl_metadata WHERE name LIKE '%base-%'", "1")
			c.to.expect("SELECT state, count(*) FROM clinkctl_freshness GROUP BY state", "following 16")

			c.LoseState()
			c.from.query("DELETE FROM t WHERE id = 1")
			upgraded := c.from.query("SELECT now() AT TIME ZONE 'UTC'")[0]
			c.run().Exits(0, "").Prints(" 1 row")

			assertSettled(t, c.verify().Exits(0, ""))
			c.to.expect("SELECT state, count(*) FROM clinkctl_freshness WHERE complete_until >= '"+upgraded+"' GROUP BY state", "following 16")
		})
	})
}
