//go:build integration

package sqldb_test

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// throughProxy makes later exports connect through a proxy, without TLS.
func (db *database) throughProxy() *tcpproxy.Proxy {
	address, err := url.Parse(db.url)
	db.check(err)

	proxy := tcpproxy.Start(db.T, "127.0.0.1:0", address.Host)
	address.Host = proxy.Addr
	if address.Scheme == "mysql" {
		address.RawQuery = "ssl-mode=disabled"
	}
	db.url = address.String()
	return proxy
}

// each calls do for all tables as the coordinator does, and returns their errors in order.
func (e *export) each(do func(ctx context.Context, i int, src source.Snapshot) error) []error {
	refs := e.refs()
	errs := make([]error, len(refs))
	batch.Each(e.ctx, len(refs), batch.Width, func(ctx context.Context, i int) { errs[i] = do(ctx, i, e.sources[refs[i]]) })
	return errs
}

func TestPostgresRequestsDoNotGrow(t *testing.T) { requestsDoNotGrow(newPostgres(t)) }
func TestMySQLRequestsDoNotGrow(t *testing.T)    { requestsDoNotGrow(newMySQL(t)) }

func requestsDoNotGrow(db *database) {
	const few, many = 2, 40
	for i := range many {
		db.exec(fmt.Sprintf("CREATE TABLE t%d (id bigint PRIMARY KEY, u timestamp NOT NULL); INSERT INTO t%[1]d VALUES (1, '2020-01-01')", i))
	}
	proxy := db.throughProxy()

	for column, low := range map[string]string{"": "", "id": "1", "u": "2021-01-01"} {
		db.adjust = func(r *tableset.Request) {
			if column != "" {
				r.Plan.Source.Cursor = &plan.Cursor{Column: column, Zone: "UTC"}
				r.Low = low
			}
		}

		prepare := func(ctx context.Context, _ int, src source.Snapshot) error {
			if column == "" {
				_, err := src.(keyranges.Divider).Divide(ctx)
				return err
			}
			_, positionErr := src.(cursorcheck.Checker).CheckPosition(ctx, cursorcheck.Position{Low: low, High: low})
			high, windowErr := src.(source.Windowed).Window(ctx, low)
			origins, originErr := src.(origin.Source).Origins(ctx)
			db.equal(high, low)
			db.equal(len(origins), 1)
			return errors.Join(positionErr, windowErr, originErr)
		}

		requests := func(patterns ...string) int {
			before := proxy.Counts().RoundTrips
			e := db.list(patterns...).begin()
			db.check(errors.Join(e.each(prepare)...))
			db.check(e.source.Close())
			return proxy.Counts().RoundTrips - before
		}

		// A slow machine may divide a batch, so the numbers can vary a little.
		if small, large := requests("t0", "t1"), requests("*"); large-small > (many-few)*3/4 {
			db.Errorf("cursor %q: %d tables took %d requests, and %d took %d", column, few, small, many, large)
		}
	}
}

// beginCursors takes a snapshot of tables a, b and c, with cursors.
func beginCursors(db *database) *export {
	db.adjust = withCursor(0, map[string]string{"a": "", "b": "", "c": ""})
	return db.list("a", "b", "c").begin()
}

// expectOnlySecondToFail counts the rows of three tables together, after the others have been emptied
// outside the snapshot.
func (e *export) expectOnlySecondToFail(message string) {
	e.Helper()
	e.exec("DELETE FROM a", "DELETE FROM c")

	counts := make([]int64, 3)
	errs := e.each(func(ctx context.Context, i int, src source.Snapshot) (err error) {
		counts[i], err = src.(source.Windowed).Count(ctx, "", "9")
		return err
	})
	e.check(errors.Join(errs[0], errs[2]))
	e.contains(errs[1], message)
	e.equal(counts, "[1 0 1]")
}

func TestPostgresFailureReachesOneTable(t *testing.T) {
	for message, fault := range map[string]string{
		"permission denied": "REVOKE SELECT ON b FROM %s",
		"does not exist":    "ALTER SCHEMA s RENAME TO %s",
		"lock timeout":      "BEGIN; REINDEX INDEX b_pkey -- %s",
	} {
		t.Run(message, func(t *testing.T) {
			db := newPostgres(t)
			db.exec("CREATE SCHEMA s; CREATE SCHEMA z; SET search_path = public, s, z", "ALTER DATABASE "+db.name+" SET search_path = public, s, z")
			db.create("a", "s.b", "z.c")
			e := beginCursors(db)

			// The leader accepts changes to the catalog when it next takes a lock, as on the index of a.
			db.run(db.dial(), fmt.Sprintf(fault, db.name))
			e.expectOnlySecondToFail(message)
		})
	}
}

// grantTables replaces the privilege on the database with one on each table, which can be revoked at once.
func (db *database) grantTables(names ...string) {
	db.exec("REVOKE SELECT ON " + db.name + ".* FROM " + db.name)
	for _, name := range names {
		db.exec("GRANT SELECT ON " + name + " TO " + db.name)
	}
}

func TestMySQLFailureReachesOneTable(t *testing.T) {
	db := newMySQL(t)
	db.create("a", "b", "c")
	db.grantTables("a", "b", "c")
	e := beginCursors(db)

	db.exec("REVOKE SELECT ON b FROM " + db.name)
	e.expectOnlySecondToFail("denied")

	errs := e.each(func(ctx context.Context, _ int, src source.Snapshot) error {
		_, err := src.Split(ctx)
		return err
	})
	db.check(errors.Join(errs[0], errs[2]))
	db.contains(errs[1], "denied")
}

func TestPostgresSnapshotBlamesOneTable(t *testing.T) {
	db := newPostgres(t)
	db.create("a", "b", "c")
	snapshotBlamesOneTable(db)
}

func TestMySQLSnapshotBlamesOneTable(t *testing.T) {
	db := newMySQL(t)
	db.create("a", "b", "c")
	db.grantTables("a", "b", "c")
	snapshotBlamesOneTable(db)
}

func snapshotBlamesOneTable(db *database) {
	db.adjust = withCursor(0, map[string]string{"a": "", "b": "", "c": ""})
	denied, dropped := db.list("*"), db.list("a", "c")
	db.exec("REVOKE SELECT ON b FROM "+db.name, "DROP TABLE c")

	err := denied.tryBegin()
	blamed := tablename.Errors(err)
	if len(blamed) != 1 || blamed[0].Table != db.prefix+"b" {
		db.Errorf("%v is not attributed to table b", err)
	}
	db.contains(dropped.tryBegin(), "dropped or renamed")
}

func TestMySQLCursorsWaitForALockedTable(t *testing.T) {
	db := newMySQL(t)
	db.create("a", "b", "c")
	db.adjust = withCursor(0, map[string]string{"a": "", "b": "", "c": ""})
	e, other := db.list("*"), db.dial()
	db.run(other, "LOCK TABLES b WRITE")

	var begun errgroup.Group
	begun.Go(e.tryBegin)
	db.await("SELECT count(*) FROM information_schema.PROCESSLIST WHERE DB = DATABASE() AND STATE LIKE 'Waiting for table%'")
	db.exec("ALTER TABLE a ADD x int")
	db.run(other, "UNLOCK TABLES")

	db.check(begun.Wait())
	db.equal(e.read(), "map[a:[1] b:[2] c:[3]]")
}

// A table that is locked between the two snapshots meets the combined search for uncommitted rows.
func TestMySQLDirtyReadWaitsForOneTable(t *testing.T) {
	db := newMySQL(t)
	db.create("a", "b", "c")
	other := db.dial()

	var lock, unlock sync.Once
	db.throughProxy().Intercept(func(request []byte) tcpproxy.Action {
		switch text := string(request); {
		case strings.Contains(text, "READ UNCOMMITTED"):
			lock.Do(func() { db.run(other, "LOCK TABLES b WRITE") })
		case strings.HasSuffix(text, "SELECT 1 FROM `b` LIMIT 0"):
			unlock.Do(func() { db.run(other, "UNLOCK TABLES") })
		}
		return tcpproxy.Forward
	})

	db.equal(beginCursors(db).read(), "map[a:[1] b:[2] c:[3]]")
}

func TestPostgresWriterBehindAView(t *testing.T) { writerBehindAView(newPostgres(t)) }
func TestMySQLWriterBehindAView(t *testing.T)    { writerBehindAView(newMySQL(t)) }

func writerBehindAView(db *database) {
	db.create("a", "hidden")
	db.exec("CREATE VIEW b AS SELECT * FROM hidden", "CREATE VIEW c AS SELECT * FROM a")
	db.transaction("INSERT INTO hidden VALUES (1)")

	highs := make([]string, 3)
	errs := beginCursors(db).each(func(ctx context.Context, i int, src source.Snapshot) (err error) {
		highs[i], err = src.(source.Windowed).Window(ctx, "")
		return err
	})
	db.check(errors.Join(errs...))
	db.equal(fmt.Sprintf("%q", highs), `["1" "" "1"]`)
}

// watchLogin reports whether the proxy's next connection asks for multiple statements per request, and
// hides that wish from the server.
func watchLogin(proxy *tcpproxy.Proxy) *atomic.Bool {
	const capabilityByte, multiStatements = 6, 1
	var seen, asked atomic.Bool
	proxy.Intercept(func(request []byte) tcpproxy.Action {
		if !seen.Swap(true) {
			asked.Store(request[capabilityByte]&multiStatements != 0)
			request[capabilityByte] &^= multiStatements
		}
		return tcpproxy.Forward
	})
	return &asked
}

func TestMySQLWithoutMultipleStatements(t *testing.T) {
	db := newMySQL(t)
	db.create("a", "\"b`;c\"")
	const want = "map[a:[1] b`;c:[2]]"
	db.equal(db.list("*").finish(), want)

	proxy := db.throughProxy()
	asked := watchLogin(proxy)
	db.equal(db.list("*").finish(), want)
	db.equal(asked.Load(), true)
}

func TestMySQLQueryGetsASingleStatementSession(t *testing.T) {
	db := newMySQL(t)
	asked := watchLogin(db.throughProxy())

	src, err := db.connector.Open(t.Context(), plan.Plan{Infer: true, Source: plan.Source{URL: db.url, Query: "SELECT 1 AS n"}})
	db.check(err)
	defer src.Close()

	_, err = src.Infer(t.Context())
	db.check(err)
	db.equal(asked.Load(), false)
}
