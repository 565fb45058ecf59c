//go:build integration

package upserts

import (
	"fmt"
	"os"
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

// mirror is a destination, written by a user with few privileges, and a source on the same server.
type mirror struct {
	*database
	source sqlServer
}

func newMirror(t *testing.T, server func(*testing.T) sqlServer, tables, rows string) mirror {
	m := mirror{newDatabase(t, server, tables), server(t)}
	m.source.sql(tables + ";" + rows)
	if m.backend == "mysql" {
		m.restrict("SELECT, INSERT, UPDATE, DELETE, CREATE")
	} else {
		m.sql(fmt.Sprintf(`CREATE ROLE %s LOGIN PASSWORD '%s'; GRANT USAGE, CREATE ON SCHEMA %[1]s TO %[1]s;
			GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]s TO %[1]s`, m.schema, password))
		m.to = strings.Replace(m.url(m.proxy.Addr), "clink:", m.schema+":", 1)
	}
	m.Env["SOURCE"], m.Env["TARGET"] = m.source.url(m.address), m.to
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

func TestPostgresManyTables(t *testing.T) { manyTablesSuite(t, postgres) }
func TestMySQLManyTables(t *testing.T)    { manyTablesSuite(t, mysql) }

func manyTablesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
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
	t.Run("RejectedRow", func(t *testing.T) { rejectedRowSuite(t, server) })
	t.Run("DeadClaimsOfTheJob", func(t *testing.T) { testDeadClaims(t, server, "mirror", 0) })
	t.Run("DeadClaimsOfAnotherJob", func(t *testing.T) { testDeadClaims(t, server, "other", 1) })
}

// testDeadClaims runs a job on the tables that a killed run has claimed. It must watch that run at most
// once, and not for each claim.
func testDeadClaims(t *testing.T, server func(*testing.T) sqlServer, job string, wantWaits int) {
	var tables, rows, counts []string
	for i := range 14 { // more than the role has connections
		tables = append(tables, fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, v text)", i))
		rows = append(rows, fmt.Sprintf("INSERT INTO t%d VALUES (1, 'row-%[1]d-')", i))
		counts = append(counts, fmt.Sprintf("(SELECT count(*) FROM t%d)", i))
	}
	m := newMirror(t, server, strings.Join(tables, ";"), strings.Join(rows, ";"))
	m.sql(map[string]string{"mysql": "ALTER USER " + m.schema + " WITH MAX_USER_CONNECTIONS 12", "postgres": "ALTER ROLE " + m.schema + " CONNECTION LIMIT 12"}[m.backend])
	sink := "mode: upsert, staging: " + m.Path("spool")
	m.killAt("row-1-", m.command("1", sink, "")...)
	m.loseState()
	r := m.exits(0, append(m.command("2", sink, ""), "--name", job, "--verbose")...).Says("finishing a committed run")
	if waits := strings.Count(r.Err, "makes no progress"); waits != wantWaits {
		t.Errorf("the dead run was watched %d times, want %d:\n%s", waits, wantWaits, r.Err)
	}
	m.assert("SELECT "+strings.Join(counts, " + "), "14")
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

func TestMySQLManyTablesKilledBeforeCommit(t *testing.T) {
	t.Parallel()
	kill := func(t *testing.T) (mirror, []string) {
		m := newMirror(t, mysql, fmt.Sprintf(shop, "RESTRICT"), shopRows)
		m.sql("INSERT INTO users VALUES (9, 'a', NULL); INSERT INTO orders VALUES (90, 9, 1)")
		job := m.command("1", "mode: replace, staging: "+m.Path("spool"), "{match: audit, mode: append}")
		m.killAt("COMMIT", job...)
		m.assert("SELECT id FROM users", "9")
		return m, job
	}
	t.Run("LostState", func(t *testing.T) {
		m, job := kill(t)
		m.loseState()
		m.exits(0, append(job, "--json")...).Prints(`"exactly_once"`)
		m.assertMirrored()
		m.exits(0, job...)
		m.assertMirrored()
	})
	t.Run("LostSpool", func(t *testing.T) {
		m, job := kill(t)
		assertEqual(t, nil, os.RemoveAll(m.Path("spool")))
		m.suggested(0, m.exits(4, job...), "resolve")
		m.assert("SELECT id FROM users", "9")
		m.exits(0, append(job, "--again=1")...)
		m.assertMirrored()
	})
	t.Run("RejectedReplayGivenUp", func(t *testing.T) {
		m, job := kill(t)
		m.sql("INSERT INTO audit VALUES (1)")
		m.exits(0, "resolve", m.Token(), "--all", "--as", "lost", "--reason", "test")
		m.assert("SELECT id FROM users", "9")
		m.exits(4, job...).Says("partial")
	})
	t.Run("RejectedReplay", func(t *testing.T) {
		m, job := kill(t)
		m.sql("INSERT INTO audit VALUES (1)")
		r := m.exits(4, job...).Says("table audit", "Duplicate entry")
		m.assert("SELECT id FROM users", "9")
		m.sql("DELETE FROM audit")
		m.suggested(0, r, "resume")
		m.assertMirrored()
	})
}
