//go:build integration

package changes_test

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// retyping is a migration of one column: its types, a value that only the old one has, and one that only
// the new one has.
type retyping struct{ from, to, old, now string }

var retypings = map[string][]retyping{
	onPostgres: {
		{"int", "text", "10115", "'01067'"},
		{"text", "int", "'n/a'", "7"},
		{"int", "bigint", "1", "5000000000"},
		{"bigint", "smallint", "5000000000", "7"},
		{"varchar(3)", "text", "'abc'", "'longer'"},
		{"text", "varchar(3)", "'longer'", "'abc'"},
		{"char(2)", "char(4)", "'ab'", "'abc'"},
		{"numeric(8,2)", "numeric(12,4)", "1.25", "1.2345"},
		{"numeric(8,2)", "text", "1.25", "'n/a'"},
		{"numeric(8,2)", "numeric", "1.25", "1.23456789"},
		{"real", "double precision", "0.1", "0.123456789012"},
		{"double precision", "bigint", "0.5", "9007199254740993"},
		{"date", "timestamp", "'2026-01-02'", "'2026-01-02 03:04:05'"},
		{"timestamp", "date", "'2026-01-02 03:04:05'", "'2026-01-03'"},
		{"timestamp(0)", "timestamp(6)", "'2026-01-02 03:04:05'", "'2026-01-02 03:04:05.678901'"},
		{"timestamp", "timestamptz", "'2026-01-02 03:04:05'", "'2026-01-02 03:04:05+02'"},
		{"timestamptz", "timestamp", "'2026-01-02 03:04:05+02'", "'2026-01-02 03:04:05'"},
		{"int", "uuid", "1", "'123e4567-e89b-12d3-a456-426614174000'"},
		{"int", "boolean", "2", "true"},
		{"boolean", "int", "true", "2"},
		{"text", "jsonb", "'plain'", `'{"a": [1, null]}'`},
		{"jsonb", "text", `'{"a": 1}'`, "'plain'"},
		{"text", "bytea", "'plain'", `'\xff00'`},
		{"bytea", "text", `'\xff00'`, "'plain'"},
		{"text", "text[]", "'plain'", `'{a,"b c"}'`},
		{"int[]", "bigint[]", "'{1}'", "'{5000000000}'"},
	},
	onMariaDB: {
		{"int", "varchar(8)", "10115", "'01067'"},
		{"varchar(8)", "int", "'n/a'", "7"},
		{"int", "bigint unsigned", "-1", "18000000000000000000"},
		{"mediumint", "int", "1", "2000000000"},
		{"varchar(3)", "text", "'abc'", "'longer'"},
		{"text", "mediumtext", "'abc'", "repeat('x', 70000)"},
		{"text", "varchar(3)", "'longer'", "'abc'"},
		{"varchar(9) CHARACTER SET latin1", "varchar(9) CHARACTER SET utf8mb4", "'abc'", "'日本'"},
		{"enum('a','b')", "enum('a','b','c')", "'b'", "'c'"},
		{"enum('a','b')", "enum('c','a')", "'b'", "'c'"},
		{"decimal(8,2)", "decimal(12,4)", "1.25", "1.2345"},
		{"date", "datetime(3)", "'2026-01-02'", "'2026-01-02 03:04:05.678'"},
		{"datetime", "timestamp(6) NULL", "'1950-01-02 03:04:05'", "'2026-01-02 03:04:05.678901'"},
		{"text", "json", "'plain'", `'{"a": 1}'`},
		{"json", "text", `'{"a": 1}'`, "'plain'"},
		{"varchar(9)", "blob", "'plain'", "x'ff00'"},
		{"blob", "text", "x'ff00'", "'plain'"},
		{"varchar(9)", "boolean", "'yes'", "true"},
	},
}

// migrations returns a schema, and statements that change its types, columns, keys and nullability.
func migrations(kind string) (schema, migration string) {
	var columns, clauses, old, now []string
	for i, r := range retypings[kind] {
		columns = append(columns, fmt.Sprintf("c%02d %s", i, r.from))
		old = append(old, r.old)
		now = append(now, r.now)
		if kind == onPostgres {
			clauses = append(clauses, fmt.Sprintf("ALTER c%02d TYPE %s USING NULL", i, r.to))
		} else {
			clauses = append(clauses, fmt.Sprintf("MODIFY c%02d %s", i, r.to))
		}
	}
	schema = fmt.Sprintf(`CREATE TABLE types (id int PRIMARY KEY, %s); INSERT INTO types VALUES (1, %s);
		CREATE TABLE names (id int PRIMARY KEY, old int NOT NULL, gone int NOT NULL, strict int NOT NULL, lax int); INSERT INTO names VALUES (1, 2, 3, 4, NULL);
		CREATE TABLE wider (id int PRIMARY KEY, n int NOT NULL); INSERT INTO wider VALUES (1, 1);
		CREATE TABLE narrower (id int, n int, PRIMARY KEY (id, n)); INSERT INTO narrower VALUES (1, 1), (1, 2);
		CREATE TABLE moved (id int PRIMARY KEY, n int); INSERT INTO moved VALUES (1, 1), (2, 2)`, strings.Join(columns, ", "), strings.Join(old, ", "))
	migration = fmt.Sprintf(`DELETE FROM types; ALTER TABLE types %s; INSERT INTO types VALUES (2, %s);
		ALTER TABLE names RENAME COLUMN old TO renamed; ALTER TABLE names DROP gone; UPDATE names SET lax = 5;
		ALTER TABLE names RELAX, REQUIRE, ADD added int NOT NULL DEFAULT VOLATILE; UPDATE names SET strict = NULL;
		ALTER TABLE wider DROP_KEY_wider, ADD PRIMARY KEY (id, n); INSERT INTO wider VALUES (1, 2);
		DELETE FROM narrower WHERE n = 1; ALTER TABLE narrower DROP_KEY_narrower, ADD PRIMARY KEY (id);
		ALTER TABLE moved ADD uid varchar(9); UPDATE moved SET uid = concat('u', id); ALTER TABLE moved DROP id, ADD PRIMARY KEY (uid)`,
		strings.Join(clauses, ", "), strings.Join(now, ", "))
	dialect := []string{"VOLATILE", "6 + 0 * random()", "RELAX", "ALTER strict DROP NOT NULL", "REQUIRE", "ALTER lax SET NOT NULL",
		"DROP_KEY_wider", "DROP CONSTRAINT wider_pkey", "DROP_KEY_narrower", "DROP CONSTRAINT narrower_pkey"}
	if kind == onMariaDB {
		dialect = []string{"VOLATILE", "6", "RELAX", "MODIFY strict int", "REQUIRE", "MODIFY lax int NOT NULL", "DROP_KEY_wider", "DROP PRIMARY KEY", "DROP_KEY_narrower", "DROP PRIMARY KEY"}
	}
	return schema, strings.NewReplacer(dialect...).Replace(migration)
}

func TestFollowTakesTheSourcesDefinition(t *testing.T) {
	for _, c := range []struct{ from, to, mode string }{
		{onPostgres, onPostgres, mirroring}, {onPostgres, onMariaDB, mirroring},
		{onMariaDB, onMariaDB, deleting}, {onMariaDB, onPostgres, replacing},
	} {
		t.Run(c.from+" to "+c.to+" "+c.mode, func(t *testing.T) {
			schema, migration := migrations(c.from)
			j := newCopier(t, c.from, c.to, c.mode, schema)
			j.run().Exits(0, "")
			j.from.query(migration)
			j.LoseState()
			j.run().Exits(0, "")
			j.assertFollowed()

			j.from.query("UPDATE types SET id = 3; UPDATE names SET lax = 7; UPDATE moved SET n = 3; DELETE FROM wider WHERE n = 1; UPDATE narrower SET n = 9")
			if r := j.run().Exits(0, ""); strings.Contains(r.Err, "the table") {
				t.Errorf("a night without a migration: %s", r.Err)
			}
			j.assertFollowed()
		})
	}
}

func TestFollowOneTable(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, deleting+" --primary-key id", "CREATE TABLE t (id int PRIMARY KEY, zip int, n text NOT NULL); INSERT INTO t VALUES (1, 10115, 'x')")
	j.only("t", "")
	j.run().Exits(0, "")
	j.from.query(`ALTER TABLE t ALTER zip TYPE text, ALTER n TYPE int USING 5, DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, n);
		INSERT INTO t VALUES (1, '01067', 6)`)
	j.flags = strings.Replace(j.flags, "--primary-key id", "--primary-key id,n", 1)
	j.night++
	j.Call(production.Wiring(), j.arguments("plan")...).Exits(0, "")
	j.repeat().Exits(0, "")
	j.assertFollowed()
	j.repeat().Exits(0, "")
	j.from.query("UPDATE t SET zip = '007'")
	j.run().Exits(0, "")
	j.assertFollowed()
}

const customers = `CREATE TABLE users (id int PRIMARY KEY, zip int); CREATE TABLE orders (id int PRIMARY KEY, user_id int);
	INSERT INTO users VALUES (1, 10115); INSERT INTO orders VALUES (1, 1)`

func TestFollowKeepsWhatTheUserAdded(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, replacing, customers)
	j.run().Exits(0, "")
	j.to.query(`ALTER TABLE users ADD loaded int NOT NULL DEFAULT 9; CREATE INDEX by_zip ON users (zip); GRANT SELECT ON users TO PUBLIC;
		COMMENT ON COLUMN users.zip IS 'postal'; ALTER TABLE orders ADD CONSTRAINT owner FOREIGN KEY (user_id) REFERENCES users;
		CREATE VIEW zips AS SELECT zip FROM users`)
	j.from.query(`ALTER TABLE users ALTER zip TYPE text, ALTER id TYPE uuid USING md5(id::text)::uuid;
		ALTER TABLE orders ALTER user_id TYPE uuid USING md5(user_id::text)::uuid`)
	r := j.run().Exits(64, "").Says("view zips", "ALTER TABLE public.users")
	j.to.expect("TABLE users", "1 10115 9")
	_, statements, _ := strings.Cut(r.Err, "create it again: ")
	statements, _, _ = strings.Cut(statements, "\n")
	j.to.query("DROP VIEW zips; " + statements + "CREATE VIEW zips AS SELECT zip FROM users")
	j.repeat().Exits(0, "")
	j.assertRows()

	j.from.query("ALTER TABLE users DROP CONSTRAINT users_pkey, ADD PRIMARY KEY (zip); UPDATE orders SET id = 2")
	j.run().Exits(0, "")
	j.assertRows()
	j.to.expect(`SELECT pg_typeof(id), loaded, col_description('users'::regclass, 2), to_regclass('by_zip'), has_table_privilege('public', 'users', 'SELECT') FROM users`,
		"uuid 9 postal by_zip t")
	j.to.expect("SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE contype <> 'n' AND conrelid IN ('users'::regclass, 'orders'::regclass) ORDER BY 1",
		"FOREIGN KEY (user_id) REFERENCES users(id)", "PRIMARY KEY (id)", "PRIMARY KEY (zip)", "UNIQUE (id)")
}

func TestFollowRestoresForeignKeysInMySQL(t *testing.T) {
	j := newCopier(t, onMariaDB, onMariaDB, replacing, customers)
	j.run().Exits(0, "")
	j.to.query(`ALTER TABLE users MODIFY zip int COMMENT 'postal', ADD INDEX by_zip (zip); ALTER TABLE orders ADD CONSTRAINT owner FOREIGN KEY (user_id) REFERENCES users (id);
		CREATE TABLE outside (user_id int, FOREIGN KEY (user_id) REFERENCES users (id))`)
	j.from.query("ALTER TABLE users MODIFY id bigint, MODIFY zip varchar(5); ALTER TABLE orders MODIFY user_id bigint; INSERT INTO users VALUES (5000000000, '01067')")
	j.run().Exits(64, "").Says("outside", "MODIFY COLUMN `id` bigint")
	j.to.query("DROP TABLE outside")
	j.LoseState()
	j.repeat().Exits(0, "")
	j.assertFollowed()
	j.to.expect("SELECT constraint_name FROM information_schema.referential_constraints WHERE constraint_schema = database()", "owner")
	j.to.expect("SELECT column_comment, column_key FROM information_schema.columns WHERE table_schema = database() AND column_name = 'zip'", "postal MUL")

	j.from.query("DELETE FROM orders; ALTER TABLE users RENAME COLUMN id TO uid")
	j.run().Exits(0, "")
	j.assertFollowed()
}

func TestFollowIsFinishedByRepeating(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, replacing, customers)
	j.run().Exits(0, "")
	j.to.query(`CREATE FUNCTION die() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%TYPE uuid%' THEN PERFORM pg_terminate_backend(pg_backend_pid()); END IF; END $$;
		CREATE EVENT TRIGGER die ON ddl_command_end EXECUTE FUNCTION die()`)
	j.from.query("ALTER TABLE users ALTER zip TYPE uuid USING md5('a')::uuid")
	if r := j.run(); r.Code == 0 {
		t.Fatalf("the run has ended without the new type: %s", r.Err)
	}
	j.assertRows()
	j.to.query("DROP EVENT TRIGGER die")
	j.LoseState()
	j.repeat().Exits(0, "")
	j.assertFollowed()
}

func TestReleasedPoliciesLoadWhatFits(t *testing.T) {
	for _, kind := range []string{onPostgres, onMariaDB} {
		t.Run(kind, func(t *testing.T) {
			j := newCopier(t, kind, kind, replacing, customers+"; CREATE TABLE notes (id int PRIMARY KEY, note varchar(3)); INSERT INTO notes VALUES (1, 'abc')")
			j.under("evolve")
			j.run().Exits(0, "")
			migration := "ALTER TABLE users ALTER zip TYPE text; ALTER TABLE notes ALTER note TYPE text; ALTER TABLE orders DROP CONSTRAINT orders_pkey"
			if kind == onMariaDB {
				migration = "ALTER TABLE users MODIFY zip text; ALTER TABLE notes MODIFY note text; ALTER TABLE orders DROP PRIMARY KEY"
			}
			j.from.query(migration + ", ADD PRIMARY KEY (id, user_id); INSERT INTO notes VALUES (2, 'longer')")
			j.run().Exits(0, "")
			j.assertRows()

			j.from.query("INSERT INTO users VALUES (2, '01067'); INSERT INTO orders VALUES (1, 2)")
			j.paste(j.run().Exits(65, "").Says("01067", "--on-schema-change follow"))
			j.repeat().Exits(0, "")
			j.assertRows()
		})
	}
}

func TestUsersTypesBindUntilTheSourceChanges(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, replacing, "CREATE TABLE t (code text, zip int); INSERT INTO t VALUES ('7', 10115)")
	j.flags = strings.Replace(j.flags, "--create-table", "--create-table=false", 1)
	j.to.query("CREATE TABLE t (code int, zip int)")
	j.under("fail")
	j.run().Exits(0, "")
	j.from.query("ALTER TABLE t ALTER zip TYPE text")
	j.run().Exits(0, "")
	j.from.query("UPDATE t SET zip = '01067'")
	j.run().Exits(65, "").Says("01067")
	j.under("follow")
	j.repeat().Exits(0, "")
	j.to.expect("TABLE t", "7 01067")
}

func TestFollowKeepsARenamedMask(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, ssn int); INSERT INTO t VALUES (1, 123)", toMirror)
	j.write(`tables: "public.*"`, "on_schema_change: follow", `select: "* EXCLUDE (ssn)"`)
	j.run().Exits(0, "")
	j.source.exec("ALTER TABLE t RENAME ssn TO tax_id")
	j.run().Exits(0, "").Says("ssn is now tax_id")
	j.write(`tables: "public.*"`, "on_schema_change: follow", `select: "* EXCLUDE (tax_id)"`)
	j.run().Exits(0, "")
	if rows := j.mirror.value("TABLE t"); rows != "1" {
		t.Errorf("the mirror has %s", rows)
	}
}

func TestChangeFilesFollow(t *testing.T) {
	j := newJob(t, "CREATE TABLE t (id int PRIMARY KEY, zip int, old int, price numeric(8,2)); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 10115, 2, 1.25)",
		toFiles, `{to: "LAKE-parquet/{table}/", format: parquet}`)
	j.write(`tables: "public.*"`, "on_schema_change: follow")
	j.sync()
	for _, migration := range []string{
		"ALTER TABLE t ALTER zip TYPE text, ALTER id TYPE bigint; INSERT INTO t VALUES (5000000000, '01067')",
		"ALTER TABLE t RENAME old TO renamed; ALTER TABLE t ADD added int NOT NULL DEFAULT 6",
		"ALTER TABLE t ALTER price TYPE numeric(12,2); UPDATE t SET price = 1234567890.25", // without a rewrite
	} {
		j.source.exec(migration)
		j.sync().Says("table again")
	}
}

func TestSnapshotsInADirectoryFollow(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, "", customers)
	export := func(key, policy string) harness.Result {
		return j.Call(production.Wiring(), "run", "--from", "env:SOURCE", "--from-tables", "*", "--to", j.Path("lake/{table}/dt={key}/"),
			"--format", "parquet", "--key", key, "--on-schema-change", policy)
	}
	export("1", "follow").Exits(0, "")
	j.from.query("ALTER TABLE users ALTER zip TYPE text USING '0' || zip; ALTER TABLE orders DROP user_id")
	export("2", "evolve").Exits(64, "").Says("zip is now string").Says("add: --on-schema-change follow")
	export("2", "follow").Exits(0, "").Says("earlier Parquet files keep their types")
	j.Call(production.Wiring(), "run", "--from", j.Path("lake/users/dt=2/"), "--from-format", "parquet", "--to", "env:COPY", "--table", "users", "--create-table").Exits(0, "")
	j.to.expect("SELECT zip FROM users", "010115")

	j.from.query("ALTER TABLE users ALTER zip TYPE jsonb USING '[1]'")
	if r := export("3", "follow").Exits(0, ""); strings.Contains(r.Err, "is now") {
		t.Errorf("text has become JSON in the directory: %s", r.Err)
	}
}

func TestReplacedTableFollowsAFile(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, "", "SELECT")
	for key, zip := range []string{"10115", "01067", "20095"} {
		j.WriteFile("t.csv", "id,zip\n1,"+zip+"\n")
		j.Call(production.Wiring(), "run", "--from", j.Path("t.csv"), "--to", "env:COPY", "--table", "t", "--create-table", "--mode", "replace",
			"--key", fmt.Sprint(key), "--on-schema-change", "follow").Exits(0, "")
		j.to.expect("SELECT zip FROM t", zip)
	}
}

func TestOneRefusalListsEveryTable(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, replacing, customers)
	j.under("fail")
	j.run().Exits(0, "")
	j.from.query("ALTER TABLE users ALTER zip TYPE text USING 'n/a'; ALTER TABLE orders ADD note text DEFAULT 'x'")
	j.paste(j.run().Exits(64, "").Says("--on-schema-change follow"))
	j.repeat().Exits(0, "")
	j.assertFollowed()
}

func TestFollowKeepsKeysApartInMySQL(t *testing.T) {
	j := newCopier(t, onMariaDB, onMariaDB, replacing, "CREATE TABLE t (name varchar(9) COLLATE utf8mb4_general_ci PRIMARY KEY); INSERT INTO t VALUES ('a')")
	j.run().Exits(0, "")
	j.from.query("ALTER TABLE t MODIFY name varchar(9) COLLATE utf8mb4_bin; INSERT INTO t VALUES ('A')")
	j.run().Exits(0, "")
	j.assertFollowed()

	j.from.query("ALTER TABLE t MODIFY name binary(16)")
	j.run().Exits(0, "")
	j.assertFollowed()
}

func TestTextIsCastToANumberOnPurpose(t *testing.T) {
	j := newCopier(t, onPostgres, onPostgres, replacing, customers)
	j.only("users", "")
	j.under("evolve")
	j.run().Exits(0, "")
	j.from.query("ALTER TABLE users ALTER zip TYPE text USING '01067'")
	j.run().Exits(65, "").Says("cast it in the job")
	j.flags += " --type zip:int32"
	j.repeat().Exits(0, "")
	j.to.expect("TABLE users", "1 1067")
}

// The server overestimates the cost of a destination's catalog queries, and would spend seconds compiling them.
func TestCatalogQueryIsNotCompiled(t *testing.T) {
	t.Parallel()
	j := newManyTables(t, onPostgres, 1)
	catalogQuery := regexp.MustCompile(`WITH RECURSIVE (c|below) `) // for a table's columns and its foreign keys

	var queries, compiled atomic.Int32
	j.proxy("COPY").Intercept(func(request []byte) tcpproxy.Action {
		if at := catalogQuery.FindIndex(request); at != nil {
			queries.Add(1)
			if !bytes.Contains(request[:at[0]], []byte("set_config('jit', 'off', true)")) {
				compiled.Add(1)
			}
		}
		return tcpproxy.Forward
	})

	j.run(asMirror).Exits(0, "")
	if queries.Load() == 0 || compiled.Load() > 0 {
		t.Errorf("%d of %d requests with a catalog query leave JIT on", compiled.Load(), queries.Load())
	}
}
