//go:build integration

package databases

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	policyWarning = "row-level security applies"
	policyRefusal = "policy now applies"
	acceptPolicy  = "--accept-row-security"
)

// newRole creates a PostgreSQL role without privileges, and returns its name and URL.
func (db *database) newRole() (name, url string) {
	name = uniqueName()
	db.exec("CREATE ROLE " + name + " LOGIN PASSWORD '" + password + "'")
	db.T.Cleanup(func() { db.exec("DROP OWNED BY "+name+" CASCADE", "DROP ROLE "+name) })
	return name, strings.Replace(db.url, "clink:", name+":", 1)
}

func lacks(t *testing.T, r harness.Result, text string) {
	t.Helper()
	if strings.Contains(r.Out+r.Err, text) {
		t.Errorf("unexpected %q in: %s%s", text, r.Out, r.Err)
	}
}

// asDoctor turns the arguments of run into those of doctor.
func asDoctor(run []string) []string { return append([]string{"doctor"}, run[1:]...) }

func TestPostgresRowSecurityWarns(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	role, url := db.newRole()
	owner, _ := db.newRole()
	db.fill(5)
	db.exec("ALTER TABLE t OWNER TO "+owner, "ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (id <= 2)",
		"CREATE VIEW by_owner AS SELECT * FROM t", "ALTER VIEW by_owner OWNER TO "+owner,
		"CREATE VIEW by_invoker WITH (security_invoker) AS SELECT * FROM t",
		"CREATE TABLE parent (LIKE t) PARTITION BY RANGE (id)", "CREATE TABLE child PARTITION OF parent DEFAULT",
		"INSERT INTO parent SELECT * FROM t", "ALTER TABLE child ENABLE ROW LEVEL SECURITY",
		"CREATE FUNCTION f() RETURNS SETOF t LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT * FROM t; END'",
		"GRANT SELECT ON ALL TABLES IN SCHEMA public TO "+role)
	db.url = url
	exports := func(rows int, warning string, args ...string) {
		t.Helper()
		r := db.call(0, db.command(args...)...)
		equal(t, strings.Count(db.published(), `"id"`), rows)
		if warning == "" {
			lacks(t, r, "row-level")
		} else {
			r.Says(warning, acceptPolicy)
		}
	}
	exports(2, policyWarning, "--from-table", "t", "--subtasks", "2")
	exports(2, "", "--from-table", "t", acceptPolicy)
	exports(2, policyWarning, "--query", "SELECT id FROM by_owner WHERE id IN (SELECT id FROM t)")
	exports(2, policyWarning, "--from-table", "by_invoker")
	exports(5, "", "--from-table", "by_owner")
	exports(5, "", "--from-table", "parent")
	exports(0, policyWarning, "--from-table", "child")
	exports(2, "a function has read table t", "--query", "SELECT * FROM f()")
	exports(2, "", "--query", "SELECT * FROM f()", acceptPolicy)
	db.call(0, asDoctor(db.command("--from-table", "t"))...).Prints(policyWarning)
	lacks(t, db.call(0, asDoctor(db.command("--from-table", "t", acceptPolicy))...), "row-level")

	// The setting changes neither a key nor a position, and a run without new rows warns too.
	keyed := db.command("--from-table", "t", "--key", "k")
	db.call(0, keyed...)
	db.call(0, append(keyed, acceptPolicy)...)
	equal(t, strings.Count(db.published(), `"id"`), 2)
	incremental := db.command("--from-table", "t", "--incremental", "cursor", "--cursor", "id", "--lag", "1ms")
	db.call(0, incremental...)
	db.call(0, incremental...).Says(policyWarning).Prints("up to date")
	db.call(0, append(incremental, acceptPolicy)...).Prints("up to date")

	db.exec("ALTER TABLE t FORCE ROW LEVEL SECURITY")
	exports(2, policyWarning, "--from-table", "by_owner")
	db.exec("ALTER ROLE " + role + " BYPASSRLS")
	exports(5, "", "--from-table", "t")
}

func TestPostgresNewPolicyStopsDeletes(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	role, url := db.newRole()
	db.fill(5)
	db.exec("GRANT SELECT ON t TO "+role, "CREATE POLICY p ON t USING (id <= 2)")
	run := func(code int, job []string, more ...string) harness.Result {
		t.Helper()
		return db.call(code, slices.Concat([]string{"run", "--from", url, "--from-table", "t"}, job, more)...)
	}
	table := func(name string, args ...string) []string {
		return append([]string{"--to", db.url, "--table", name, "--create-table"}, args...)
	}
	rows := func() string {
		return db.client("SELECT (SELECT count(*) FROM synced), (SELECT count(*) FROM replaced), (SELECT count(*) FROM scoped)") +
			"\t" + strings.Repeat("x", strings.Count(db.glob(db.Path("out/*.ndjson")), "id"))
	}
	upsert := table("synced", "--mode", "upsert", "--primary-key", "id")
	jobs := [][]string{
		append(slices.Clip(upsert), "--delete-missing"),
		table("replaced", "--mode", "replace"),
		table("scoped", "--replace-where", "version = 0"),
		{"--to", db.Path("out") + "/", "--format", "ndjson", "--key", "k", "--overwrite"},
		table("appended", "--incremental", "cursor", "--cursor", "id", "--lag", "1ms"),
	}
	file := []string{"--to", db.Path("one.csv"), "--replace", "ours"}
	for _, job := range append(jobs, file) {
		run(0, job)
	}
	db.exec("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
	run(0, upsert).Says(policyWarning) // a run that only warns does not accept the policy
	for _, job := range append(jobs, file) {
		run(64, job).Says(policyRefusal, acceptPolicy)
	}
	check(t, os.RemoveAll(db.Path("state")))
	for _, job := range jobs {
		run(64, job).Says(policyRefusal)
	}
	r := db.call(4, slices.Concat([]string{"doctor", "--from", url, "--from-table", "t"}, jobs[1])...)
	r.Prints(policyRefusal)
	other, otherURL := db.newRole() // which changes the generated name of the job
	db.exec("GRANT SELECT ON t TO " + other)
	db.call(64, append([]string{"run", "--from", otherURL, "--from-table", "t"}, jobs[1]...)...).Says(policyRefusal)
	db.call(64, append([]string{"run", "--from", url, "--query", "TABLE t"}, jobs[1]...)...).Says(policyRefusal)
	equal(t, rows(), "5\t5\t5\txxxxx")

	for _, job := range jobs {
		lacks(t, run(0, job, acceptPolicy), "row-level")
	}
	equal(t, rows(), "2\t2\t2\txx")
	run(0, jobs[1]).Says(policyWarning)

	// A job that has never read without the policy only warns.
	for range 2 {
		run(0, table("fresh", "--mode", "replace")).Says(policyWarning, "deleted from the destination")
	}

	db.exec("CREATE FUNCTION f() RETURNS SETOF t LANGUAGE plpgsql AS 'BEGIN RETURN QUERY SELECT * FROM t; END'")
	hidden := append([]string{"run", "--from", url, "--query", "SELECT * FROM f()"}, table("called", "--mode", "replace")...)
	db.call(64, hidden...).Says("would delete the rows", acceptPolicy)
	db.call(0, append(hidden, acceptPolicy)...)
	equal(t, db.client("SELECT count(*) FROM called"), "2")
}
