//go:build integration && unix

package changes_test

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestWorkTables(t *testing.T)       { testWorkTables(t, newJob) }
func TestBinlogWorkTables(t *testing.T) { testWorkTables(t, newBinlogJob) }

// mirrored returns the names of the mirror's tables, apart from clinkctl's own.
func (j *job) mirrored() string {
	return strings.Join(j.mirror.exec(`SELECT tablename FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')
		AND tablename NOT LIKE 'clinkctl%' ORDER BY tablename COLLATE "C"`), " ")
}

func (j *twoVersionJob) requireMirrored(want string) {
	j.T.Helper()
	if got := j.mirrored(); got != want {
		j.T.Errorf("the mirror has the tables %s, want %s", got, want)
	}
}

// requireFollows checks that a change of a table reaches the mirror.
func (j *twoVersionJob) requireFollows(table string) {
	j.T.Helper()
	j.execSource("UPDATE " + table + " SET n = n + 7 WHERE id = 1")
	j.run("--wait", "1m").Exits(0, "")
	if n := j.mirror.value("SELECT n FROM " + table + " WHERE id = 1"); n != "7" {
		j.T.Errorf("the mirror of %s has n = %s, want 7", table, n)
	}
}

func testWorkTables(t *testing.T, create jobConstructor) {
	j := newTwoVersionJob(t, create, harness.Release{}, "t", "_t_gho", "__t_new", "_x_old", "secret", "_secret_del")
	j.write(`tables: "*", exclude_tables: secret`, "mirror: true")

	j.run().Exits(0, "").Says("left out", "__t_new, ", "_secret_del, ", "_t_gho, named like")
	j.requireMirrored("_x_old t")

	// The mirror already has _x_old when that comes to stand beside x.
	j.execSource("CREATE TABLE x (id int PRIMARY KEY)")
	j.requireFollows("_x_old")
	j.call("verify", "--source").Exits(0, "")

	j.write(`tables: ["*", _t_gho], exclude_tables: secret`, "mirror: true")
	j.run().Exits(0, "")
	j.requireMirrored("_t_gho _x_old t x")

	j.run("--set", "source.skip_work_tables=false").Exits(0, "")
	j.requireMirrored("__t_new _secret_del _t_gho _x_old t x")
}

// The release left out no table without defaults: 2, and with it every table that has such a name.
func TestUpgradeWithWorkTables(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version070, harness.Slim, func(t *testing.T, release harness.Release) {
		for defaults, want := range map[string]string{"1": "_t_old _x_old t", "2": "_x_old t"} {
			t.Run("defaults "+defaults, func(t *testing.T) {
				j := newTwoVersionJob(t, newJob, release, "t", "_t_old", "_x_old")
				j.callRelease("run", j.file, "--defaults", defaults).Exits(0, "")

				j.withoutNewCopy(func() {
					for table := range strings.FieldsSeq(want) {
						j.requireFollows(table)
					}
				})
				j.requireMirrored(want)
				j.call("verify", "--source").Exits(0, "")
			})
		}
	})
}
