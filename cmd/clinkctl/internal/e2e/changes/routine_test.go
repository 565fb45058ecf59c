//go:build integration

package changes_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// event is a migration of one table, which is called T_ in its statements.
type event struct {
	create, migrate string
	copies          bool
}

func mirroringFrom(kind string) string {
	return side{kind: kind}.choose(mirroring, strings.TrimSuffix(mirroring, " --create-slot"))
}

// followEvents applies all events between two runs, and checks which tables the second one copies.
func followEvents(t *testing.T, from, to, flags string, events map[string]event) *copier {
	c := newCopier(t, from, to, mirroringFrom(from)+" "+flags, "CREATE TABLE other (id int PRIMARY KEY)")
	names := slices.Sorted(maps.Keys(events))
	for _, name := range names {
		c.from.query(strings.ReplaceAll(events[name].create, "T_", name))
	}
	c.run().Exits(0, "")

	for _, name := range names {
		for statement := range strings.SplitSeq(events[name].migrate, ";") {
			c.from.query(strings.ReplaceAll(statement, "T_", name))
		}
	}
	c.flags += " --log-format json" // which has a line for each table
	log := c.run().Exits(0, "").Err

	for _, name := range names {
		var reason string
		for line := range strings.Lines(log) {
			isAbout := strings.Contains(line, "."+name+`"`) || strings.Contains(line, `"`+name+`"`)
			if isAbout && strings.Contains(line, " table again, because") {
				reason = line
			}
		}
		if (reason != "") != events[name].copies {
			t.Errorf("%s: want a copy: %v, got %q", name, events[name].copies, reason)
		}
	}

	assertNoCopy(t, c.run())
	return c
}

const smallTable = "CREATE TABLE T_ (id int PRIMARY KEY, a int, b int); INSERT INTO T_ VALUES (1, 1, 10), (2, 2, 20), (3, 3, 30)"

// altering returns an event with changes of smallTable before and after some statements.
func altering(copies bool, statements ...string) event {
	before := "UPDATE T_ SET a = 7 WHERE id = 2; INSERT INTO T_ VALUES (4, 4, 40); "
	return event{smallTable, before + strings.Join(statements, "; ") + "; UPDATE T_ SET id = 5 WHERE id = 3", copies}
}

// adding returns the statement that adds a column with each definition.
func adding(definitions ...string) string {
	var clauses []string
	for i, definition := range definitions {
		clauses = append(clauses, fmt.Sprintf("ADD COLUMN c%d %s", i, definition))
	}
	return "ALTER TABLE T_ " + strings.Join(clauses, ", ")
}

// columnEvents returns the events that both families spell alike.
func columnEvents() map[string]event {
	const rename = "ALTER TABLE T_ RENAME COLUMN "
	return map[string]event{
		"renamed":         altering(false, rename+"a TO x"),
		"several":         altering(false, rename+"a TO x", rename+"b TO y", adding("int DEFAULT 1")),
		"renamed_key":     {smallTable, "DELETE FROM T_ WHERE id = 1; " + rename + "id TO k; UPDATE T_ SET k = 9 WHERE k = 2", false},
		"reused":          altering(true, rename+"a TO x", "ALTER TABLE T_ ADD a varchar(9) DEFAULT 'new'"),
		"swapped":         altering(true, rename+"a TO x", rename+"b TO a", rename+"x TO b"),
		"renamed_twice":   altering(true, rename+"a TO x", "UPDATE T_ SET x = 8", rename+"x TO y"),
		"replaced":        altering(true, "ALTER TABLE T_ DROP b", "ALTER TABLE T_ ADD b int DEFAULT 4", "UPDATE T_ SET b = 6 WHERE id = 1", rename+"b TO x"),
		"default_dropped": altering(false, adding("int DEFAULT 1 NOT NULL"), "ALTER TABLE T_ ALTER c0 DROP DEFAULT"),
		"default_changed": altering(false, adding("int DEFAULT 1"), "ALTER TABLE T_ ALTER c0 SET DEFAULT 2", "INSERT INTO T_ (id) VALUES (6)"),
		"default_nulled":  altering(false, adding("int DEFAULT 1"), "UPDATE T_ SET c0 = NULL WHERE id = 2"),
		"added_twice":     altering(true, adding("int DEFAULT 1"), "UPDATE T_ SET a = 0", "ALTER TABLE T_ DROP c0", adding("int DEFAULT 2")),
		"beside_a_drop":   altering(false, "ALTER TABLE T_ DROP a", adding("varchar(3) DEFAULT 'x'")),
	}
}

func TestColumnMigrationsWithoutACopy(t *testing.T) {
	events := columnEvents()
	events["volatile"] = altering(true, adding("float8 DEFAULT random()"))
	events["renamed_twice"] = event{smallTable, events["renamed_twice"].migrate, false} // the columns' order identifies it
	events["money"] = altering(true, adding("money DEFAULT 1.5"))
	events["constants"] = altering(false, "CREATE TYPE mood AS ENUM ('sad', 'ok')", adding(
		"bool NOT NULL DEFAULT false", "bool DEFAULT true", "int8 DEFAULT -9007199254740993", "numeric(9,3) DEFAULT 1.5", "numeric DEFAULT 2.50",
		"float8 DEFAULT 1e-300", "real DEFAULT 0.1", "text NOT NULL DEFAULT ''", `text DEFAULT 'it''s \ "é" 😀, ? '`, "varchar(9) DEFAULT 'NULL'",
		"char(3) DEFAULT 'a'", "date DEFAULT '2020-02-29'", "timestamp DEFAULT '2020-01-01 10:00:00.5'", "timestamptz DEFAULT now()",
		"time DEFAULT '10:30'", "uuid DEFAULT 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'", `jsonb DEFAULT '{"b": [1, "\"é"], "a": null}'`,
		`json DEFAULT '{"a":  1}'`, "text[] DEFAULT '{}'", "mood DEFAULT 'ok'", "interval DEFAULT '-1 day 2 hours'", "inet DEFAULT '10.0.0.1'"))

	eachServer(t, func(t *testing.T, to string) { followEvents(t, onPostgres, to, "", events).assertFollowed() })
}

func TestBinlogColumnMigrationsWithoutACopy(t *testing.T) {
	events := columnEvents()
	events["changed"] = altering(false, "ALTER TABLE T_ CHANGE a x int NULL, ADD INDEX (b)")
	events["required"] = altering(true, "ALTER TABLE T_ CHANGE a x int NOT NULL")
	events["emptied"] = altering(true, "ALTER TABLE T_ DROP b", "ALTER TABLE T_ ADD b int", "ALTER TABLE T_ RENAME COLUMN b TO x")
	events["look_alike"] = altering(true, "ALTER TABLE T_ DROP b, ADD x int")
	events["volatile"] = altering(true, adding("datetime DEFAULT now()"))
	events["rounded"] = altering(true, adding("decimal(3,1) DEFAULT 1.25"))
	events["constants"] = altering(false, adding(
		"bool NOT NULL DEFAULT FALSE", "bool DEFAULT b'1' NOT NULL", "bigint DEFAULT -9007199254740993", "int unsigned DEFAULT '7' FIRST",
		"int NOT NULL", "decimal(9,3) DEFAULT 1.5", "decimal(50,2) NOT NULL", "double DEFAULT 0.1", "varchar(9) NOT NULL", "varchar(9) DEFAULT ''",
		"varchar(9) CHARACTER SET latin1 DEFAULT 'it''s' COMMENT 'x'", "char(3) DEFAULT 'a'", "text DEFAULT ('x') NOT NULL", "json DEFAULT ('{}')",
		"enum('2', '1') DEFAULT '1'", "date DEFAULT '2020-02-29'", "datetime(3) DEFAULT '2020-01-01 10:00:00.5'"))

	eachServer(t, func(t *testing.T, to string) { followEvents(t, onMariaDB, to, "", events).assertFollowed() })
}

// byBounds returns the statements that create a PostgreSQL table with the partitions T__0, T__1 and
// so on, and a row for each value of its column k.
func byBounds(kind, strategy, values string, bounds ...string) string {
	sql := "CREATE TABLE T_ (id serial, k " + kind + ", PRIMARY KEY (id, k)) PARTITION BY " + strategy + " (k);"
	for i, bound := range bounds {
		if bound != "DEFAULT" {
			bound = "FOR VALUES " + bound
		}
		sql += fmt.Sprintf("CREATE TABLE T__%d PARTITION OF T_ %s;", i, bound)
	}
	return sql + "INSERT INTO T_ (k) SELECT unnest(ARRAY[" + values + "]::" + kind + "[])"
}

func TestPartitionsLeaveWithoutACopy(t *testing.T) {
	const insert = "INSERT INTO T_ (k) VALUES "
	numbers := byBounds("int", "RANGE", "-6, -5, 9, 10, 30", "FROM (MINVALUE) TO (-5)", "FROM (-5) TO (10)", "FROM (10) TO (20)", "DEFAULT")
	nested := byBounds("int", "LIST", "1, 1, 1, 1, 2", "IN (2)", `IN (1) PARTITION BY HASH (id);
		CREATE TABLE T__a PARTITION OF T__1 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE T__b PARTITION OF T__1 FOR VALUES WITH (MODULUS 2, REMAINDER 1)`)
	const uuid = "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'"

	events := map[string]event{
		"dropped":   {numbers, insert + "(1); UPDATE T_ SET k = 11 WHERE k = 9; DROP TABLE T__1; " + insert + "(2)", false},
		"detached":  {numbers, "ALTER TABLE T_ DETACH PARTITION T__0; INSERT INTO T__0 VALUES (9, -7)", false},
		"truncated": {numbers, insert + "(1); TRUNCATE T__1, T__2; " + insert + "(2)", false},
		"recreated": {numbers, "DROP TABLE T__1; CREATE TABLE T__1 PARTITION OF T_ FOR VALUES FROM (0) TO (10); " + insert + "(9), (-5)", false},
		"filled":    {numbers, insert + "(12); ALTER TABLE T_ ADD c int DEFAULT 3; DROP TABLE T__1", false},
		"others":    {numbers, "DROP TABLE T__3", true},
		"renamed":   {numbers, "DROP TABLE T__1; ALTER TABLE T_ RENAME k TO n", true},
		"subtree":   {nested, "DROP TABLE T__1", false},
		"hashed":    {nested, "TRUNCATE T__a", true},
		"collated":  {byBounds("text", "RANGE", "'a', 'n'", "FROM ('a') TO ('m')", "DEFAULT"), "DROP TABLE T__0", true},
		"listed":    {byBounds("text", "LIST", "'eu', 'EU', 'eu ', 'a'', é', ''", "IN ('eu', 'a'', é', '', NULL)", "DEFAULT"), "DROP TABLE T__0", false},
		"flags":     {byBounds("bool", "LIST", "true, false", "IN (true)", "IN (false)"), "DROP TABLE T__0", false},
		"tenants":   {byBounds("uuid", "LIST", uuid+", gen_random_uuid()", "IN ("+uuid+")", "DEFAULT"), "DROP TABLE T__0", false},
		"days":      {byBounds("date", "RANGE", "'2020-01-31', '2020-02-01'", "FROM ('2020-02-01') TO (MAXVALUE)", "DEFAULT"), "DROP TABLE T__0", false},
		"instants": {byBounds("timestamptz", "RANGE", "'2020-01-31 18:29:59.999999Z', '2020-01-31 18:30Z'",
			"FROM ('2020-01-01') TO ('2020-02-01 00:00+05:30')", "DEFAULT"), "DROP TABLE T__0", false},
	}
	eachServer(t, func(t *testing.T, to string) { followEvents(t, onPostgres, to, "", events).assertFollowed() })
}

func TestExcludedPartitionStaysOutOfAMirror(t *testing.T) {
	const keys = "SELECT k FROM t ORDER BY k"
	schema := byBounds("int", "RANGE", "1, 2, 11, 12", "FROM (0) TO (10)", "FROM (10) TO (20)")
	c := newCopier(t, onPostgres, onPostgres, mirroring, strings.ReplaceAll(schema, "T_", "t"))
	c.run("--exclude-tables=t_1").Exits(0, "")
	c.to.expect(keys, "1", "2")

	c.from.query("INSERT INTO t (k) VALUES (3), (13); UPDATE t SET k = 14 WHERE k = 1; UPDATE t SET k = 4 WHERE k = 11")
	c.run("--exclude-tables=t_1").Exits(0, "")
	c.to.expect(keys, "2", "3", "4")

	c.run("--exclude-tables=t_0").Exits(0, "")
	c.to.expect(keys, "12", "13", "14")
}

// byLimits returns the statements that create a MySQL table with the partitions p0, p1 and so on, and rows
// with some values of its column k.
func byLimits(kind, key, values string, limits ...string) string {
	var partitions []string
	for i, limit := range append(limits, "MAXVALUE") {
		partitions = append(partitions, fmt.Sprintf("PARTITION p%d VALUES LESS THAN (%s)", i, limit))
	}
	return fmt.Sprintf("CREATE TABLE T_ (k %s PRIMARY KEY) PARTITION BY RANGE %s (%s); INSERT IGNORE INTO T_ VALUES %s",
		kind, key, strings.Join(partitions, ", "), values)
}

func TestBinlogPartitionsLeaveWithoutACopy(t *testing.T) {
	const (
		drop  = "ALTER TABLE T_ DROP PARTITION "
		split = "ALTER TABLE T_ REORGANIZE PARTITION p3 INTO (PARTITION p3 VALUES LESS THAN (30), PARTITION p4 VALUES LESS THAN MAXVALUE); "
		times = "('2019-12-31 23:59:59'), ('2020-01-01'), ('2020-12-31 23:59:59'), ('2021-01-01')"
	)
	numbers := byLimits("int", "(k)", "(-6), (-5), (9), (10), (20), (30)", "-5", "10", "20")

	eachServer(t, func(t *testing.T, to string) {
		dates := times
		if to != onPostgres {
			dates += ", ('0000-00-00'), ('2020-00-00'), ('2020-05-00')"
		}
		days := byLimits("datetime", "(TO_DAYS(k))", dates, "0", "TO_DAYS('2021-01-01')")

		followEvents(t, onMariaDB, to, "", map[string]event{
			"rotated":     {numbers, "INSERT INTO T_ VALUES (1); " + split + drop + "p1; INSERT INTO T_ VALUES (2)", false},
			"taken_over":  {numbers, drop + "p1; INSERT INTO T_ VALUES (2); ALTER TABLE T_ TRUNCATE PARTITION P2, p3", false},
			"merged":      {numbers, "ALTER TABLE T_ REORGANIZE PARTITION p0, p1 INTO (PARTITION p VALUES LESS THAN (10)); " + drop + "p2", false},
			"reorganized": {numbers, split + drop + "p3", true},
			"days":        {days, drop + "p1", false},
			"no_days":     {days, drop + "p0", false},
			"years":       {byLimits("datetime", "(YEAR(k))", dates, "2020", "2021"), drop + "p1", false},
			"by_columns":  {byLimits("datetime", "COLUMNS (k)", dates, "'2020-01-01'", "'2021-01-01 00:00:00'"), drop + "p1", false},
			"instants":    {byLimits("timestamp", "(UNIX_TIMESTAMP(k))", times, "UNIX_TIMESTAMP('2020-01-01')"), drop + "p0", false},
			"months":      {byLimits("datetime", "(MONTH(k))", times, "6"), drop + "p0", true},
			"collated":    {byLimits("varchar(3)", "COLUMNS (k)", "('a'), ('Z')", "'m'"), drop + "p0", true},
			"listed": {"CREATE TABLE T_ (k int PRIMARY KEY) PARTITION BY LIST (k) (PARTITION a VALUES IN (1, 3), PARTITION b VALUES IN (2));" +
				"INSERT INTO T_ VALUES (1), (2), (3)", drop + "a", false},
		}).assertFollowed()
	})
}

// Later steps of a backlog still find changes from before the migration.
func TestBacklogAcrossAMigration(t *testing.T) {
	followEvents(t, onPostgres, onPostgres, "--step-bytes 1", map[string]event{
		"altered": altering(false, "ALTER TABLE T_ RENAME a TO x", adding("int DEFAULT 1")),
		"rotated": {byBounds("int", "LIST", "1, 2", "IN (1)", "DEFAULT"), "INSERT INTO T_ (k) VALUES (1); DROP TABLE T__0; INSERT INTO T_ (k) VALUES (1)", false},
	}).assertFollowed()
}

func TestBinlogBacklogAcrossDroppedPartitions(t *testing.T) {
	const migrate = "ALTER TABLE T_ DROP PARTITION p0; INSERT INTO T_ VALUES (2); ALTER TABLE T_ DROP PARTITION p1; INSERT INTO T_ VALUES (3)"
	events := map[string]event{"rotated": {byLimits("int", "(k)", "(1), (10), (20)", "10", "20"), migrate, false}}
	followEvents(t, onMariaDB, onMariaDB, "--step-bytes 1", events).assertFollowed()
}

func TestRenamedColumnKeepsItsViewAndIndex(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring+" --set keep_definitions=true", strings.ReplaceAll(smallTable, "T_", "t")+"; CREATE INDEX ON t (a)")
	c.run().Exits(0, "")
	c.to.query("CREATE VIEW total AS SELECT sum(a) FROM t; CREATE INDEX own ON t (b, a)")

	c.from.query("ALTER TABLE t RENAME a TO amount; UPDATE t SET amount = 5 WHERE id = 1")
	assertNoCopy(t, c.run())
	c.to.expect("TABLE total", "10")

	// This one needs a copy, and the view keeps the column from being widened.
	c.from.query("ALTER TABLE t RENAME amount TO cents; ALTER TABLE t ALTER cents TYPE bigint USING cents * 100")
	c.run().Exits(0, "")
	c.to.expect("TABLE total", "1000")
	c.to.expect("SELECT count(*) FROM pg_indexes WHERE tablename = 't' AND indexdef LIKE '%cents)'", "2")
}

func TestLabelThatIsRenamedAtBothEndsKeepsItsView(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring+" --set keep_definitions=true",
		"CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id int PRIMARY KEY, m mood); INSERT INTO t VALUES (1, 'ok')")
	c.run().Exits(0, "")
	c.to.query("CREATE VIEW fine AS SELECT count(*) FROM t WHERE m = 'ok'")

	const rename = "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'"
	c.from.query("INSERT INTO t VALUES (2, 'ok'); " + rename)
	c.to.query(rename)
	c.run().Exits(0, "")
	c.to.expect("TABLE fine", "2")
}

func TestOwnerRepeatsTheMigration(t *testing.T)       { ownerRepeatsTheMigration(t, onPostgres) }
func TestBinlogOwnerRepeatsTheMigration(t *testing.T) { ownerRepeatsTheMigration(t, onMariaDB) }

// The mirror is then as an interrupted run leaves it.
func ownerRepeatsTheMigration(t *testing.T, kind string) {
	c := newCopier(t, kind, kind, mirroringFrom(kind), strings.ReplaceAll(smallTable, "T_", "t"))
	c.run().Exits(0, "")

	const migration = "ALTER TABLE t RENAME COLUMN a TO x; ALTER TABLE t ADD s varchar(5) DEFAULT 'on', ADD n decimal(4,2) DEFAULT 1, ADD d date"
	c.from.query(migration)
	c.to.query(migration)
	assertNoCopy(t, c.run())

	c.from.query("ALTER TABLE t ADD u varchar(5) DEFAULT 'on'")
	c.to.query("ALTER TABLE t ADD u varchar(5) DEFAULT 'ON'")
	c.run().Exits(0, "").Says("already has the new column u")
	c.assertRows()
}

func TestPartitionOfAReferencedMirrorIsCopied(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, strings.ReplaceAll(byBounds("int", "LIST", "1, 2", "IN (1)", "IN (2)"), "T_", "t"))
	c.from.query("CREATE TABLE child (id int PRIMARY KEY, k int)")
	c.run().Exits(0, "")
	c.to.query("ALTER TABLE child ADD FOREIGN KEY (id, k) REFERENCES t ON DELETE CASCADE")

	c.from.query("DROP TABLE t_0")
	c.run().Exits(0, "").Says("it has lost the rows of a partition, and a foreign key of public.child")
	c.assertRows()
}
