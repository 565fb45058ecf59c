//go:build integration

package databases

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/postgres"
)

func newPostgres(t *testing.T) *database { return newPostgresAt(t, "POSTGRES") }

func newPostgresAt(t *testing.T, address string) *database {
	db := &database{Workspace: harness.NewWorkspace(t), connector: postgres.Connector(), name: "public", timestamp: "timestamp(0)"}
	db.connect = func(location string) session {
		conn, err := pgconn.Connect(t.Context(), location)
		check(t, err)
		t.Cleanup(func() { check(t, conn.Close(context.Background())) })
		return func(statement string) error { return conn.Exec(context.Background(), statement).Close() }
	}
	login, name := "postgres://clink:"+password+"@", uniqueName()
	admin := db.connect(login + server(t, "POSTGRES") + "/postgres")
	check(t, admin("CREATE DATABASE "+name))
	t.Cleanup(func() { check(t, admin("DROP DATABASE "+name+" WITH (FORCE)")) })
	db.url, db.session = login+server(t, address)+"/"+name, db.connect(login+server(t, "POSTGRES")+"/"+name)
	return db
}

const exportSessions = " FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'clinkctl'"

func TestPostgres(t *testing.T) { suite(t, newPostgres) }

func TestPostgresTypes(t *testing.T) {
	db := newPostgres(t)
	db.exec("CREATE TYPE mood AS ENUM ('ok', 'so, so')", "CREATE TYPE pair AS (a int, b text)",
		"CREATE DOMAIN price AS numeric(7,2)", "CREATE DOMAIN cost AS price", "CREATE DOMAIN ids AS int[]")
	db.checkTypes(`
		bool | true | bool | $::text
		int2 | -32768 | int16
		int4 | -2147483648 | int32
		int8 | 9223372036854775807 | int64
		oid | 4294967295 | uint32
		float4 | 0.1 | float32
		float8 | 0.30000000000000004 | float64
		numeric(38,0) | -99999999999999999999999999999999999999 | decimal(38,0)
		numeric(2,-3) | 12000 | decimal(5,0)
		numeric(2,5) | 0.00012 | decimal(5,5)
		numeric(50,10) | 12345678901234567890123456789.5 | decimal(38,9) | $::numeric(38,9)
		numeric | 1e-9 | decimal(38,9)
		date | '0001-01-01' | date
		time | '23:59:59.999999' | time
		timestamp | '9999-12-31 23:59:59.999999' | timestamp
		timestamptz | '1969-12-31 23:59:59.000001+05:30' | timestamptz | replace($::text, '+00', 'Z')
		text | 'é😀, "x"' | string
		varchar(3) | '' | string
		char(3) | 'a' | string
		bytea | '\x00ff' | binary | encode($, 'base64')
		uuid | 'f81d4fae-7dec-11d0-a765-00a0c91e6bf6' | uuid
		json | '{"a":  1.50}' | json
		jsonb | '{"a": [1e30]}' | json
		mood | 'so, so' | string
		cost | 1.5 | decimal(7,2)
		int[] | '{1,NULL}' | list<int32> | to_json($)
		ids | '{}' | list<int32> | to_json($)
		text[] | '{"","NULL",NULL,"a\"b"}' | list<string> | to_json($)
		jsonb[] | '{1,true}' | list<json> | to_json($)
		cost[] | '{1.5}' | list<decimal(7,2)> | to_json($)
		numeric(5,1)[] | '{1.5}' | list<decimal(5,1)> | to_json($)
		mood[] | '{ok,"so, so"}' | list<string> | to_json($)
		int[][] | '{{1},{2}}' | string
		pair | '(1,x)' | string
		interval | '1 year 2 days 3 seconds' | string
		timetz | '01:02:03+04' | string
		money | 1.5 | string
		inet | '192.0.2.1' | string
		bit(3) | '101' | string
		point | '(0.1,2)' | string
		int4range | '[1,5]' | string
		tsvector | 'a b' | string`)
	db.checkUnfit([][2]string{{"date", "infinity"}, {"date", "0001-01-01 BC"}, {"timestamp", "-infinity"},
		{"timestamptz", "294276-01-01 00:00:00+00"}, {"time", "24:00:00"}, {"numeric(5,2)", "NaN"},
		{"numeric(50,1)", "1234567890123456789012345678901234567890.5"}, {"numeric", "0." + strings.Repeat("0", 44) + "1"}, {"numeric", "Infinity"},
		{"int[]", "{{1},{2}}"}, {"int[]", "[0:0]={1}"}, {"date[]", "{2020-01-01,infinity}"}}...)
	db.fails(65, "1.005", "--query", "SELECT 1.005 AS n", "--columns", "n:decimal(9,2)")
	db.fails(65, "query row 1", "--query", "SELECT 'NaN'::float8 AS n")
	db.fails(64, "rename one", "--query", "SELECT 1, 2")
	equal(t, strings.Count(db.export("--query", `SELECT E'[1,\n2]'::json AS j`), "\n"), 0)
	equal(t, db.export("--query", "SELECT column1::date[] AS d FROM (VALUES ('{2020-01-01,infinity}'), ('{2021-01-01}')) v",
		"--on-bad-row", "reject", "--rejects-to", db.Path("rejects")), `{"d":["2021-01-01"]}`)
}

func TestPostgresDecimals(t *testing.T) {
	db := newPostgres(t)
	var columns []string
	for _, precision := range []int{1, 9, 18, 19, 38} {
		for scale := range precision + 1 {
			columns = append(columns, fmt.Sprintf("(sign || left(digits, 1 + i %% %d) || 'e-%d')::numeric(%[1]d,%[2]d) AS d%[1]d_%[2]d", precision, scale))
		}
	}
	db.exec("CREATE TABLE t AS SELECT " + strings.Join(columns, ",") + ` FROM generate_series(1, 76) i, unnest('{+,-}'::text[]) sign,
		unnest(ARRAY[translate(repeat(md5(i::text), 2), 'abcdef', '000009'), repeat('9', 38), rpad('1', 38, '0'), '0']) digits`)
	got := strings.Split(db.export("--from-table", "t"), "\n")
	for i, want := range strings.Split(db.client("SELECT to_json(t) FROM t"), "\n") {
		equal(t, got[i], want)
	}
}

func TestPostgresPartitions(t *testing.T) {
	db := newPostgres(t)
	db.exec(`CREATE TABLE t (id bigint, version bigint, name text) PARTITION BY RANGE (id);
		CREATE TABLE a PARTITION OF t FOR VALUES FROM (MINVALUE) TO (500);
		CREATE TABLE b PARTITION OF t FOR VALUES FROM (500) TO (9000) PARTITION BY HASH (id);
		CREATE TABLE b0 PARTITION OF b FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE b1 PARTITION OF b FOR VALUES WITH (MODULUS 2, REMAINDER 1);
		CREATE TABLE late (LIKE t); INSERT INTO late SELECT generate_series(9000, 12000)`)
	db.fill(5000)
	s := db.open(nil)
	ranges := s.split()
	equal(t, len(ranges), 4)
	db.exec("UPDATE t SET id = -id", "ALTER TABLE t ATTACH PARTITION late FOR VALUES FROM (9000) TO (MAXVALUE)")
	ids := s.read(ranges)
	equal(t, fmt.Sprint(len(ids), ids[0], len(slices.Compact(ids))), "5000 1 5000")
}

func TestPostgresConcurrentReload(t *testing.T) {
	db := newPostgres(t)
	db.fill(5)
	for _, reload := range []string{"TRUNCATE t; INSERT INTO t VALUES (7)", "DROP TABLE t; CREATE TABLE t AS SELECT 7 AS id"} {
		db.exec("BEGIN", reload)
		p := db.Start("clinkctl", db.command("--query", "SELECT id FROM t")...)
		eventually(t, func() bool { return db.client("SELECT wait_event_type"+exportSessions) == "Lock" })
		db.exec("COMMIT")
		db.Wait(p).Exits(0, "")
		equal(t, db.published(), `{"id":7}`)
	}
}

// A second connection queues behind ALTER TABLE, which waits for the first.
func TestPostgresQueuedAlterDoesNotDeadlock(t *testing.T) {
	db := newPostgres(t)
	db.fill(2000)
	proxy := tcpproxy.Start(t, "127.0.0.1:0", server(t, "POSTGRES"))
	db.url = strings.Replace(db.url, server(t, "POSTGRES"), proxy.Addr, 1) + "?sslmode=disable"
	s := db.open(nil)
	ranges := s.split()
	first, err := s.Open(t.Context(), ranges[0])
	check(t, err)

	altered, opened := make(chan error, 1), make(chan error, 1)
	go func() { altered <- db.session("ALTER TABLE t ADD x int") }()
	const waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = 't'::regclass"
	eventually(t, func() bool { return db.client(waiting) == "1" })

	// The second connection waits too briefly to be found in pg_locks, so watch it join the snapshot.
	var joining atomic.Bool
	proxy.Intercept(func(request []byte) tcpproxy.Action {
		if strings.Contains(string(request), "SET TRANSACTION SNAPSHOT") {
			joining.Store(true)
		}
		return tcpproxy.Forward
	})
	var second source.Reader
	go func() {
		second, err = s.Open(t.Context(), ranges[1])
		opened <- err
	}()
	eventually(t, joining.Load)

	last := slices.Max(s.drain(first))
	check(t, <-opened)
	equal(t, slices.Min(s.drain(second)), last+1)
	check(t, errors.Join(s.Close(), <-altered))
}

func TestPostgresInterrupted(t *testing.T) {
	db := newPostgres(t)
	db.fill(30_000)
	db.checkInterrupted(func() { db.exec("SELECT pg_cancel_backend(pid)" + exportSessions) })
	db.checkInterrupted(func() { db.exec("SELECT pg_terminate_backend(pid)" + exportSessions) })
	db.checkCutConnection(server(t, "POSTGRES"), "?sslmode=disable")
}

func TestPostgresPrivileges(t *testing.T) {
	db, user := newPostgres(t), uniqueName()
	db.fill(2000)
	db.exec("CREATE SEQUENCE s", "CREATE USER "+user+" PASSWORD '"+password+"' CONNECTION LIMIT 2", "GRANT SELECT (id) ON t TO "+user)
	db.fails(64, "read-only", "--query", "SELECT nextval('s')")
	db.url = strings.Replace(db.url, "clink", user, 1)
	checkOneSnapshot(t, db.export("--from-table", "t", "--columns", "id:int64", "--subtasks", "4"), 2000)
	db.exec("GRANT SELECT ON t TO " + user)
	checkOneSnapshot(t, db.export("--from-table", "t", "--subtasks", "6"), 2000)
}

func TestPostgresThroughPgBouncer(t *testing.T) {
	testVariables(t, newPostgresAt(t, "PGBOUNCER"))
	testIntegerCursor(t, newPostgresAt(t, "PGBOUNCER"))
	db := newPostgresAt(t, "PGBOUNCER")
	db.fill(5000)
	checkOneSnapshot(t, db.export("--from-table", "t", "--subtasks", "8"), 5000) // more than the pool
}

func TestPostgresConnections(t *testing.T) {
	db := newPostgres(t)
	user := uniqueName()
	address := server(t, "POSTGRES")
	dir := server(t, "POSTGRES_DIR")
	host, port, _ := strings.Cut(address, ":")
	name := filepath.Base(db.url)
	db.fill(1)
	db.exec("CREATE USER "+user+" PASSWORD '"+oddPassword+"'", "GRANT SELECT ON t TO "+user)
	db.WriteFile("pgpass", address+":*:clink:"+password)
	db.WriteFile("services", fmt.Sprintf("[shop]\nhost=%s\nport=%s\ndbname=%s\nuser=clink\npassword=%s\n", host, port, name, password))
	at := "@" + address + "/" + name
	db.checkLogin(0, "postgresql://"+user+":"+oddPassword+at)
	db.checkLogin(0, "env:DATABASE_URL", "DATABASE_URL=postgres://"+url.UserPassword(user, oddPassword).String()+at)
	db.checkLogin(64, "postgres://clink:"+oddPassword+at).Says("authentication failed")
	db.checkLogin(64, "postgres://clink:"+oddPassword+at+"?sslmode=wrong").Says("sslmode")
	db.checkLogin(0, "postgres://", "PGHOST="+host, "PGPORT="+port, "PGDATABASE="+name, "PGUSER=clink", "PGPASSWORD="+password)
	db.checkLogin(0, "postgres://clink"+at, "PGPASSFILE="+db.Path("pgpass"))
	db.checkLogin(0, "postgres://?service=shop", "PGSERVICEFILE="+db.Path("services"))
	db.checkLogin(0, "postgres://clink@/"+name+"?host="+dir+"&port="+port)
	db.checkLogin(0, db.url+"?sslmode=verify-full&sslrootcert="+dir+"/ca.pem")
	db.checkLogin(1, db.url+"?sslmode=verify-full&sslrootcert="+dir+"/other.pem").Says("certificate")

	// The server's certificate is for 127.0.0.1. A CA file vouches for the server, but a system CA only for its name.
	otherName, systemCA := strings.Replace(db.url, "127.0.0.1", "localhost", 1), "SSL_CERT_FILE="+dir+"/ca.pem"
	db.checkLogin(0, otherName+"?sslmode=verify-ca&sslrootcert="+dir+"/ca.pem")
	db.checkLogin(0, db.url+"?sslmode=verify-ca", systemCA)
	db.checkLogin(1, otherName+"?sslmode=verify-ca", systemCA).Says("certificate")
	db.checkLogin(1, otherName, systemCA, "PGSSLMODE=verify-ca").Says("certificate")
	db.checkLogin(1, "postgres://clink:"+password+"@127.0.0.1:1,localhost:"+port+"/"+name+"?sslmode=verify-ca", systemCA).Says("certificate")
}

func TestPostgresLateCommit(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	db.checkLateCommit(func() bool { return strings.Contains(db.client("SELECT query"+exportSessions), "pg_is_in_recovery") })
}

func TestPostgresReplicaCursor(t *testing.T) {
	db := newPostgresAt(t, "POSTGRES_REPLICA")
	replica := db.connect("postgres://clink:" + password + "@" + server(t, "POSTGRES_REPLICA") + "/postgres")
	commit := func(statement string) { // and wait for the replica
		marker := uniqueName()
		db.exec(statement, "CREATE ROLE "+marker)
		eventually(t, func() bool { return replica("SELECT '"+marker+"'::regrole") == nil })
	}
	db.url += "?timezone=Asia/Tokyo"
	commit("CREATE TABLE t AS SELECT 1 AS id, now() AS at")
	check(t, replica("SELECT pg_wal_replay_pause()"))
	defer func() { check(t, replica("SELECT pg_wal_replay_resume()")) }()
	eventually(t, func() bool { return replica("SELECT 1 / (pg_get_wal_replay_pause_state() = 'paused')::int") == nil })
	db.exec("INSERT INTO t VALUES (2, now())")
	position := db.window(cursor("at", 0, ""), "", 1)

	// For a sequence, the lag must pass in replayed time.
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err := db.open(cursor("id", time.Millisecond, "")).Snapshot.(source.Windowed).Window(ctx, "")
	equal(t, errors.Is(err, context.DeadlineExceeded), true)

	check(t, replica("SELECT pg_wal_replay_resume()"))
	commit("INSERT INTO t VALUES (3, now())")
	db.window(cursor("at", 0, ""), position, 2, 3)
}
