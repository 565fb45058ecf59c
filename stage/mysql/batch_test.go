//go:build integration

package mysql

import (
	"bytes"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// testSet is a table set in a private database, which has a user of the same name.
type testSet struct {
	t        *testing.T
	database string
	admin    *sql.Conn
	pools    *pools
	places   []stage.Place
	stores   []*store

	requests, bytes atomic.Int64 // of queries and prepared statements, apart from those of logins
}

const (
	grantAll    = "GRANT ALL ON {db}.* TO {db};"
	testColumns = " (k bigint PRIMARY KEY, v text);"
)

// newTestSet runs setUp as root, and connects to tables that need not exist.
func newTestSet(t *testing.T, setUp string, names ...string) *testSet {
	return newTestSetWithTimeout(t, "30s", setUp, names...)
}

func newTestSetWithTimeout(t *testing.T, lockTimeout, setUp string, names ...string) *testSet {
	address := os.Getenv("CLINKCTL_TEST_MYSQL")
	if address == "" {
		t.Fatal("CLINKCTL_TEST_MYSQL is not set; see scripts/test.d/stages")
	}
	set := &testSet{t: t, database: "s" + strings.ToLower(rand.Text()), pools: &pools{open: map[poolKey]*pool{}}}

	db, err := sql.Open("mysql", "root@unix("+os.Getenv("CLINKCTL_TEST_MYSQL_DIR")+"/primary.sock)/?multiStatements=true")
	set.must(err)
	set.admin, err = db.Conn(t.Context())
	set.must(err)
	t.Cleanup(func() {
		set.sql("ROLLBACK; UNLOCK TABLES; DROP USER {db}; DROP DATABASE {db}")
		set.must(errors.Join(set.admin.Close(), db.Close()))
	})
	set.sql("CREATE DATABASE {db}; USE {db}; CREATE USER {db} IDENTIFIED BY 'test-secret';" + setUp)

	proxy := tcpproxy.Start(t, "127.0.0.1:0", address)
	proxy.Intercept(set.count)
	url := fmt.Sprintf("mysql://%s:test-secret@%s/%[1]s?ssl-mode=DISABLED", set.database, proxy.Addr)
	for _, name := range names {
		options := map[string]any{"table": quoteName(name), "mode": "upsert", "primary_key": []any{"k"}, "create_table": true}
		options["lock_timeout"] = lockTimeout
		at, err := expand(url, options, 0)
		set.must(err)
		at.Under = "root"

		s, err := connect(t.Context(), set.pools, at)
		set.must(err)
		t.Cleanup(func() { set.must(s.Close()) })
		set.places = append(set.places, at)
		set.stores = append(set.stores, s)
	}
	return set
}

// count looks for the header of a command, which is its length, a zero and its code.
func (set *testSet) count(request []byte) tcpproxy.Action {
	// Closing a statement gets no answer, so the next command may arrive together with it.
	const closeHeader, closeBytes = "\x05\x00\x00\x00\x19", 9
	for len(request) >= closeBytes && bytes.HasPrefix(request, []byte(closeHeader)) {
		request = request[closeBytes:]
	}

	const query, prepare, execute = 3, 22, 23
	isStatement := len(request) > 4 && request[3] == 0 && slices.Contains([]byte{query, prepare, execute}, request[4])
	isLogin := isStatement && bytes.HasPrefix(request[5:], []byte("SET ")) && !bytes.Contains(request, []byte(";"))
	if isStatement && !isLogin {
		set.requests.Add(1)
	}
	set.bytes.Add(int64(len(request)))
	return tcpproxy.Forward
}

func (set *testSet) must(err error) {
	set.t.Helper()
	if err != nil {
		set.t.Fatal(err)
	}
}

func (set *testSet) sql(script string) {
	set.t.Helper()
	_, err := set.admin.ExecContext(context.Background(), strings.ReplaceAll(script, "{db}", set.database))
	set.must(err)
}

// each calls do for all tables in one batch. It returns each outcome as text, and the number of requests.
func (set *testSet) each(do func(context.Context, *store) (any, error)) (outcomes []string, requests int) {
	outcomes = make([]string, len(set.stores))
	before := set.requests.Load()
	batch.Each(set.t.Context(), len(set.stores), batch.Width, func(ctx context.Context, i int) {
		value, err := do(ctx, set.stores[i])
		switch {
		case errors.Is(err, upsert.ErrConflict):
			value = "conflict"
		case errors.Is(err, stage.ErrUnverifiable):
			value = "unverifiable"
		case errorNumber(err) != 0:
			value = errorNumber(err)
		case err != nil:
			value = err
		}
		outcomes[i] = fmt.Sprint(value)
	})
	return outcomes, int(set.requests.Load() - before)
}

// expect compares the outcomes of each, separated by spaces, with want.
func (set *testSet) expect(want string, do func(context.Context, *store) (any, error)) {
	set.t.Helper()
	if got, _ := set.each(do); strings.Join(got, " ") != want {
		set.t.Errorf("got %v, want %s", got, want)
	}
}

func numberedNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("t", i))
	}
	return names
}

func createTables(names ...string) string {
	return upsert.Join(names, "", func(_ int, name string) string { return "CREATE TABLE " + quoteName(name) + testColumns })
}

func doSetUp(ctx context.Context, s *store) (any, error)   { return "ok", s.setUp(ctx) }
func doAbsent(ctx context.Context, s *store) (any, error)  { return s.Absent(ctx) }
func doHasRows(ctx context.Context, s *store) (any, error) { return s.HasRows(ctx) }
func doList(ctx context.Context, s *store) (any, error)    { return s.List(ctx, "n") }

func doGet(ctx context.Context, s *store) (any, error) {
	data, err := s.Get(ctx, "note")
	return string(data), err
}

func doCreate(ctx context.Context, s *store) (any, error) {
	return "ok", s.Swap(ctx, upsert.Swap{Name: "note", New: []byte("1")})
}

func doUpdate(ctx context.Context, s *store) (any, error) {
	return "ok", s.Swap(ctx, upsert.Swap{Name: "note", Old: []byte("1"), New: []byte("2")})
}

func doLayout(ctx context.Context, s *store) (any, error) {
	source, err := s.Source(&columnar.Schema{Columns: []columnar.Column{
		{Name: "k", Type: columnar.Type{Kind: columnar.Int64}},
		{Name: "v", Type: columnar.Type{Kind: columnar.String}, Native: columnar.Native{Server: backendName, Type: "text COLLATE utf8mb4_bin"}},
	}})
	if err == nil {
		_, err = s.Layout(ctx, source, true)
	}
	return "ok", err
}

var written = upsert.Columns{Key: []string{"k"}, Values: []string{"v"}}

func doTable(ctx context.Context, s *store) (any, error) {
	_, err := s.Table(ctx, written)
	return "ok", err
}

func TestTablesShareRequests(t *testing.T) {
	for _, n := range []int{3, 12} {
		set := newTestSet(t, grantAll, numberedNames(n)...)
		for _, c := range []struct {
			name, want string
			requests   int
			do         func(context.Context, *store) (any, error)
		}{
			{"Get without metadata", "", 1, doGet},
			{"setUp", "ok", 2, doSetUp},
			{"absent of missing tables", "true", 2, doAbsent},
			{"HasRows of missing tables", "false", 2, doHasRows},
			{"creating Swap", "ok", 1, doCreate},
			{"conditional Swap", "ok", 1, doUpdate},
			{"Get", "2", 1, doGet},
			{"List", "[note]", 1, doList},
			{"creating Layout", "ok", 5*n + 2, doLayout}, // a slow CREATE TABLE splits the batch
			{"Layout", "ok", 4, doLayout},
			{"Table", "ok", 4, doTable},
			{"absent", "false", 1, doAbsent},
			{"HasRows", "false", 1, doHasRows},
		} {
			got, requests := set.each(c.do)
			if requests == 0 || requests > c.requests || !slices.Equal(got, slices.Repeat([]string{c.want}, n)) {
				t.Errorf("%s: got %v in %d requests, want %q in %d", c.name, got, requests, c.want, c.requests)
			}
		}
	}
}

func TestMissingAndDeniedTablesInABatch(t *testing.T) {
	names := []string{"gone", "filled", "hidden", "insertable", "gone2", "vacant"}
	setUp := createTables(names...) + `INSERT INTO filled VALUES (1, '');
		GRANT ALL ON gone TO {db}; GRANT ALL ON gone2 TO {db}; GRANT ALL ON filled TO {db}; GRANT SELECT ON vacant TO {db};
		GRANT INSERT ON insertable TO {db}; DROP TABLE gone, gone2;`

	set := newTestSet(t, setUp, names...)
	set.expect("true false false false true false", doAbsent)
	set.expect("false true unverifiable unverifiable false false", doHasRows)
	set.expect("ok ok 1142 1142 ok 1142", doLayout)

	set = newTestSet(t, setUp+grantAll, names...)
	set.expect("true false false false true false", doAbsent)
	set.expect("false true false false false false", doHasRows)
}

func TestFailingStepsAreNotSentQuadratically(t *testing.T) {
	sent := func(n int) int64 {
		set := newTestSet(t, "GRANT CREATE ON other TO {db}", numberedNames(n)...)
		set.expect(repeat("false", " ", n), doAbsent)
		return set.bytes.Load()
	}
	if few, many := sent(50), sent(200); many > 6*few {
		t.Errorf("50 denied tables took %d bytes, and 200 took %d", few, many)
	}
}

func TestLockedTablesInABatch(t *testing.T) {
	t.Parallel()
	names := numberedNames(5)
	set := newTestSetWithTimeout(t, "2s", grantAll+createTables(names...)+"LOCK TABLES t1 WRITE, t3 WRITE", names...)
	set.expect("false 1205 false 1205 false", doHasRows)

	// The shortened timeout does not reach later statements.
	timeout, err := set.stores[0].query(t.Context(), "SELECT @@lock_wait_timeout")
	if err != nil || timeout.Value() != "2" {
		t.Errorf("lock_wait_timeout is %v, %v", timeout, err)
	}
}

func TestKeyScanOfALockedTable(t *testing.T) {
	set := newTestSetWithTimeout(t, "2s", grantAll+createTables("t")+"LOCK TABLES t WRITE", "t")
	m := mirrorSink{store: set.stores[0]}

	scan := stage.KeyScan{Key: []stage.QueryColumn{{Name: "k", Kind: columnar.Int64}}, Limit: 1}
	if _, err := m.ScanKeys(t.Context(), scan, nil); !errors.Is(err, stage.ErrBusy) {
		t.Errorf("got %v, want ErrBusy", err)
	}
}

func TestLockedRecordInABatch(t *testing.T) {
	t.Parallel()
	set := newTestSetWithTimeout(t, "2s", grantAll, numberedNames(3)...)
	set.expect("ok ok ok", doSetUp)
	set.sql("BEGIN; INSERT INTO clinkctl_metadata VALUES ('t1', 'note', 'x')")
	set.expect("ok 1205 ok", doCreate)
}

func TestConflictsInABatch(t *testing.T) {
	set := newTestSet(t, grantAll, numberedNames(3)...)
	set.expect("ok ok ok", doSetUp)
	set.sql("INSERT INTO clinkctl_metadata VALUES ('t1', 'note', 'x'), ('t1', 'next', ''), ('t2', 'other', '')")
	set.expect("ok conflict ok", doCreate)
	set.expect("ok conflict ok", doUpdate)
	set.expect("2 x 2", doGet)
	set.expect("[note] [next note] [note]", doList)
	set.expect("false true false", func(ctx context.Context, s *store) (any, error) {
		empty, err := s.Get(ctx, "next")
		return empty != nil, err
	})

	// Of two identical swaps, only one succeeds.
	set = newTestSet(t, grantAll, "t", "t")
	set.expect("ok ok", doSetUp)
	for _, swap := range []func(context.Context, *store) (any, error){doCreate, doUpdate} {
		if got, _ := set.each(swap); !slices.Contains(got, "ok") || !slices.Contains(got, "conflict") {
			t.Errorf("got %v, want one conflict", got)
		}
	}
}

func TestLargeRecordsInABatch(t *testing.T) {
	set := newTestSet(t, grantAll, numberedNames(4)...)
	set.expect("ok ok ok ok", doSetUp)
	for _, size := range []int{maxScriptBytes / 3, set.stores[0].maxPacket/2 + 1} {
		set.expect("true true true true", func(ctx context.Context, s *store) (any, error) {
			if size > maxScriptBytes && s != set.stores[0] {
				return true, nil
			}

			swap := upsert.Swap{Name: fmt.Sprint(size), New: bytes.Repeat([]byte(s.bareName[1:]), size)}
			swapErr := s.Swap(ctx, swap)
			got, err := s.Get(ctx, swap.Name)
			return bytes.Equal(got, swap.New), errors.Join(swapErr, err)
		})
	}
}

func TestCatalogKeepsSimilarNamesApart(t *testing.T) {
	const odd = "a'; b`\\?"
	set := newTestSet(t, grantAll+createTables("e", odd)+`CREATE TABLE E (j json) ENGINE = MyISAM; CREATE TABLE é (j longtext);
		CREATE TRIGGER fill BEFORE INSERT ON é FOR EACH ROW SET NEW.j = ''`, "e", "E", "é", "É", odd)

	set.expect("false false false true false", doAbsent)
	set.expect("false false false false false", doHasRows)
	set.expect("[2 false true 1 0] [1 true false 0 0] [1 false true 0 1] [0 false false 0 0] [2 false true 1 0]", func(ctx context.Context, s *store) (any, error) {
		d, err := s.describe(ctx, engineQuery, uniqueQuery, triggersQuery)
		hasJSON := slices.ContainsFunc(d.columns, func(c *column) bool { return c.kind == columnar.JSON })
		return []any{len(d.columns), hasJSON, d.isInnoDB, len(d.unique), len(d.triggers)}, err
	})
}

func TestForeignTextIsNeverAScript(t *testing.T) {
	set := newTestSet(t, grantAll, "t")
	s := set.stores[0]
	for _, run := range []func(context.Context, string) error{s.check, s.exec} {
		if err := run(t.Context(), "DO 1; DO 2"); err == nil {
			t.Error("two statements were accepted")
		}
		set.must(run(t.Context(), "CREATE TABLE t (e enum('a;b', '?'))"))
	}
}

// There are more tables than can work at once, so waiting for a batch under the mutex would deadlock.
func TestAlterInABatch(t *testing.T) {
	names := numberedNames(2 * batch.Width)
	set := newTestSet(t, grantAll+createTables(names...), names...)
	add := []stage.ColumnChange{{Name: "added", Type: columnar.Type{Kind: columnar.Int64}}}
	set.expect(repeat("1", " ", len(names)), func(ctx context.Context, s *store) (any, error) {
		statements, err := tables{set.pools}.Alter(ctx, set.places[slices.Index(set.stores, s)], add, false)
		return len(statements), err
	})
}

func TestSharedTransactionRequests(t *testing.T) {
	ctx := t.Context()
	set := newTestSet(t, grantAll+createTables("t0"), numberedNames(3)...)
	set.expect("ok ok ok", doSetUp)
	opened, err := set.stores[0].Table(ctx, written)
	set.must(err)
	tx, err := set.stores[0].BeginShared(ctx, false)
	set.must(err)
	defer tx.End(ctx, false)

	var records []upsert.NewRecord
	var ops []upsert.Op
	for i, s := range set.stores {
		records = append(records, upsert.NewRecord{Store: s, Name: "note", Data: []byte("1")})
		field := upsert.Tuple(nil).Append(fmt.Append(nil, i))
		ops = append(ops, upsert.Op{Key: field, Values: field})
	}

	before := set.requests.Load()
	_, err = tx.Insert(ctx, records)
	set.must(err)
	set.must(tx.On(opened.(*table)).Upsert(ctx, ops, upsert.Fastest))
	if got := set.requests.Load() - before; got != 3 {
		t.Errorf("three records and three rows took %d requests, want 3", got)
	}
	if _, err := tx.Insert(ctx, records); !errors.Is(err, upsert.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}

	// Tables that have not been released yet share a limit on their prepared statements.
	for range maxPrepared + 100 {
		other := *opened.(*table)
		set.must(tx.On(&other).Upsert(ctx, ops, upsert.Fastest))
	}
	var name string
	var closed int
	set.must(tx.(sharedTx).tx.conn.QueryRowContext(ctx, "SHOW SESSION STATUS LIKE 'Com_stmt_close'").Scan(&name, &closed))
	if closed < 100 {
		t.Errorf("%d statements were closed, want at least 100", closed)
	}
}
