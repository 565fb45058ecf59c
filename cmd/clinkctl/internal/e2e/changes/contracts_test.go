//go:build integration

package changes_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/source/logtest"
	"github.com/clinkctl/clinkctl/pipeline/source/mysql"
	"github.com/clinkctl/clinkctl/pipeline/source/postgres"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

// The servers obey the same laws as the doubles, against which package pipeline tests the coordinator's rules.

func TestPostgresTableLaws(t *testing.T) { tableLaws(t, onPostgres) }

// TestBinlogTableLaws needs no binary log. Its name makes it run on both MariaDB and MySQL.
func TestBinlogTableLaws(t *testing.T) { tableLaws(t, onMariaDB) }

func tableLaws(t *testing.T, kind string) {
	t.Parallel()
	newDatabase := func(t *testing.T) recordtest.Database { return newSide(t, kind).asDestination() }
	t.Run("Redefiner", func(t *testing.T) { recordtest.RunRedefiner(t, newDatabase) })
	t.Run("Mirror", func(t *testing.T) { recordtest.RunMirror(t, newDatabase) })
	t.Run("CopyInSteps", func(t *testing.T) { recordtest.RunCopyInSteps(t, newDatabase) })
}

func (s side) asDestination() recordtest.Database {
	backend, err := production.Wiring().Backend(s.url)
	must(s.t, err)
	schema := map[string]string{onPostgres: "current_schema", onMariaDB: "database()"}[s.kind]
	return recordtest.Database{
		Backend: backend,
		URL:     s.url,
		Rows: func(table string, columns ...string) []string {
			var values []string
			for _, name := range columns {
				values = append(values, fmt.Sprintf("CASE WHEN %s IS NULL THEN '-' ELSE concat(%[1]s) END", name))
			}
			return s.query("SELECT " + strings.Join(values, ", ") + " FROM " + table)
		},
		AddForeignKey: func(child, column, parent string) {
			s.query(fmt.Sprintf("ALTER TABLE %s ADD FOREIGN KEY (%s) REFERENCES %s (id)", child, column, parent))
		},
		ForeignKeys: func(child string) int {
			return len(s.query("SELECT 1 FROM information_schema.table_constraints WHERE constraint_type = 'FOREIGN KEY' AND table_name = '" +
				child + "' AND table_schema = " + schema))
		},
	}
}

func TestPostgresLogLaws(t *testing.T) {
	t.Parallel()
	logtest.Run(t, func(t *testing.T) logtest.Target {
		s := newSide(t, onPostgres)
		script := &sqlScript{side: s}
		return logtest.Target{Connector: postgres.Connector(), URL: s.url, Script: script, ReplaceColumn: script.replaceColumn, Purge: func() {
			s.query("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database() AND NOT temporary")
		}}
	})
}

// TestBinlogLogLaws is not parallel, because it purges the log that the other tests share.
func TestBinlogLogLaws(t *testing.T) {
	logtest.Run(t, func(t *testing.T) logtest.Target {
		j := newBinlogJobOn(t, os.Getenv("CLINKCTL_TEST_MYSQL"), "DO 0")
		script := &sqlScript{side: j.binlog}
		return logtest.Target{Connector: mysql.Connector(), URL: j.binlog.url, Script: script, ReplaceColumn: script.replaceColumn, Purge: j.purge}
	})
}

// sqlScript implements logtest.Script.
type sqlScript struct {
	side
	transaction []string // not nil within Transaction
}

func (s *sqlScript) exec(format string, args ...any) {
	s.t.Helper()
	statement := fmt.Sprintf(format, args...)
	if s.transaction != nil {
		s.transaction = append(s.transaction, statement)
		return
	}
	s.query(statement)
}

func (s *sqlScript) Transaction(write func()) {
	s.transaction = []string{"BEGIN"}
	write()
	s.query(strings.Join(append(s.transaction, "COMMIT"), "; "))
	s.transaction = nil
}

func (s *sqlScript) Create(table string, columns ...string) {
	types := strings.NewReplacer(" int32", " int", " string", " text", " key", " PRIMARY KEY")
	s.exec("CREATE TABLE %s (%s)", table, types.Replace(strings.Join(columns, ", ")))
	if s.kind == onPostgres {
		s.exec("ALTER TABLE %s REPLICA IDENTITY FULL", table)
	}
}

func (s *sqlScript) replaceColumn(table, column string) {
	s.exec("ALTER TABLE %s DROP %s; ALTER TABLE %[1]s ADD %s text", table, column)
}

func (s *sqlScript) Insert(table string, rows ...logtest.Row) {
	for _, r := range rows {
		names := slices.Sorted(maps.Keys(r))
		var values []string
		for _, name := range names {
			values = append(values, "'"+r[name]+"'")
		}
		s.exec("INSERT INTO %s (%s) VALUES (%s)", table, strings.Join(names, ", "), strings.Join(values, ", "))
	}
}

func (s *sqlScript) Update(table string, where, set logtest.Row) {
	s.exec("UPDATE %s SET %s WHERE %s", table, equations(set, ", "), equations(where, " AND "))
}

func (s *sqlScript) Delete(table string, where logtest.Row) {
	s.exec("DELETE FROM %s WHERE %s", table, equations(where, " AND "))
}

func (s *sqlScript) Truncate(table string) { s.exec("TRUNCATE TABLE %s", table) }

func equations(r logtest.Row, separator string) string {
	var all []string
	for name, value := range r {
		all = append(all, name+" = '"+value+"'")
	}
	return strings.Join(all, separator)
}
