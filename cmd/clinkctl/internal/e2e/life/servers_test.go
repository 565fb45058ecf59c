//go:build integration && long

package life_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/awstest"
)

func TestReleased(t *testing.T) {
	harness.EachRelease(t, harness.Slim, func(t *testing.T, r harness.Release) { play(t, newDirectory, r.Path) })
}

func TestS3(t *testing.T) {
	if err := awstest.Isolate(service("S3_ACCESS_KEY"), service("S3_SECRET_KEY")); err != nil {
		t.Fatal(err)
	}
	play(t, newBucket, "")
}

func TestPostgres(t *testing.T) {
	t.Setenv("PGPASSWORD", "test-secret")
	t.Run("Files", func(t *testing.T) { play(t, newPostgresTable, "") })
	t.Run("Cursor", func(t *testing.T) { playCursor(t, newPostgresSource, newPostgresTable) })
	for _, mode := range []string{"keyed", "incremental", "cursor"} {
		t.Run("Stops/"+mode, func(t *testing.T) {
			l := &life{setup: setup{Keyed: mode == "keyed"}, t: t}
			l.playScript(mode == "cursor", newPostgresSource, newPostgresTable,
				"rotated user, run, new file, new rows, killed run, rotated user, run, rotated user, lost state, new file, new rows, quiet run")
			if l.stops != 0 {
				t.Errorf("%d stops, want 0", l.stops)
			}
		})
	}
}

func TestIceberg(t *testing.T) { play(t, newIcebergTable, "") }

func service(name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		panic("CLINKCTL_TEST_" + name + " is not set; see scripts/test.d/stages/life.sh")
	}
	return value
}

func uniqueName() string { return "l" + strings.ToLower(rand.Text()[:12]) }

// bucket is a bucket of a server that keeps each object in a file.
type bucket struct{ *directory }

func newBucket(l *life, _ string) destination {
	b := bucket{&directory{life: l, root: filepath.Join(service("S3_DATA"), uniqueName())}}
	l.must(os.MkdirAll(b.root+"/taken", 0o700))
	l.t.Cleanup(func() { l.must(os.RemoveAll(b.root)) })
	return b
}

func (b bucket) settings(dated bool) string {
	return fmt.Sprintf("%s, s3: {endpoint: '%s'}", fileSettings("s3://"+filepath.Base(b.root)+"/out", dated), service("S3"))
}

// table is what all tables have in common: rows are appended or replaced by scope, and nobody takes them.
type table struct {
	*life
	moves int
}

func (t *table) deletes() bool       { return t.scopes.used }
func (*table) consume()              {}
func (*table) consumed() map[int]int { return nil }
func (*table) tookFrom(string) bool  { return false }
func (t *table) move()               { t.moves++ }

// postgresTable is the table t in a database of its own.
type postgresTable struct {
	table
	database string
	conn     *pgconn.PgConn
}

func postgresURL(database string) string {
	return "postgres://clink@" + service("POSTGRES") + "/" + database + "?sslmode=disable"
}

func newPostgresTable(l *life, _ string) destination {
	connect := func(database string) *postgresTable {
		conn, err := pgconn.Connect(context.Background(), postgresURL(database))
		l.must(err)
		return &postgresTable{table{life: l}, database, conn}
	}
	server, name := connect("postgres"), uniqueName()
	server.sql("CREATE DATABASE " + name)
	server.sql(fmt.Sprintf("CREATE USER %s PASSWORD 'test-secret' IN ROLE clink; ALTER USER %[1]s SET role = clink", name))
	p := connect(name)
	l.t.Cleanup(func() {
		p.rollBackPrepared()
		l.must(p.conn.Close(context.Background()))
		server.sql("DROP DATABASE " + name + " (FORCE)")
		server.sql("DROP USER " + name)
		l.must(server.conn.Close(context.Background()))
	})
	return p
}

// url returns the address for the jobs. Their second user has the name of the database.
func (p *postgresTable) url() string {
	if p.rotated {
		return strings.Replace(postgresURL(p.database), "clink@", p.database+"@", 1)
	}
	return postgresURL(p.database)
}

// sql returns the first column of a statement's result.
func (p *postgresTable) sql(statement string) (values []string) {
	results, err := p.conn.Exec(context.Background(), statement).ReadAll()
	p.must(err)
	for _, row := range results[0].Rows {
		values = append(values, string(row[0]))
	}
	return values
}

func (p *postgresTable) settings(bool) string {
	mode := fmt.Sprintf("postgres: {two_phase: '%s'}", []string{"on", "off"}[p.IDs%2])
	if p.upserts() {
		mode = "mode: upsert, primary_key: [item]"
	}
	return fmt.Sprintf("to: '%s&connect_timeout=%d', table: t, %s", p.url(), 30+p.moves, mode)
}

// postgresSource is a database of its own, which the destination's backups do not include.
type postgresSource struct{ *postgresTable }

func newPostgresSource(l *life) database {
	return postgresSource{newPostgresTable(l, "").(*postgresTable)}
}

func (p postgresSource) exec(statement string) { p.sql(statement) }

func (p *postgresTable) exists() bool { return p.sql("SELECT to_regclass('t')")[0] != "" }

func (p *postgresTable) visible() map[int]int {
	if !p.exists() {
		return map[int]int{}
	}
	var text strings.Builder
	_, err := p.conn.CopyTo(context.Background(), &text, "COPY t TO STDOUT (FORMAT csv, HEADER)")
	p.must(err)
	return p.countRows(map[int]int{}, strings.Fields(text.String()))
}

// rollBackPrepared releases the locks of interrupted runs, as an operator has to before DROP.
func (p *postgresTable) rollBackPrepared() {
	for _, gid := range p.sql("SELECT quote_literal(gid) FROM pg_prepared_xacts WHERE database = current_database()") {
		p.sql("ROLLBACK PREPARED " + gid)
	}
}

func (p *postgresTable) lose(int) bool {
	if !p.exists() {
		return false
	}
	p.rollBackPrepared()
	p.sql("DROP TABLE t")
	return true
}

func (p *postgresTable) client(program string, args ...string) {
	cmd := exec.Command(filepath.Join(filepath.Dir(service("POSTGRES_CLIENT")), program), append(args, "-d", postgresURL(p.database))...)
	if text, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v: %s", program, err, text)
	}
}

func (p *postgresTable) backUp() func() {
	p.client("pg_dump", "--no-sync", "-f", p.path("dump"))
	return func() {
		p.rollBackPrepared()
		p.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
		p.client("psql", "-X", "-v", "ON_ERROR_STOP=1", "-f", p.path("dump"))
	}
}

// icebergTable is the table shop.t of a SQLite catalog.
type icebergTable struct {
	table
	root    string
	catalog string   // the file's contents when lines were read
	lines   []string // cached, because a scan is slow
}

func newIcebergTable(l *life, name string) destination {
	i := &icebergTable{table: table{life: l}, root: l.path("%s", name)}
	l.must(os.Mkdir(i.root, 0o700))
	l.shape.fixed = true
	return i
}

func (i *icebergTable) settings(bool) string {
	warehouse := url.QueryEscape(i.root + "/warehouse" + strings.Repeat("/", i.moves%2))
	settings := fmt.Sprintf("to: 'iceberg+sqlite://%s/catalog.db?warehouse=%s', table: shop.t", i.root, warehouse)
	if i.scopes.planned {
		settings += ", partition_by: [batch, region]"
	}
	return settings
}

// python runs statements if the table exists.
func (i *icebergTable) python(code string) string {
	if _, err := os.Stat(i.root + "/catalog.db"); err != nil {
		return ""
	}
	out, err := harness.PyIceberg(map[string]string{"uri": "sqlite:///" + i.root + "/catalog.db"}, "shop.t", "if t:\n  "+code)
	i.must(err)
	return out
}

func (i *icebergTable) visible() map[int]int {
	if now, _ := os.ReadFile(i.root + "/catalog.db"); string(now) != i.catalog { // it may not exist yet
		i.catalog, i.lines = string(now), strings.Fields(i.python(`print(",".join(t.schema().column_names),
    *[",".join("" if v is None else str(v) for v in r.values()) for r in t.scan().to_arrow().to_pylist()])`))
	}
	return i.countRows(map[int]int{}, i.lines)
}

func (i *icebergTable) lose(n int) bool {
	if n%3 == 2 {
		return i.python("print(catalog.drop_table(name))") != ""
	}
	return i.python(fmt.Sprintf(`from pyiceberg.table.snapshots import ancestors_of
  older = [s.snapshot_id for s in ancestors_of(t.current_snapshot(), t.metadata)][1:]
  if older: print(t.manage_snapshots().rollback_to_snapshot(older[%d %% len(older)]).commit())`, n/3)) != ""
}

func (i *icebergTable) backUp() func() {
	i.replace(i.path("backup"), i.root)
	return func() { i.replace(i.root, i.path("backup")) }
}
