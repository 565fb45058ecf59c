//go:build integration

package changes_test

import (
	"strings"
	"testing"
)

const versioned = `CREATE TABLE t (id int PRIMARY KEY, version int NOT NULL, zip int, v text); INSERT INTO t VALUES (1, 1, 10115, 'a'), (2, 2, 20095, 'b')`

func TestCursorIsReadAgainAfterAMigration(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, byCursor, versioned)
	j.under("evolve")
	j.run().Exits(0, "")
	j.from.query("DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (3, 3, NULL, 'c')")
	j.run().Exits(0, "")

	j.from.query("ALTER TABLE t ADD status text NOT NULL DEFAULT 'active'; ALTER TABLE t RENAME v TO title")
	j.to.query("ALTER TABLE t ADD status text") // as a killed run leaves it
	j.run().Exits(0, "").Says("copying the table again, because column")
	j.to.expect("SELECT id, coalesce(status, '-'), coalesce(title, '-') FROM t ORDER BY id", "1 active a", "2 - -", "3 active c")
	j.run().Exits(0, "").Prints("up to date")

	j.from.query("ALTER TABLE t ALTER zip TYPE text USING '0' || zip")
	j.paste(j.run().Exits(65, "").Says("--on-schema-change follow"))
	j.run().Exits(0, "")
	j.to.expect("SELECT zip FROM t WHERE id < 3 ORDER BY id", "010115", "20095")
}

// The source has deleted the first row, so only the destination can convert it.
func TestWidenedTimesAreTakenAsUTC(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, byCursor, `CREATE TABLE t (id int PRIMARY KEY, version int NOT NULL, one timestamp, many timestamp[], days date[]);
		INSERT INTO t VALUES (1, 1, '2026-01-02 03:04', '[2:5]={2026-01-02 03:04:05.5,NULL,infinity,0044-03-15 12:00 BC}', '{{2026-01-02}}'), (2, 2, NULL, NULL, NULL)`)
	j.to.query(`DO $$ BEGIN EXECUTE format('ALTER DATABASE %1$I SET timezone = "Asia/Tokyo"; ALTER DATABASE %1$I SET datestyle = Postgres, DMY', current_database()); END $$`)
	j.run().Exits(0, "")

	j.from.query("DELETE FROM t WHERE id = 1; ALTER TABLE t ALTER one TYPE timestamptz, ALTER many TYPE timestamptz[], ALTER days TYPE timestamptz[]")
	j.run().Exits(0, "")
	j.to.expect(`SELECT one = '2026-01-02 03:04Z', many::timestamptz[] = '[2:5]={2026-01-02 03:04:05.5Z,NULL,infinity,0044-03-15 12:00Z BC}',
		days::timestamptz[] = '{{2026-01-02 00:00Z}}' FROM t WHERE id = 1`, "t t t")
}

func TestChangedKeyStopsACursor(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, byCursor, versioned)
	j.run().Exits(0, "")
	j.from.query("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, version); INSERT INTO t VALUES (1, 3, 1, 'c')")
	j.paste(j.run().Exits(64, ""))
	j.run().Exits(0, "")
	j.assertFollowed()
}

func TestUnmatchedKeyStopsACursor(t *testing.T) {
	const retype = "ALTER TABLE t ALTER id TYPE uuid USING md5(id::text)::uuid"
	j := newCopier(t, onPostgres, onPostgres, byCursor, versioned)
	j.run().Exits(0, "")
	j.from.query(retype)
	j.run().Exits(64, "").Says("as the source's migration did")
	j.to.query(retype)
	j.run().Exits(0, "")
	j.assertFollowed()
}

const swapNames = "ALTER TABLE t RENAME COLUMN a TO c; ALTER TABLE t RENAME COLUMN b TO a; ALTER TABLE t RENAME COLUMN c TO b"

func TestCursorSeesMigrationsThatKeepNamesAndTypes(t *testing.T) {
	const rows = "; INSERT INTO t VALUES (1, 1, 'new', 1, 2), (2, 2, 'paid', 3, 4)"
	schemas := map[string]string{
		onPostgres: "CREATE TYPE state AS ENUM ('new', 'paid'); CREATE TABLE t (id int PRIMARY KEY, version int, s state, a int, b int)" + rows,
		onMariaDB:  "CREATE TABLE t (id int PRIMARY KEY, version int, s enum('new', 'paid'), a int, b int)" + rows,
	}
	changes := map[string][]string{
		onPostgres: {swapNames, "ALTER TYPE state RENAME VALUE 'new' TO 'open'", "ALTER TABLE t DROP a, ADD a int DEFAULT 9",
			"ALTER TABLE t ALTER b TYPE int USING b * 100", "ALTER TABLE t ALTER b TYPE bigint USING b * 100; INSERT INTO t VALUES (3, 3)"},
		onMariaDB: {swapNames, "ALTER TABLE t MODIFY s text; UPDATE t SET s = 'open'; ALTER TABLE t MODIFY s enum('open', 'paid')",
			"ALTER TABLE t DROP b; ALTER TABLE t ADD b int DEFAULT 9"},
	}
	harmless := map[string]string{
		onPostgres: "CREATE INDEX ON t (a); CLUSTER t USING t_pkey; ALTER TYPE state ADD VALUE 'first' BEFORE 'new'",
		onMariaDB:  "ANALYZE TABLE t",
	}
	swapTables := map[string]string{
		onPostgres: "CREATE TABLE n (LIKE t INCLUDING ALL)",
		onMariaDB:  "DO sleep(1); CREATE TABLE n LIKE t", // the time of creation has whole seconds
	}
	for _, from := range []string{onPostgres, onMariaDB} {
		t.Run(from, func(t *testing.T) {
			j := newCopier(t, from, onPostgres, byCursor, schemas[from])
			j.run().Exits(0, "")
			j.from.query(harmless[from])
			j.run().Exits(0, "").Prints("up to date")
			migrate := func(migration string) {
				const values = "SELECT id, s, a, b FROM t WHERE id < 3 ORDER BY id"
				j.from.query(migration)
				j.LoseState()
				j.run().Exits(0, "").Says("copying the table again")
				j.to.expect(values, j.from.query(values)...)
			}
			for _, migration := range changes[from] {
				migrate(migration)
			}
			migrate(swapTables[from] + "; INSERT INTO n SELECT * FROM t; UPDATE n SET a = 77; DROP TABLE t; ALTER TABLE n RENAME TO t")
			j.run().Exits(0, "").Prints("up to date")
		})
	}
}

func TestCursorSeesARebuiltSQLiteTable(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, byCursor, "SELECT")
	j.Env["SOURCE"] = "sqlite://" + j.Path("shop.db")
	j.ExecShop("CREATE TABLE t (id int PRIMARY KEY, version int, a int, b int); INSERT INTO t VALUES (1, 1, 2, 3)")
	j.run().Exits(0, "")
	j.ExecShop(swapNames)
	j.run().Exits(0, "")
	j.to.expect("SELECT a, b FROM t", "3 2")
	j.ExecShop(`CREATE TABLE n (id int PRIMARY KEY, version int, b int, a int); INSERT INTO n SELECT id, version, b, a * 100 FROM t;
		DROP TABLE t; ALTER TABLE n RENAME TO t`)
	j.run().Exits(0, "")
	j.to.expect("SELECT a, b FROM t", "300 2")
	j.run().Exits(0, "").Prints("up to date")
}

func TestCursorWithoutAZoneNamesTheFlag(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, byCursor, "CREATE TABLE t (id int PRIMARY KEY, version timestamp); INSERT INTO t VALUES (1, '2020-01-01')")
	j.run().Exits(64, "").Says("--cursor-zone UTC")
	j.flags += " --cursor-zone UTC"
	j.run().Exits(0, "")
	j.assertRows()
}

func TestCursorThatAlsoWritesFilesOffersToReadAgain(t *testing.T) {
	j := newJob(t, versioned, toMirror)
	j.WriteFile("shop.yaml", `{incremental: cursor, on_schema_change: follow, cursor: version, lag: 0s, source: {path: "env:SOURCE", tables: "public.*"},
  sinks: [`+toMirror+", "+strings.ReplaceAll(toFiles, "LAKE", j.Path("lake"))+"]}")
	j.call("run").Exits(0, "")
	j.source.exec("ALTER TABLE t ADD status int DEFAULT 1; INSERT INTO t VALUES (3, 3)")
	_, command, _ := strings.Cut(j.call("run").Exits(4, "").Says("keep their earlier values").Err, "run `")
	command, _, _ = strings.Cut(command, "`")
	j.shell(command).Exits(0, "")
	j.call("run").Exits(0, "")
	j.assertMirrorHas("t", "TABLE t")
}
