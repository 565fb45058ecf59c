//go:build integration

package upserts

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestPostgresManyTables(t *testing.T) { manyTablesSuite(t, postgres) }
func TestMySQLManyTables(t *testing.T)    { manyTablesSuite(t, mysql) }

func manyTablesSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	foreignKeysSuite(t, server)
	t.Run("DeadClaimsOfTheJob", func(t *testing.T) { testDeadClaims(t, server, "mirror", 0) })
	t.Run("DeadClaimsOfAnotherJob", func(t *testing.T) { testDeadClaims(t, server, "other", 1) })
}

// PostgreSQL appends to audit with its own receipts.
func TestPostgresManyTablesRejectedRow(t *testing.T) { rejectedRowSuite(t, postgres) }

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

func TestPostgresTablesRecovery(t *testing.T) { tablesRecoverySuite(t, postgres) }
func TestMySQLTablesRecovery(t *testing.T)    { tablesRecoverySuite(t, mysql) }

func tablesRecoverySuite(t *testing.T, server func(*testing.T) sqlServer) {
	droppedWhileStoppedSuite(t, server)
	t.Run("LostSpools", func(t *testing.T) {
		m := newMirror(t, server, letters, letterRows)
		job := m.command("1", "mode: upsert, staging: "+m.Path("spool"), "{match: c, mode: append}")
		m.killAt("row-a", job...)
		assertEqual(t, nil, os.RemoveAll(m.Path("spool")))
		m.next(m.exits(4, job...), "resolve")
		m.exits(0, m.command("2", mirrored, "")...)
		m.assertLetters()
	})
}
