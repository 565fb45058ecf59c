package upserts

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// shop has its children first in the order of names. %s is the ON DELETE action of all foreign keys.
const shop = `CREATE TABLE users (id int PRIMARY KEY, email varchar(20) NOT NULL UNIQUE, boss int, FOREIGN KEY (boss) REFERENCES users (id) ON DELETE %[1]s);
	CREATE TABLE orders (id int PRIMARY KEY, buyer int, total int, FOREIGN KEY (buyer) REFERENCES users (id) ON DELETE %[1]s);
	CREATE TABLE items (ord int, line int, PRIMARY KEY (ord, line), FOREIGN KEY (ord) REFERENCES orders (id) ON DELETE %[1]s);
	CREATE TABLE audit (id int PRIMARY KEY)`

const shopRows = `INSERT INTO users VALUES (3, 'c', NULL), (2, 'b', NULL), (1, 'a', 3); INSERT INTO orders VALUES (10, 1, 5), (20, 2, 5), (30, 3, 5);
	INSERT INTO items VALUES (10, 1), (20, 1), (20, 2), (30, 1); INSERT INTO audit VALUES (1)`

// mirror is a destination and a source of the same kind. On a server, the job writes as a user with few privileges.
type mirror struct {
	*database
	source sqlServer
}

func newMirror(t *testing.T, server func(*testing.T) sqlServer, tables, rows string) mirror {
	m := mirror{newDatabase(t, server, tables), server(t)}
	m.source.sql(tables + ";" + rows)
	switch m.backend {
	case "mysql":
		m.restrict("SELECT, INSERT, UPDATE, DELETE, CREATE")
	case "postgres":
		m.sql(fmt.Sprintf(`CREATE ROLE %s LOGIN PASSWORD '%s'; GRANT USAGE, CREATE ON SCHEMA %[1]s TO %[1]s;
			GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]s TO %[1]s`, m.schema, password))
		m.to = strings.Replace(m.url(m.proxy.Addr), "clink:", m.schema+":", 1)
	}
	m.Env["SOURCE"], m.Env["TARGET"] = m.source.url(m.address), m.to
	return m
}

// restrict makes the commands use a user that has only these privileges on the database.
func (d *database) restrict(privileges string) {
	d.sql(fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s'; GRANT %s ON %[1]s.* TO %[1]s", d.schema, password, privileges))
	d.to = strings.Replace(d.url(d.proxy.Addr), "clink:", d.schema+":", 1)
}

// newCopy is a mirror whose tables do not exist yet.
func newCopy(t *testing.T, server func(*testing.T) sqlServer, tables string) mirror {
	m := newMirror(t, server, "SELECT 1", "SELECT 1")
	m.source.sql(tables)
	return m
}

// command writes a job file with more keys of the sink and entries of tables, and returns the command for a key.
func (m mirror) command(key, sink, tables string) []string {
	text := fmt.Sprintf("name: mirror\nsource: {path: 'env:SOURCE', tables: ['%s.*']}\nsinks: [{to: 'env:TARGET', table: '%s.{table}', %s}]\n", m.source.schema, m.schema, sink)
	if tables != "" {
		text += "tables: [" + tables + "]\n"
	}
	m.WriteFile("job.yaml", text)
	return []string{"run", m.Path("job.yaml"), "--key", key}
}

// incremental is command for a job with a cursor.
func (m mirror) incremental(sink, tables string) []string {
	return append(m.command("", sink, tables)[:2], "--incremental=cursor", "--cursor=id", "--lag=1ms")
}

// quoted returns the text that the first group of a pattern matches in a command's messages.
func (m mirror) quoted(r harness.Result, pattern string) string {
	m.T.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(r.Out + r.Err)
	if found == nil {
		m.T.Fatalf("no %s in %s%s", pattern, r.Out, r.Err)
	}
	return found[1]
}

func (m mirror) assertMirrored() {
	m.T.Helper()
	query := "SELECT * FROM users ORDER BY 1; SELECT * FROM orders ORDER BY 1; SELECT * FROM items ORDER BY 1, 2; SELECT * FROM audit ORDER BY 1"
	m.assert(query, m.source.sql(query))
}

// suggested runs the command of a message that starts with a verb.
func (m mirror) suggested(code int, r harness.Result, verb string) {
	m.T.Helper()
	run := regexp.MustCompile(`clinkctl ` + verb + ` (\S+)`).FindStringSubmatch(r.Err)
	if run == nil {
		m.T.Fatalf("no %s command in %s", verb, r.Err)
	}
	args := []string{verb, strings.TrimSuffix(run[1], "`")}
	if verb == "resolve" {
		args = append(args, "--all", "--as", "lost", "--reason", "test")
	}
	m.exits(code, args...)
}

const mirrored = "mode: upsert, delete_missing: true"

func TestManyTables(t *testing.T)            { foreignKeysSuite(t, sqlite) }
func TestManyTablesRejectedRow(t *testing.T) { rejectedRowSuite(t, sqlite) }

// foreignKeysSuite upserts tables that refer to each other.
func foreignKeysSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Run("Mirror", func(t *testing.T) {
		m := newMirror(t, server, fmt.Sprintf(shop, "RESTRICT"), shopRows)
		m.exits(0, m.command("1", mirrored, "")...)
		m.assertMirrored()
		// A new user takes the address of a deleted one, and others take over a deleted user's order and staff.
		m.source.sql(`DELETE FROM items WHERE ord = 20; DELETE FROM orders WHERE id = 20; DELETE FROM users WHERE id = 2; INSERT INTO users VALUES (4, 'b', NULL);
			UPDATE orders SET buyer = 4 WHERE id = 30; UPDATE users SET boss = 4 WHERE id = 1; DELETE FROM users WHERE id = 3; DELETE FROM audit`)
		m.exits(0, m.command("2", mirrored, "")...)
		m.assertMirrored()
		m.source.sql("DELETE FROM items; DELETE FROM orders; UPDATE users SET boss = NULL; DELETE FROM users")
		m.exits(65, m.command("3", mirrored, "")...).Says("would empty every table")
		m.assert("SELECT count(*) FROM users", "2")
	})
	t.Run("NoCascadeIntoExportedRows", func(t *testing.T) {
		m := newMirror(t, server, fmt.Sprintf(shop, "CASCADE"), shopRows)
		m.sql(shopRows)
		m.exits(4, m.command("1", mirrored, "{match: orders, where: 'id <> 20'}")...).Says("orders", `the key "20" is not in the export`, "items")
		m.assertMirrored()
	})
}

// rejectedRowSuite tests the ways out of a job that upserts some tables and appends to audit.
func rejectedRowSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	reject := func(t *testing.T) (mirror, []string, harness.Result) {
		m := newMirror(t, server, fmt.Sprintf(shop, "RESTRICT"), shopRows+"; UPDATE orders SET total = -1 WHERE id = 30")
		m.sql("ALTER TABLE orders ADD CONSTRAINT positive CHECK (total > 0)")
		job := m.command("1", "mode: upsert", "{match: audit, mode: append}")
		r := m.exits(4, job...).Says("orders, row 3", "positive", "stopped after 0 rows")
		m.assert("SELECT (SELECT count(*) FROM users), (SELECT count(*) FROM items), (SELECT count(*) FROM audit)", "3|0|0")
		return m, job, r
	}
	t.Run("CorrectedTable", func(t *testing.T) {
		m, _, r := reject(t)
		m.suggested(4, r, "resume")
		m.sql("ALTER TABLE orders DROP CONSTRAINT positive")
		m.suggested(0, r, "resume")
		m.assertMirrored()
	})
	t.Run("CorrectedSource", func(t *testing.T) {
		m, job, _ := reject(t)
		m.source.sql("UPDATE orders SET total = 1; INSERT INTO users VALUES (5, 'e', NULL); INSERT INTO audit VALUES (2)")
		m.sql("UPDATE users SET email = 'x' WHERE id = 2") // so the rows of the first run cannot be skipped
		m.exits(0, job...).Says("exported again")
		m.assertMirrored()
	})
	t.Run("Skipped", func(t *testing.T) {
		m, _, r := reject(t)
		m.suggested(0, r, "resolve")
		m.assert("SELECT (SELECT count(*) FROM orders), (SELECT count(*) FROM audit)", "0|1")
		m.source.sql("UPDATE orders SET total = 1; UPDATE audit SET id = 2")
		m.exits(0, m.command("2", mirrored, "")...)
		m.assertMirrored()
	})
	t.Run("NothingWritten", func(t *testing.T) {
		m := newMirror(t, server, fmt.Sprintf(shop, "RESTRICT"), shopRows)
		m.sql("ALTER TABLE users ADD CONSTRAINT not_b CHECK (email <> 'b')")
		job := m.command("1", "mode: upsert", "{match: audit, mode: append}")
		m.exits(65, job...).Says("users, row 2", "wrote nothing")
		m.sql("ALTER TABLE users DROP CONSTRAINT not_b")
		m.exits(0, job...)
		m.assertMirrored()
	})
}

const twoTables = `CREATE TABLE a (id int PRIMARY KEY, v varchar(9) NOT NULL, w int NOT NULL, own int); CREATE TABLE b (id int PRIMARY KEY, v varchar(9) NOT NULL);
	INSERT INTO a VALUES (1, 'x', 1, 1); INSERT INTO b VALUES (1, 'x')`

func TestManyTablesCursors(t *testing.T) {
	m := newCopy(t, sqlite, twoTables)
	job := m.incremental("", "{match: b, mode: upsert}")
	m.exits(0, job...)
	m.source.sql("INSERT INTO a VALUES (2, 'y', 2, 2); INSERT INTO b VALUES (2, 'y')")
	m.loseState()
	m.exits(0, job...).Prints("2 rows")
	m.exits(0, job...).Prints("up to date")
	m.assert("SELECT id FROM a ORDER BY 1; SELECT id FROM b ORDER BY 1", "1\n2\n1\n2")

	// A replace goes past the position, so no earlier export knows where to continue.
	m.source.sql("INSERT INTO a VALUES (3, 'z', 3, 3)")
	m.exits(0, m.incremental("", "{match: a, mode: replace}, {match: b, mode: upsert}")...)
	job = m.incremental("", "{match: b, mode: upsert}")
	move := m.quoted(m.exits(64, job...), "`clinkctl (position [^`]* --move-to VALUE --yes)`")
	m.exits(0, strings.Fields(strings.Replace(move, "VALUE", "3", 1))...)
	m.source.sql("INSERT INTO a VALUES (4, 'z', 4, 4)")
	m.exits(0, job...)
	m.assert("SELECT id FROM a ORDER BY 1", "1\n2\n3\n4")
}
