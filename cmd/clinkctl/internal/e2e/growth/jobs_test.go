//go:build integration && long && linux

package growth_test

import (
	"database/sql"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// kind is a job whose source gains one row before each run.
type kind struct {
	name, file string
	// open returns a function that adds row n and returns the flags of its run.
	open func(j *job) func(n int) []string
}

var kinds = []kind{
	{"files", "incremental: files\nsource: {path: 'DIR/in/*.csv'}\nsinks: [{to: DIR/out/}]", openInbox},
	{"keyed", "source: {path: 'DIR/in/{key}.csv'}\nsinks: [{to: 'DIR/out/dt={key}/'}]", openKeyed},
	{"cursor", "incremental: cursor\ncursor: id\nlag: 0s\nsource: {path: 'sqlite://DIR/app.db', table: t}\nsinks: [{to: DIR/out/, format: csv}]", openSQLite},
	{"changes", "incremental: changes\nsource: {path: 'env:SOURCE', tables: [t]}\nsinks: [{to: 'DIR/out/{table}/', format: csv}]", openPostgres},
}

// openInbox archives each file after its run, since listing a source that grows is no cost of the job's age.
func openInbox(j *job) func(int) []string {
	return func(n int) []string {
		must(j.T, os.RemoveAll(j.Path("in")))
		must(j.T, os.Mkdir(j.Path("in"), 0o700))
		j.WriteFile(fmt.Sprintf("in/%d.csv", n), fmt.Sprintf("id,v\n%d,x\n", n))
		return nil
	}
}

func openKeyed(j *job) func(int) []string {
	deliver := openInbox(j)
	return func(n int) []string { return append(deliver(n), "--key", strconv.Itoa(n)) }
}

func insert(n int) string {
	return fmt.Sprintf("CREATE TABLE IF NOT EXISTS t (id integer PRIMARY KEY, v integer); INSERT INTO t VALUES (%d, 1) ON CONFLICT DO NOTHING", n)
}

func openSQLite(j *job) func(int) []string {
	db, err := sql.Open("sqlite", "file:"+j.Path("app.db")+"?_pragma=synchronous(off)")
	must(j.T, err)
	j.T.Cleanup(func() { must(j.T, db.Close()) })
	return func(n int) []string {
		_, err := db.Exec(insert(n))
		must(j.T, err)
		return nil
	}
}

func openPostgres(j *job) func(int) []string {
	host := os.Getenv("CLINKCTL_TEST_POSTGRES")
	if host == "" {
		j.T.Skip("needs scripts/services/postgres with POSTGRES_WAL_LEVEL=logical")
	}
	connect := func(database string) *pgconn.PgConn {
		j.Env["SOURCE"] = "postgres://clink:test-secret@" + host + "/" + database + "?sslmode=disable"
		conn, err := pgconn.Connect(j.T.Context(), j.Env["SOURCE"])
		must(j.T, err)
		j.T.Cleanup(func() { must(j.T, conn.Conn().Close()) })
		return conn
	}
	database := fmt.Sprint("growth_", crc32.ChecksumIEEE([]byte(j.Dir)))
	if j.runs == 0 {
		must(j.T, connect("postgres").Exec(j.T.Context(), "CREATE DATABASE "+database).Close())
	}
	conn := connect(database)
	return func(n int) []string {
		must(j.T, conn.Exec(j.T.Context(), insert(n)).Close())
		return []string{"--create-slot"}
	}
}

// job is a directory with a job file, its source, its destination and its state.
type job struct {
	*harness.Workspace
	file string
	runs int
	add  func(n int) []string
}

// age runs a job in this process until it has had some runs. It continues an earlier call's directory.
func (k kind) age(t *testing.T, dir string, runs int) *job {
	must(t, os.MkdirAll(dir, 0o700))
	j := &job{Workspace: harness.NewWorkspace(t), file: filepath.Join(dir, "job.yaml")}
	j.Dir = dir
	j.Env["CLINKCTL_STATE"] = j.Path("state")
	j.WriteFile("job.yaml", strings.ReplaceAll(k.file, "DIR", dir)+"\n")
	j.runs, _ = j.stored("out")
	j.add = k.open(j)
	for wiring := production.Wiring(); j.runs < runs; {
		if r := j.Call(wiring, j.nextRun()...).Exits(0, ""); r.Out != "" {
			t.Fatalf("run %d of a healthy job prints %s%s", j.runs, r.Out, r.Err)
		}
		if j.runs%1000 == 0 {
			t.Logf("%d runs", j.runs)
		}
	}
	return j
}

// nextRun adds a row and returns the command that exports it.
func (j *job) nextRun() []string {
	j.runs++
	return append([]string{"run", j.file, "--quiet"}, j.add(j.runs)...)
}

// stored returns the number of data files below a directory, and the size of all other files.
func (j *job) stored(dir string) (dataFiles, metadata int) {
	err := filepath.Walk(j.Path(dir), func(name string, info os.FileInfo, err error) error {
		switch {
		case err != nil || info.IsDir():
		case filepath.Ext(name) == ".csv":
			dataFiles++
		default:
			metadata += int(info.Size())
		}
		return err
	})
	if !os.IsNotExist(err) {
		must(j.T, err)
	}
	return dataFiles, metadata
}
