//go:build integration

package databases

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

// checkDump compares the export of a client's text dump with that of the table itself.
func (db *database) checkDump(client *exec.Cmd, flags ...string) {
	text, err := client.Output()
	check(db.T, err)
	db.WriteFile("dump.tsv", string(text))
	want := db.export("--query", "SELECT * FROM t ORDER BY id")
	equal(db.T, strings.Count(want, `"id"`), len(dumpValues())+1)
	out := db.Path(fmt.Sprintf("dump%d.ndjson", db.exports))
	db.call(0, append([]string{"run", "--name", fmt.Sprint("dump", db.exports), "--from", db.Path("dump.tsv"), "--to", out, "--columns", "id:int32,b:binary,v:string"}, flags...)...)
	equal(db.T, strings.TrimSpace(db.glob(out)), want)
}

func dumpValues() []string {
	values := []string{"", `\N`, `\.`, `C:\new\`, `"a`, "a\r\nb", "é😀", " "}
	for c := range 127 {
		values = append(values, fmt.Sprintf("%c1%[1]c", c+1))
	}
	return values
}

// fillForDump inserts each value as bytes and as text. row is a format with the ID and the value in hexadecimal.
func (db *database) fillForDump(row string) {
	rows := []string{"(0, NULL, NULL)"}
	for i, v := range dumpValues() {
		rows = append(rows, fmt.Sprintf(row, i+1, v))
	}
	db.exec("INSERT INTO t VALUES " + strings.Join(rows, ","))
}

func TestPostgresDump(t *testing.T) {
	db := newPostgres(t)
	db.exec("CREATE TABLE t (id int, b bytea, v text)")
	db.fillForDump(`(%d, '\x00ff%[2]x', convert_from('\x%[2]x', 'UTF8'))`)
	db.checkDump(exec.Command(server(t, "POSTGRES_CLIENT"), "-X", "-d", db.url, "-c", "COPY (SELECT * FROM t ORDER BY id) TO STDOUT"), "--dump", "postgres", "--no-header")
}

func TestMySQLDump(t *testing.T) {
	db := newMySQL(t)
	db.exec("CREATE TABLE t (id int, b blob, v text CHARACTER SET utf8mb4)")
	db.fillForDump(`(%d, x'00ff%[2]x', x'%[2]x')`)
	db.checkDump(exec.Command(server(t, "MYSQL_CLIENT"), "--no-defaults", "--batch", "-uroot", "--default-character-set=utf8mb4",
		"-S", server(t, "MYSQL_DIR")+"/primary.sock", db.name, "-e", "SELECT * FROM t ORDER BY id"), "--dump", "mysql")
}
