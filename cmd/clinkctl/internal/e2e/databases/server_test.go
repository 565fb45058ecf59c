//go:build integration

package databases

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

const password = "test-secret"

func server(t *testing.T, name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		t.Fatalf("CLINKCTL_TEST_%s is not set; use scripts/test, or start the server with scripts/services", name)
	}
	return value
}

func uniqueName() string { return fmt.Sprintf("test_%x", rand.Uint64()) }

// client runs a query with the database's own client, and returns tab-separated values.
func (db *database) client(query string) string {
	db.T.Helper()
	var cmd *exec.Cmd
	switch db.connector.Name {
	case "postgres":
		cmd = exec.Command(server(db.T, "POSTGRES_CLIENT"), "-XAt", "-F\t", "-d", db.url, "-c", query)
	case "mysql":
		cmd = exec.Command(server(db.T, "MYSQL_CLIENT"), "--no-defaults", "-BNr", "-uroot", "--default-character-set=utf8mb4",
			"--ssl-ca="+server(db.T, "MYSQL_DIR")+"/ca.pem", // loading the system's certificates takes longer than a query
			"-S", server(db.T, "MYSQL_DIR")+"/primary.sock", db.name, "-e", "SET time_zone = '+00:00'; "+query)
	default:
		cmd = exec.Command("sqlite3", "-tabs", strings.TrimPrefix(db.url, "sqlite://"), query)
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		db.T.Fatalf("%v: %s", err, out)
	}
	return strings.TrimSuffix(string(out), "\n")
}

// checkTypes exports a row of values and a row of NULLs to Parquet, and compares them with the
// client's output. Each line is: SQL type | value | exported type | optional expression with which
// the client prints the column $ in clinkctl's notation.
func (db *database) checkTypes(table string) {
	t := db.T
	var columns, values, shown, types []string
	for i, line := range strings.Split(strings.TrimSpace(table), "\n") {
		cells, name := strings.Split(strings.TrimSpace(line)+" | $", " | "), fmt.Sprint("c", i)
		columns, values = append(columns, name+" "+cells[0]+" NULL"), append(values, cells[1])
		types, shown = append(types, cells[2]), append(shown, strings.ReplaceAll(cells[3], "$", name))
	}
	db.exec("CREATE TABLE t ("+strings.Join(columns, ",")+")", "INSERT INTO t VALUES ("+strings.Join(values, ",")+")")
	want := strings.Split(db.client("SELECT "+strings.Join(shown, ",")+" FROM t"), "\t")
	db.exec("INSERT INTO t (c0) VALUES (NULL)")
	db.call(0, "run", "--from", db.url, "--from-table", "t", "--to", db.Path("t.parquet"))
	p, err := plan.Decode(db.State().Begun.Plan)
	check(t, err)
	db.call(0, "run", "--from", db.Path("t.parquet"), "--to", db.Path("t.csv"), "--name", "csv")
	got, err := csv.NewReader(strings.NewReader(db.ReadFile("t.csv"))).ReadAll()
	check(t, err)
	for i, c := range p.Columns {
		if c.Type != types[i] || got[1][i] != want[i] {
			t.Errorf("%s: got %s %q, want %s %q", columns[i], c.Type, got[1][i], types[i], want[i])
		}
	}
	rows := strings.Split(db.export("--query", "SELECT * FROM t"), "\n")
	equal(t, strings.Count(rows[0], ":null"), 0)
	equal(t, strings.Count(rows[1], ":null"), len(columns))
}

// checkUnfit checks that each value is a bad row, and is preserved if declared as a string.
func (db *database) checkUnfit(cases ...[2]string) {
	for _, c := range cases {
		db.exec("CREATE TABLE unfit (v "+c[0]+")", "INSERT INTO unfit VALUES ('"+c[1]+"')")
		db.fails(65, "unfit row 1", "--from-table", "unfit")
		equal(db.T, db.export("--from-table", "unfit", "--columns", "v:string"), `{"v":"`+c[1]+`"}`)
		db.exec("DROP TABLE unfit")
	}
}

// checkInterrupted interrupts a very long query after some of its rows have been staged.
func (db *database) checkInterrupted(interrupt func()) {
	p := db.Start("clinkctl", db.command("--query", "SELECT a.id FROM t a, t b", "--checkpoint-rows", "20000")...)
	eventually(db.T, func() bool {
		return strings.Contains(db.glob(db.Path(fmt.Sprintf("state/job%d/*/journal", db.exports))), `"prepared"`)
	})
	interrupt()
	equal(db.T, db.Wait(p).Says("nothing was published").Code, 1)
	equal(db.T, db.published(), "")
}

// checkLateCommit commits ID 2 after a window has seen the maximum 3. waiting reports whether the
// window has started to wait for the lag.
func (db *database) checkLateCommit(waiting func() bool) {
	late := db.connect(db.url)
	db.exec("CREATE TABLE t (id bigint PRIMARY KEY)", "INSERT INTO t VALUES (1), (3)")
	check(db.T, errors.Join(late("BEGIN"), late("INSERT INTO t VALUES (2), (4)")))
	s, done := db.open(cursor("id", 5*time.Second, "")), make(chan error, 1)
	go func() {
		_, err := s.Snapshot.(source.Windowed).Window(db.T.Context(), "1")
		done <- err
	}()
	eventually(db.T, waiting)
	check(db.T, late("COMMIT"))
	check(db.T, <-done)
	equal(db.T, fmt.Sprint(s.read(s.split())), "[2 3]")
}

// oddPassword is pasted into URLs without encoding.
const oddPassword = "hush/?#%zz:{x} &@hush"

// checkLogin exports t in a new process with NAME=VALUE variables, and looks for leaked passwords.
func (db *database) checkLogin(code int, location string, variables ...string) harness.Result {
	db.T.Helper()
	defer func(location string, env map[string]string) { db.url, db.Env = location, env }(db.url, maps.Clone(db.Env))
	db.url = location
	for _, v := range variables {
		name, value, _ := strings.Cut(v, "=")
		db.Env[name] = value
	}
	r := db.Wait(db.Start("clinkctl", db.command("--from-table", "t", "--key", "k")...))
	if r.Code != code || (db.published() != "") != (code == 0) {
		db.T.Errorf("%s: exit %d, want %d: %s", location, r.Code, code, r.Err)
	}
	written := r.Out + r.Err
	check(db.T, filepath.WalkDir(db.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Dir(path) != db.Dir {
			written += path + db.glob(path)
		}
		return err
	}))
	if strings.Contains(written, "hush") || strings.Contains(written, password) {
		db.T.Errorf("%s: the password has leaked: %s", location, r.Err)
	}
	return r
}

func TestSQLiteTypes(t *testing.T) {
	newSQLite(t).checkTypes(`
		integer | -9223372036854775808 | int64
		real | 0.1 | float64
		numeric | 5 | float64
		decimal(9,2) | 1.5 | decimal(9,2) | printf('%.2f', $)
		boolean | 1 | bool | iif($, 'true', 'false')
		varchar(9) | '007 é😀' | string
		text | '' | string
		blob | x'00ff' | binary | iif(hex($) = '00FF', 'AP8=', '')
		blob | x'' | binary
		date | '2024-02-29' | date
		datetime | '2024-02-29 01:02:03.456789' | timestamp
		timestamp | '2024-02-29T01:02:03+02:00' | timestamptz | datetime($)||'Z'
		datetime | '2024-02-29 01:02:03.123456789' | string
		datetime | 1700000000 | int64`)
}

// checkCutConnection exports through a proxy that closes cleanly in the middle of the result.
func (db *database) checkCutConnection(address, params string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(db.T, err)
	upstream, err := net.Dial("tcp", address)
	check(db.T, err)
	go func() { // a failure here shows as a wrong message below
		defer upstream.Close()
		conn, err := listener.Accept()
		listener.Close()
		if err == nil {
			defer conn.Close()
			go io.Copy(upstream, conn)
			_, _ = io.CopyN(conn, upstream, 100_000)
		}
	}()
	db.url = strings.Replace(db.url, address, listener.Addr().String(), 1) + params
	db.fails(1, "nothing was published", "--query", "SELECT a.id FROM t a, t b", "--checkpoint-rows", "2000")
}
