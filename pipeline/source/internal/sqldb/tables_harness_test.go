//go:build integration

package sqldb_test

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/mysql"
	"github.com/clinkctl/clinkctl/pipeline/source/postgres"
	"github.com/clinkctl/clinkctl/pipeline/source/sqlite"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// database is a new database. On a server, exports use a role of the same name that may only select.
type database struct {
	*testing.T
	connector source.Connector
	name, url string
	dial      func() session // as an administrator
	admin     session
	prefix    string // of the Ref of a table in the default schema
	readers   int
	log       *slog.Logger
	adjust    func(*tableset.Request) // may be nil
}

func server(t *testing.T, name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Fatalf("CLINKCTL_TEST_%s is not set; use scripts/test, or start the server with scripts/services", name)
	}
	return value
}

func newDatabase(t *testing.T, c source.Connector) *database {
	t.Parallel()
	return &database{T: t, connector: c, name: fmt.Sprintf("test_%x", rand.Uint64()), readers: 3}
}

// session runs statements on a connection of its own. For a SELECT, it returns the first value.
type session func(statements string) (string, error)

func (db *database) connect(driver, address string) {
	db.dial = func() session {
		pool, err := sql.Open(driver, address)
		db.check(err)
		pool.SetMaxOpenConns(1)
		db.Cleanup(func() { pool.Close() })
		return func(statements string) (value string, err error) {
			if strings.HasPrefix(statements, "SELECT") {
				err = pool.QueryRow(statements).Scan(&value)
			} else {
				_, err = pool.Exec(statements)
			}
			return value, err
		}
	}
	db.admin = db.dial()
}

func (db *database) dialPostgres(host, name string) session {
	conn, err := pgconn.Connect(db.Context(), "postgres://clink:test-secret@"+host+"/"+name+"?sslmode=disable&lock_timeout=30s")
	db.check(err)
	db.Cleanup(func() { conn.Conn().Close() })
	return func(statements string) (string, error) {
		results, err := conn.Exec(context.Background(), statements).ReadAll()
		if err != nil || len(results[0].Rows) == 0 {
			return "", err
		}
		return string(results[0].Rows[0][0]), nil
	}
}

func newPostgres(t *testing.T) *database {
	db, host := newDatabase(t, postgres.Connector()), server(t, "POSTGRES")
	outside := db.dialPostgres(host, "postgres")
	db.run(outside, "CREATE DATABASE "+db.name, "CREATE ROLE "+db.name+" LOGIN PASSWORD 'secret'")
	t.Cleanup(func() { db.run(outside, "DROP DATABASE "+db.name+" WITH (FORCE)") })
	db.dial = func() session { return db.dialPostgres(host, db.name) }
	db.admin = db.dial()
	db.exec("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO "+db.name, "ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO "+db.name)
	db.url, db.prefix = "postgres://"+db.name+":secret@"+host+"/"+db.name+"?sslmode=disable", "public."
	return db
}

func newMySQL(t *testing.T) *database {
	db, root := newDatabase(t, mysql.Connector()), "root@unix("+server(t, "MYSQL_DIR")+"/primary.sock)/"
	db.connect("mysql", root)
	db.exec("CREATE DATABASE "+db.name, "CREATE USER "+db.name+" IDENTIFIED BY 'secret'", "GRANT SELECT ON "+db.name+".* TO "+db.name)
	db.connect("mysql", root+db.name+"?multiStatements=true&sql_mode='ANSI_QUOTES'")
	db.url = "mysql://" + db.name + ":secret@" + server(t, "MYSQL") + "/" + db.name
	return db
}

func newSQLite(t *testing.T) *database {
	db, path := newDatabase(t, sqlite.Connector()), filepath.Join(t.TempDir(), "test.db")
	db.connect("sqlite", "file:"+path+"?_pragma=journal_mode(wal)&_pragma=synchronous(off)&_pragma=busy_timeout(30000)")
	db.url = "sqlite://" + path
	return db
}

func (db *database) check(err error) {
	db.Helper()
	if err != nil {
		db.Fatal(err)
	}
}

func (db *database) equal(got, want any) {
	db.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		db.Errorf("got %v\nwant %v", got, want)
	}
}

func (db *database) contains(got any, want string) {
	db.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		db.Errorf("got %v\nwant it to contain %q", got, want)
	}
}

func (db *database) run(on session, statements ...string) {
	db.Helper()
	for _, s := range statements {
		if _, err := on(s); err != nil {
			db.Fatalf("%s: %v", s, err)
		}
	}
}

func (db *database) exec(statements ...string) {
	db.Helper()
	db.run(db.admin, statements...)
}

func (db *database) number(query string) int {
	db.Helper()
	text, err := db.admin(query)
	// MySQL 9 cannot read information_schema.PROCESSLIST while another test's statement has an emoji.
	for err != nil && strings.Contains(query, "PROCESSLIST") && strings.HasPrefix(err.Error(), "Error 3854 ") {
		text, err = db.admin(query)
	}
	db.check(err)
	n, err := strconv.Atoi(text)
	db.check(err)
	return n
}

// await waits until a query returns a positive number.
func (db *database) await(query string) {
	db.Helper()
	for deadline := time.Now().Add(3 * time.Minute); db.number(query) == 0; time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			db.Fatalf("timed out waiting for %s", query)
		}
	}
}

// transaction leaves a transaction open after the given statements.
func (db *database) transaction(statements string) session {
	db.Helper()
	tx := db.dial()
	db.run(tx, "BEGIN", statements)
	return tx
}

// export is a source of many tables that has been listed.
type export struct {
	*database
	tableset.Listing
	ctx     context.Context
	source  tableset.Source
	plan    plan.Plan
	sources map[string]source.Snapshot // by Ref without the prefix
	plans   map[string]plan.Plan
}

// list takes patterns, of which those that start with a minus sign exclude.
func (db *database) list(patterns ...string) *export {
	db.Helper()
	ctx, cancel := context.WithTimeout(db.Context(), 5*time.Minute)
	db.Cleanup(cancel)
	p := plan.Plan{Infer: true, Subtasks: db.readers, Source: plan.Source{Connector: db.connector.Name, URL: db.url, Path: db.url}}
	for _, pattern := range patterns {
		if excluded, ok := strings.CutPrefix(pattern, "-"); ok {
			p.Source.ExcludeTables = append(p.Source.ExcludeTables, excluded)
		} else {
			p.Source.Tables = append(p.Source.Tables, pattern)
		}
	}
	opened, err := db.connector.Open(ctx, p)
	db.check(err)
	db.Cleanup(func() { opened.Close() })
	e := &export{database: db, ctx: ctx, source: opened.(tableset.Source), plan: p, sources: map[string]source.Snapshot{}, plans: map[string]plan.Plan{}}
	e.Listing, err = e.source.List(ctx)
	db.check(err)
	return e
}

func (e *export) refs() (refs []string) {
	for _, t := range e.Tables {
		refs = append(refs, strings.TrimPrefix(t.Ref, e.prefix))
	}
	return refs
}

func (e *export) tryBegin() error {
	var requests []tableset.Request
	for _, t := range e.Tables {
		r := tableset.Request{Table: t, Plan: e.plan}
		r.Plan.Subtasks = 1
		r.Plan.Source.Tables = nil
		r.Plan.Source.Table = t.Ref
		if e.adjust != nil {
			e.adjust(&r)
		}
		requests = append(requests, r)
	}
	sources, err := e.source.Begin(e.ctx, requests, e.log)
	for i, ref := range e.refs()[:len(sources)] {
		e.sources[ref], e.plans[ref] = sources[i], requests[i].Plan
	}
	return err
}

func (e *export) begin() *export {
	e.Helper()
	e.check(e.tryBegin())
	return e
}

// split prepares a table for reading.
func (e *export) split(ref string) ([]runstate.Split, error) {
	src, p := e.sources[ref], e.plans[ref]
	columns, err := src.Infer(e.ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range columns {
		if len(p.Selected) == 0 || slices.ContainsFunc(p.Selected, func(s runstate.Column) bool { return s.Name == c.Name }) {
			p.Columns = append(p.Columns, runstate.Column{Name: c.Name, Type: c.Type.String()})
		}
	}
	if err := src.Bind(e.ctx, p); err != nil {
		return nil, err
	}
	return src.Split(e.ctx)
}

// drain returns the first column of a reader's rows, which must be an integer, and closes the reader.
func (e *export) drain(r source.Reader) (values []int64, _ error) {
	defer r.Close()
	decoder, err := r.NewDecoder()
	for err == nil {
		var block source.Block
		var batch columnar.Batch
		if block, err = r.Next(e.ctx, format.Limit{}, nil); err == io.EOF {
			return values, nil
		} else if err != nil {
			break
		}
		if _, err = decoder.Decode(e.ctx, block, &batch); err == nil {
			values = append(values, batch.Columns[0].I64...)
		}
	}
	return nil, err
}

func (e *export) open(ref string, split int) (source.Reader, error) {
	return e.sources[ref].Open(e.ctx, runstate.Range{Split: split, To: runstate.Unknown})
}

// read splits all tables concurrently, and then reads all parts concurrently. It returns their sorted values.
func (e *export) read() map[string][]int64 {
	e.Helper()
	refs := e.refs()
	parts := make([][][]int64, len(refs))
	var group errgroup.Group
	for i, ref := range refs {
		group.Go(func() error {
			splits, err := e.split(ref)
			parts[i] = make([][]int64, len(splits))
			return err
		})
	}
	e.check(group.Wait())
	for i, ref := range refs {
		for split := range parts[i] {
			group.Go(func() error {
				r, err := e.open(ref, split)
				if err == nil {
					parts[i][split], err = e.drain(r)
				}
				return err
			})
		}
	}
	e.check(group.Wait())
	values := map[string][]int64{}
	for i, ref := range refs {
		values[ref] = slices.Sorted(slices.Values(slices.Concat(parts[i]...)))
	}
	return values
}

// finish takes the snapshot, reads all tables and releases their locks.
func (e *export) finish() map[string][]int64 {
	e.Helper()
	defer e.source.Close()
	return e.begin().read()
}

// create creates tables with the one column id, and gives each its position as a row.
func (db *database) create(names ...string) {
	db.Helper()
	for i, name := range names {
		db.exec("CREATE TABLE "+name+" (id bigint PRIMARY KEY)", fmt.Sprintf("INSERT INTO %s VALUES (%d)", name, i+1))
	}
}
