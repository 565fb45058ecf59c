//go:build integration

package sqldb_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestPostgresSchemas(t *testing.T) {
	db := newPostgres(t)
	db.exec(`CREATE SCHEMA other; CREATE SCHEMA "s.1"; CREATE TEMP TABLE scratch (id bigint)`)
	db.create("a", "other.a", "other.b", "other.tmp", `"s.1".c`, "owned")
	db.exec("CREATE MATERIALIZED VIEW m AS SELECT * FROM a; ALTER EXTENSION plpgsql ADD TABLE owned")
	db.equal(db.list("*").refs(), "[a]")
	db.equal(db.list("*.*", "-tmp").finish(), `map["s.1".c:[5] a:[1] other.a:[2] other.b:[3]]`)
	db.equal(db.list("a", "pg_catalog.*", "*.pg_class", "*.scratch").Unmatched, "[pg_catalog.* *.pg_class *.scratch]")
	db.equal(db.list("owned", "*.m").finish(), "map[m:[1] owned:[6]]")
	db.equal(db.list("pg_catalog.pg_am").refs(), "[pg_catalog.pg_am]")
	db.exec("ALTER ROLE " + db.name + " SET search_path = other, public")
	db.equal(db.list("*").refs(), "[other.a other.b other.tmp]")
	db.equal(db.list("*").source.(source.Locator).Reached(), db.name)
}

func TestPostgresPartitions(t *testing.T) {
	db := newPostgres(t)
	db.exec(`CREATE SCHEMA parts; CREATE TABLE p (id bigint PRIMARY KEY) PARTITION BY RANGE (id);
		CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10);
		CREATE TABLE parts.p2 PARTITION OF p FOR VALUES FROM (10) TO (20) PARTITION BY HASH (id);
		CREATE TABLE p2a PARTITION OF parts.p2 FOR VALUES WITH (MODULUS 1, REMAINDER 0);
		INSERT INTO p VALUES (1), (11)`)
	db.equal(db.list("*.*").finish(), "map[p:[1 11]]")
	db.equal(db.list("p?*", "parts.*").finish(), "map[p1:[1] parts.p2:[11]]")
	db.equal(db.list("*", "p1", "-p").refs(), "[p1]")
	db.contains(db.list("p", "p1").Warnings, "public.p1 are exported only as part of public.p")
	db.equal(db.list("*", "-p1").finish(), "map[p:[11]]")
	db.equal(db.list("*.*", "-p2").finish(), "map[p:[1]]")
	db.equal(db.list("*", "p2a", "-p2").finish(), "map[p:[1] p2a:[11]]")
	db.contains(db.list("*", "-p1", "-p2a").Tables[0].Unreadable, "matches all its partitions")
	e := db.list("*")
	db.equal(e.Tables[0].PrimaryKey, "[id]")

	db.exec("CREATE TABLE p3 PARTITION OF p FOR VALUES FROM (20) TO (30); INSERT INTO p VALUES (21); CREATE TABLE late AS SELECT 31::bigint id; ALTER TABLE late ALTER id SET NOT NULL")
	listed := db.list("*")
	e.begin()
	db.exec("ALTER TABLE p ATTACH PARTITION late FOR VALUES FROM (30) TO (40)")
	db.equal(e.read(), "map[p:[1 11 21]]")
	db.contains(listed.tryBegin(), "public.late was replaced or attached to another")
}

func TestPostgresInheritance(t *testing.T) {
	db := newPostgres(t)
	db.create("a", "b")
	db.exec(`CREATE TABLE a1 (extra int) INHERITS (a); CREATE TABLE a11 () INHERITS (a1); CREATE TABLE shared () INHERITS (a, b);
		INSERT INTO a1 VALUES (3); INSERT INTO a11 VALUES (4); INSERT INTO shared VALUES (5)`)
	db.equal(db.list("*").finish(), "map[a:[1] a1:[3] a11:[4] b:[2] shared:[5]]")
	db.equal(db.list("a").finish(), "map[a:[1 3 4 5]]")
	db.equal(db.list("a", "a1", "b").finish(), "map[a:[1 5] a1:[3 4] b:[2]]")
	db.equal(db.list("a", "-a1").finish(), "map[a:[1 5]]")
	db.exec("REVOKE SELECT ON a FROM "+db.name, "GRANT SELECT (id) ON a TO "+db.name)
	db.equal(db.list("a").finish(), "map[a:[1 3 4 5]]")
	db.contains(db.list("a", "a1").Tables[0].Unreadable, "GRANT SELECT ON public.a")
}

func TestPostgresUnreadable(t *testing.T) {
	db := newPostgres(t)
	db.exec(`CREATE SCHEMA "Closed"; CREATE TABLE empty (); CREATE MATERIALIZED VIEW m AS SELECT 4::bigint id WITH NO DATA`)
	db.create(`"Closed".a`, `"Denied"`, "partly")
	db.exec("ALTER TABLE partly ADD secret text", `REVOKE ALL ON SCHEMA "Closed" FROM `+db.name,
		`REVOKE ALL ON "Denied", partly FROM `+db.name, "GRANT SELECT (id) ON partly TO "+db.name)
	var unreadable []string
	for _, table := range db.list("*.*", "m").Tables {
		if table.Unreadable != nil {
			unreadable = append(unreadable, table.Table)
			if _, fix, ok := strings.Cut(table.Unreadable.Error(), "run: "); ok {
				db.exec(fix)
			}
		}
	}
	db.equal(unreadable, "[a Denied empty m]")
	_, err := db.list("partly").begin().split("partly")
	db.contains(err, "list the columns that the role may read")
	db.adjust = func(r *tableset.Request) { r.Plan.Selected = []runstate.Column{{Name: "id"}} }
	db.equal(db.list("*.*", "m", "-empty").finish(), "map[Closed.a:[1] Denied:[2] m:[4] partly:[3]]")
}

const waitingForLock = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"

// The snapshot has to follow a TRUNCATE that it waited for, whether or not LOCK TABLE is allowed.
func TestPostgresTruncatedWhileLocking(t *testing.T) {
	db := newPostgres(t)
	db.create("a", "b")
	for _, grant := range []string{"SELECT", "SELECT (id)"} {
		db.exec("REVOKE ALL ON b FROM "+db.name, "GRANT "+grant+" ON b TO "+db.name)
		tx := db.transaction("TRUNCATE b; INSERT INTO b SELECT id + 10 FROM a; UPDATE a SET id = id + 1")
		e := db.list("*")
		var begun errgroup.Group
		begun.Go(e.tryBegin)
		db.await(waitingForLock)
		db.run(tx, "COMMIT")
		db.check(begun.Wait())
		id := db.number("SELECT id FROM a")
		db.equal(e.read(), fmt.Sprintf("map[a:[%d] b:[%d]]", id, id+9))
		db.check(e.source.Close())
	}
}

// holdLeader splits the tables, and opens one so that the next reader needs another connection.
func (e *export) holdLeader(ref string) source.Reader {
	for _, ref := range e.refs() {
		_, err := e.split(ref)
		e.check(err)
	}
	r, err := e.open(ref, 0)
	e.check(err)
	return r
}

func TestPostgresReaderPassesWaitingAlter(t *testing.T) {
	db := newPostgres(t)
	db.create("a", "b")
	e, other := db.list("*").begin(), db.dial()
	first := e.holdLeader("a")
	var altered, read errgroup.Group
	altered.Go(func() error { _, err := other("ALTER TABLE b ALTER id TYPE numeric"); return err })
	db.await(waitingForLock)
	var values []int64
	read.Go(func() error {
		r, err := e.open("b", 0)
		if err == nil {
			values, err = e.drain(r)
		}
		return err
	})
	db.await("SELECT count(*) FROM pg_stat_activity WHERE usename = '" + db.name + "' AND state = 'idle in transaction (aborted)'")
	_, err := e.drain(first)
	db.check(err)
	db.check(read.Wait())
	db.equal(values, "[2]")
	db.check(e.source.Close())
	db.check(altered.Wait())
}

func TestPostgresFailsInsteadOfReadingNothing(t *testing.T) {
	db := newPostgres(t)
	db.exec("CREATE SCHEMA s")
	db.create("a", "b", "s.c")
	e := db.list("*.*").begin()
	_, err := e.drain(e.holdLeader("a"))
	db.check(err)
	db.exec("ALTER SCHEMA s RENAME TO old; CREATE SCHEMA s; CREATE TABLE s.c AS TABLE old.c")
	_, err = e.open("s.c", 0)
	db.contains(err, "replaced or truncated")

	first := e.holdLeader("a")
	second, err := e.open("a", 0)
	db.check(err)
	_, err = e.drain(second)
	db.check(err)
	db.exec("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE relation = 'b'::regclass", "TRUNCATE b; INSERT INTO b VALUES (2)")
	var read errgroup.Group
	read.Go(func() error { _, err := e.open("b", 0); return err })
	db.await("SELECT count(*) FROM pg_stat_activity WHERE usename = '" + db.name + "' AND query LIKE '%\"b\" LIMIT 0%' AND state <> 'active'")
	db.check(first.Close())
	db.contains(read.Wait(), "read public.b")
}

func TestPostgresConnectionsAndLocks(t *testing.T) {
	const tables = 100
	db := newPostgres(t)
	db.exec(fmt.Sprintf(`DO $$ BEGIN FOR i IN 1..%d LOOP
		EXECUTE format('CREATE TABLE t%%s (id bigint PRIMARY KEY); INSERT INTO t%%1$s VALUES (%%1$s)', i); END LOOP; END $$`, tables),
		"CREATE TABLE big AS SELECT generate_series(1, 5000)::bigint id; ANALYZE big")
	db.adjust = func(r *tableset.Request) {
		if r.Table.Table == "big" {
			r.Plan.Subtasks = 5
		}
	}
	e := db.list("*").begin()
	db.equal(e.Tables[0].Bytes > 10*e.Tables[1].Bytes, true)
	splits, err := e.split("big")
	db.check(err)
	db.equal(len(splits), 5)
	db.exec("DELETE FROM big")
	var readers []source.Reader
	for i := range db.readers {
		r, err := e.open("big", i)
		db.check(err)
		readers = append(readers, r)
	}
	for _, r := range readers {
		_, err := e.drain(r)
		db.check(err)
	}
	const sessions = "SELECT string_agg(pid::text, ' ' ORDER BY pid) FROM pg_stat_activity WHERE usename = current_database() AND backend_type = 'client backend'"
	before, _ := db.admin(sessions)
	values := e.read()
	after, _ := db.admin(sessions)
	db.equal(len(strings.Fields(before)), db.readers)
	db.equal(after, before)
	db.equal(len(values["big"]), 5000)
	for i := 1; i <= tables; i++ {
		db.equal(values[fmt.Sprint("t", i)], []int{i})
	}
	if locks := db.number("SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE usename = current_database()"); locks > tables+30 {
		t.Errorf("%d tables left %d locks", tables, locks)
	}
	db.check(e.source.Close())
	db.await("SELECT (count(*) = 0)::int FROM pg_stat_activity WHERE usename = current_database()")

	db.exec("ALTER ROLE " + db.name + " CONNECTION LIMIT 1")
	db.equal(len(db.list("t?").finish()), 9)
}

func TestPostgresStandbyAndPooler(t *testing.T) {
	db := newPostgres(t)
	db.create("a", "b", "c", "d", "e", "f")
	db.exec("CREATE UNLOGGED TABLE unlogged (id bigint)")
	primary, replica := server(t, "POSTGRES"), server(t, "POSTGRES_REPLICA")
	written, err := db.admin("SELECT pg_current_wal_lsn()")
	db.check(err)
	db.admin = db.dialPostgres(replica, "postgres")
	db.await("SELECT (pg_last_wal_replay_lsn() >= '" + written + "')::int")
	db.url, db.readers = strings.Replace(db.url, primary, replica, 1), 5
	db.contains(db.list("unlogged").Tables[0].Unreadable, "read from the primary")
	pooled := "postgres://clink:test-secret@" + server(t, "PGBOUNCER") + "/" + db.name // its pool is smaller than ours
	for _, db.url = range []string{db.url, pooled} {
		e := db.list("?").begin()
		first := e.holdLeader("a")
		db.equal(e.readOpened("b", "c", "d", "e", "f"), "[[2] [3] [4] [5] [6]]")
		_, err := e.drain(first)
		db.check(err)
		db.check(e.source.Close())
	}
}

// readOpened concurrently reads tables that have been split.
func (e *export) readOpened(refs ...string) [][]int64 {
	values := make([][]int64, len(refs))
	var group errgroup.Group
	for i, ref := range refs {
		group.Go(func() error {
			r, err := e.open(ref, 0)
			if err == nil {
				values[i], err = e.drain(r)
			}
			return err
		})
	}
	e.check(group.Wait())
	return values
}

func TestPostgresRowSecurityPerTable(t *testing.T) {
	db := newPostgres(t)
	db.create("open", "secured", "hidden")
	db.exec(`INSERT INTO secured VALUES (20); ALTER TABLE secured ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON secured USING (id < 10);
		ALTER TABLE hidden ENABLE ROW LEVEL SECURITY;
		CREATE FUNCTION f() RETURNS SETOF hidden LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE hidden; END';
		CREATE VIEW v AS SELECT * FROM f()`)

	// A function shows its policy only when it is read.
	e := db.list("open", "v").begin()
	_, err := e.drain(e.holdLeader("v"))
	db.contains(err, "row-level security may hide rows")
	db.equal(e.readOpened("open"), "[[1]]")

	db.adjust = func(r *tableset.Request) { r.Plan.Source.AcceptRowSecurity = true }
	e = db.list("open", "secured", "v").begin()
	db.equal(e.read(), "map[open:[1] secured:[2] v:[]]")
	for ref, src := range e.sources {
		active, known := src.(features.RowSecured).RowSecurity()
		db.equal([]bool{known, active}, []bool{true, ref == "secured"})
	}
}

func TestPostgresTypesPerTable(t *testing.T) {
	db := newPostgres(t)
	db.exec(`CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN price AS numeric(5,2);
		CREATE TABLE a (m mood, l int[], i interval); CREATE TABLE b (l int[][], p price[], n numeric); CREATE TABLE c (i interval);
		INSERT INTO c VALUES ('1 day')`, "ALTER ROLE "+db.name+" SET IntervalStyle = iso_8601")
	e := db.list("*").begin()
	for _, ref := range e.refs() {
		p := e.plans[ref]
		single, err := db.connector.Open(e.ctx, p)
		db.check(err)
		defer single.Close()
		var described []string
		for _, src := range []source.Snapshot{e.sources[ref], single} {
			columns, err := src.Infer(e.ctx)
			db.check(err)
			native, err := src.(interface {
				NativeTypes(context.Context) (map[string]columnar.Native, error)
			}).NativeTypes(e.ctx)
			db.check(err)
			described = append(described, fmt.Sprint(columns, native))
		}
		db.equal(described[0], described[1])
	}
	first := e.holdLeader("a")
	defer first.Close()
	r, err := e.open("c", 0)
	db.check(err)
	defer r.Close()
	block, err := r.Next(e.ctx, format.Limit{}, nil)
	db.check(err)
	decoder, err := r.NewDecoder()
	db.check(err)
	var batch columnar.Batch
	_, err = decoder.Decode(e.ctx, block, &batch)
	db.check(err)
	db.equal(string(batch.Bytes(batch.Columns[0].Str[0])), "1 day")
}
