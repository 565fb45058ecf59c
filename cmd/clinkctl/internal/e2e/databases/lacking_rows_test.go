//go:build integration

package databases

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestPostgresNewPolicyStopsAKey(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	role, url := db.newRole()
	db.fill(5)
	db.exec("GRANT SELECT ON t TO " + role)

	var jobs [][]string
	for name, job := range map[string][]string{
		"flat":  {"--from-table", "t", "--to", db.Path("flat") + "/"},
		"daily": {"--from-table", "t", "--to", db.Path("daily") + "/dt={key}/"},
		"many":  {"--from-tables", "*", "--to", db.Path("many") + "/{table}/dt={key}/"},
	} {
		jobs = append(jobs, slices.Concat([]string{"run", "--name", name, "--from", url, "--format", "ndjson"}, job, []string{"--key"}))
	}
	runAll := func(code int, says string, args ...string) {
		t.Helper()
		for _, job := range jobs {
			db.call(code, slices.Concat(job, args)...).Says(says)
		}
	}

	runAll(0, "", "2026-11-01")
	db.exec("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
	runAll(0, "", "2026-11-01")
	runAll(64, policyRefusal, "2026-11-02")
	db.LoseState()
	runAll(64, policyRefusal, "2026-11-02")

	db.exec("ALTER ROLE " + role + " BYPASSRLS")
	runAll(0, "", "2026-11-02")
	equal(t, len(versionsIn(t, db.glob(db.Path("many/t/dt=2026-11-02/*.ndjson")))), 5)

	db.exec("ALTER ROLE " + role + " NOBYPASSRLS")
	runAll(0, "", "2026-11-03", acceptPolicy)
}

// newGrantedTables returns a source with the tables t and u, and the user who may read them.
func newGrantedTables(t *testing.T) (*database, string) {
	t.Parallel()
	db := newMySQL(t)
	db.fill(5)
	db.exec("CREATE TABLE u (id int)", "INSERT INTO u VALUES (1)")
	db.asUser("SELECT ON t")
	user, _, _ := strings.Cut(strings.TrimPrefix(db.url, "mysql://"), ":")
	db.exec("GRANT SELECT ON u TO " + user)

	db.Env["SOURCE"] = db.url
	return db, user
}

func TestMySQLDatedDirectoryThatLacksATable(t *testing.T) {
	db, user := newGrantedTables(t)
	export := func(code int, key string) harness.Result {
		return db.call(code, "export", "env:SOURCE", db.Path("lake")+"/{key}/{table}/", "--from-tables", "*", "--key", key)
	}
	export(0, "2026-11-01")
	db.exec("REVOKE SELECT ON u FROM " + user)
	export(4, "2026-11-02")
	db.exec("GRANT SELECT ON u TO " + user)
	export(4, "2026-11-03").Says("key 2026-11-02: the export lacks a table", "it lacks u")
	export(4, "2026-11-04").Says("key 2026-11-02: the export lacks a table")
}

func TestMySQLKeysThatLackATable(t *testing.T) {
	db, user := newGrantedTables(t)
	db.WriteFile("job.yaml", `{source: {path: "env:SOURCE", tables: "*"},
		sinks: [{to: "`+db.Path("lake")+`/{table}/dt={key}/", format: ndjson}]}`)
	job := db.Path("job.yaml")
	db.call(0, "run", job, "--key", "2026-11-01")
	db.exec("REVOKE SELECT ON u FROM " + user)
	db.call(4, "run", job, "--key", "2026-11-02")
	db.call(4, "run", job, "--key", "2026-11-03")
	db.exec("GRANT SELECT ON u TO " + user)

	const finding = "keys 2026-11-02, 2026-11-03: the export lacks a table"
	db.call(4, "run", job, "--key", "2026-11-04").Says(finding, "it lacks u")
	db.call(4, "run", job, "--key", "2026-11-02").Prints("already exported")
	db.call(4, "status", "--check", job).Prints(finding)
	db.call(4, "verify", job)

	db.LoseState()
	r := db.call(4, "run", job, "--key", "2026-11-05").Says(finding)
	repair := regexp.MustCompile("run `(clinkctl run [^`]*)`").FindStringSubmatch(r.Err)[1]
	db.Wait(db.Start("sh", "-c", repair)).Exits(0, "")
	equal(t, strings.Count(db.glob(db.Path("lake/u/dt=2026-11-0[23]/*.ndjson")), `{"id":1}`), 2)
	db.call(0, "run", job, "--key", "2026-11-06")
	db.call(0, "status", "--check", "--failed-keys", job)
}
