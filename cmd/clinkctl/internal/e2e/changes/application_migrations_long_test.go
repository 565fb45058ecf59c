//go:build integration && long && unix

package changes_test

import (
	"maps"
	"testing"
)

// These migrations each meet an unfinished copy of documents, which has the further column extra.
var (
	portableMigrations = map[string]string{
		"rename column":  "ALTER TABLE documents RENAME COLUMN extra TO other",
		"drop column":    "ALTER TABLE documents DROP extra",
		"add column":     "ALTER TABLE documents ADD other int; UPDATE documents SET other = 1 WHERE id % 25 = 0",
		"replace column": "ALTER TABLE documents DROP extra; ALTER TABLE documents ADD extra date NOT NULL DEFAULT '2026-01-02'",
		"truncate":       "TRUNCATE documents; INSERT INTO documents (id) VALUES (1), (-2)",
		"move all rows":  "UPDATE documents SET id = -id",
	}
	postgresMigrations = map[string]string{
		"retype column": "ALTER TABLE documents ALTER extra TYPE text USING 'x' || extra",
		"allow NULL":    "ALTER TABLE documents ALTER extra DROP NOT NULL; UPDATE documents SET extra = NULL WHERE id % 25 = 0",
		"widen key":     "ALTER TABLE documents ALTER id TYPE bigint USING -id",
		"extend key":    "ALTER TABLE documents DROP CONSTRAINT documents_pkey, ADD PRIMARY KEY (extra, id)",
		"swap tables": "CREATE TABLE skip_new (LIKE documents INCLUDING ALL); INSERT INTO skip_new SELECT * FROM documents WHERE id % 7 <> 0; " +
			"DROP TABLE documents; ALTER TABLE skip_new RENAME TO documents",
	}
	binlogMigrations = map[string]string{
		"retype column": "ALTER TABLE documents MODIFY extra varchar(9)",
		"allow NULL":    "ALTER TABLE documents MODIFY extra int; UPDATE documents SET extra = NULL WHERE id % 25 = 0",
		"widen key":     "ALTER TABLE documents MODIFY id bigint",
		"extend key":    "ALTER TABLE documents DROP PRIMARY KEY, ADD PRIMARY KEY (extra, id)",
		"swap tables": "CREATE TABLE skip_new LIKE documents; INSERT INTO skip_new SELECT * FROM documents WHERE id % 7 <> 0; " +
			"RENAME TABLE documents TO skip_old, skip_new TO documents; DROP TABLE skip_old",
	}
)

func TestMigratedApplicationInManySteps(t *testing.T) {
	migrateDuringCopies(t, postgresMigrations, func(t *testing.T) *steppedJob {
		return newSteppedJob(newPostgresArchive(t, toMirror, toMySQL))
	})
}

func TestBinlogMigratedApplicationInManySteps(t *testing.T) {
	migrateDuringCopies(t, binlogMigrations, func(t *testing.T) *steppedJob {
		return newSteppedJob(newBinlogArchive(t, toMirror, toMySQL))
	})
}

// migrateDuringCopies runs each migration, and each portable one, during a first copy and during a repeated one.
func migrateDuringCopies(t *testing.T, migrations map[string]string, create func(*testing.T) *steppedJob) {
	migrations = maps.Clone(migrations)
	maps.Copy(migrations, portableMigrations)

	for name, migration := range migrations {
		for _, kind := range []string{"first", "repeated"} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				j := create(t)
				j.commit("ALTER TABLE documents ADD extra int NOT NULL DEFAULT 7")
				j.commit("DELETE FROM events; UPDATE accounts SET note = NULL") // leave only one large table
				j.commit(j.maintenance[0])

				var flags []string
				if kind == "repeated" {
					j.run().Exits(0, "")
					flags = []string{"--resync", "documents"}
				}
				j.copyBesideWriter(2, flags, func() { j.migrate(migration) }, j.evict)
			})
		}
	}
}
