//go:build integration

package databases

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

const (
	policyRefusal = "row-level security may hide rows"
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

func TestPostgresRowSecurityIsRefused(t *testing.T) {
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
	exports := func(rows int, args ...string) {
		t.Helper()
		lacks(t, db.call(0, db.command(args...)...), "row-level")
		equal(t, strings.Count(db.published(), `"id"`), rows)
	}
	hides := func(visible int, args ...string) {
		t.Helper()
		db.call(64, db.command(args...)...).Says(policyRefusal, acceptPolicy)
		equal(t, db.published(), "")
		exports(visible, append(args, acceptPolicy)...)
	}

	hides(2, "--from-table", "t", "--subtasks", "2")
	hides(2, "--from-table", "t", "--cursor", "id", "--lag", "1ms")
	hides(2, "--query", "SELECT id FROM by_owner WHERE id IN (SELECT id FROM t)")
	hides(2, "--query", "SELECT * FROM f()")
	hides(2, "--from-table", "by_invoker")
	hides(0, "--from-table", "child")
	exports(5, "--from-table", "by_owner")
	exports(5, "--from-table", "parent")
	db.call(4, asDoctor(db.command("--from-table", "t"))...).Prints(policyRefusal)
	lacks(t, db.call(0, asDoctor(db.command("--from-table", "t", acceptPolicy))...), "row-level")

	db.exec("ALTER TABLE t FORCE ROW LEVEL SECURITY")
	hides(2, "--from-table", "by_owner")
	db.exec("ALTER ROLE " + role + " BYPASSRLS")
	exports(5, "--from-table", "t")
}

func TestPostgresPolicyAtTheDestinationIsRefused(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	role, url := db.newRole()
	db.fill(5)
	db.exec("GRANT ALL ON t TO "+role, "GRANT CREATE ON SCHEMA public TO "+role,
		"ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY p ON t USING (id <= 2)")
	db.WriteFile("t.csv", "id,version,name\n1,1,a\n")
	load := []string{"run", "--from", db.Path("t.csv"), "--to", url, "--table", "t"}

	db.call(64, append(load, "--mode", "upsert", "--delete-missing")...).Says("row-level security", acceptPolicy)
	db.call(64, append(load, "--mode", "replace")...).Says("row-level security", acceptPolicy)
	equal(t, db.client("SELECT count(*) FROM t"), "5")

	db.call(0, append(load, "--mode", "replace", acceptPolicy)...)
	equal(t, db.client("SELECT count(*) FROM t"), "4")
}
