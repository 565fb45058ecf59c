//go:build integration

package upserts

import (
	"database/sql"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

var twins = flag.Int("twins", defaultTwins, "number of random schemas, from -seed on")

func TestPostgresTwin(t *testing.T) { twinSuite(t, postgres) }
func TestMySQLTwin(t *testing.T)    { twinSuite(t, mysql) }

// twinSuite compares an upsert with a twin table that receives one statement per row.
func twinSuite(t *testing.T, server func(*testing.T) sqlServer) {
	t.Parallel()
	for n := range uint64(*twins) {
		t.Run(fmt.Sprint("seed", *seed+n), func(t *testing.T) {
			d := newDatabase(t, server, "SELECT 1")
			w := &twin{Rand: rand.New(rand.NewPCG(*seed+n, 0)), d: d, query: d.connect(), open: map[int]int{}, lone: map[int]bool{}}
			w.create()
			csv, flags := w.changelog(), w.tuning()
			t.Logf("%s\n%s%v", w.ddl, csv, flags)

			// By default, the load changes no row of the child table, whether or not it is refused.
			const children = "SELECT n, ref FROM @_child ORDER BY 1"
			before := fmt.Sprint(w.must("t", children))
			job := d.job("t", "id", csv, flags...)
			result := d.Wait(d.Start("clinkctl", job...))
			assertEqual(t, before, fmt.Sprint(w.must("t", children)))
			if result.Code != 0 {
				result.Exits(64, "").Says(cascadeRefusal)
				d.exits(0, append(job, allowCascades)...)
			}

			for _, query := range []string{"SELECT id, parent, email, v, note FROM @ ORDER BY 1", children} {
				if got, want := fmt.Sprint(w.must("t", query)), fmt.Sprint(w.must("twin", query)); got != want {
					t.Fatalf("%s:\n got %s\nwant %s", query, got, want)
				}
			}
		})
	}
}

// connect returns a function that runs statements in one session.
func (d *database) connect() func(string) ([][]string, error) {
	ctx := d.T.Context()
	if d.backend == "postgres" {
		config, err := dbconn.Postgres(d.to)
		assertEqual(d.T, nil, err)
		config.RuntimeParams["search_path"], config.RuntimeParams["synchronous_commit"] = d.schema, "off"
		conn, err := dbconn.ConnectPostgres(ctx, config)
		assertEqual(d.T, nil, err)
		d.T.Cleanup(func() { dbconn.Disconnect(ctx, conn) })
		return func(statement string) ([][]string, error) {
			result, err := dbconn.Query(ctx, conn, statement)
			return result.Rows, err
		}
	}
	connector, err := dbconn.MySQL(d.to)
	assertEqual(d.T, nil, err)
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	d.T.Cleanup(func() { _ = db.Close() })
	return func(statement string) ([][]string, error) { return queryTexts(ctx, db, statement) }
}

const twinKeys = 12

// twin generates a schema and a changelog. A change that the twin table refuses is left out.
type twin struct {
	*rand.Rand
	d                   *database
	query               func(string) ([][]string, error)
	ddl                 string
	caseless, versioned bool

	lines []string
	open  map[int]int  // the line of a key's update_before that awaits its update_after
	lone  map[int]bool // a key's last row is an update_before that must stay alone
}

func (w *twin) pick(choices ...string) string { return choices[w.IntN(len(choices))] }

func (w *twin) run(table, statement string) ([][]string, error) {
	return w.query(strings.ReplaceAll(statement, "@", table))
}

func (w *twin) must(table, statement string) [][]string {
	rows, err := w.run(table, statement)
	if err != nil {
		w.d.T.Fatalf("%s: %v", statement, err)
	}
	return rows
}

func (w *twin) create() {
	w.caseless, w.versioned = w.IntN(3) == 0, w.IntN(4) == 0
	keyType := "int"
	serial := "int AUTO_INCREMENT UNIQUE"
	deferrable := ""
	if w.caseless {
		keyType = "varchar(9) CHARACTER SET utf8mb4"
	}
	if w.d.backend == "postgres" {
		serial, deferrable = w.pick("serial", "int GENERATED ALWAYS AS IDENTITY"), w.pick("", " DEFERRABLE")
		w.must("", "CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level1', deterministic = false)")
		keyType = strings.Replace(keyType, "CHARACTER SET utf8mb4", "COLLATE caseless", 1)
	}
	actions := func() string {
		return " ON DELETE " + w.pick("NO ACTION", "CASCADE", "CASCADE", "SET NULL") + " ON UPDATE " + w.pick("NO ACTION", "CASCADE", "CASCADE", "SET NULL") + deferrable
	}
	unique := w.pick("", " UNIQUE")
	referenced := "id"
	refType := keyType
	if unique != "" && w.IntN(3) == 0 {
		referenced, refType = "email", "int"
	}
	statements := []string{
		fmt.Sprintf("CREATE TABLE @ (id %s PRIMARY KEY, parent %[1]s, email int%s, v int, note varchar(9) DEFAULT 'new'%s%s)", keyType, unique,
			w.pick("", ", number "+serial), w.pick("", ", FOREIGN KEY (parent) REFERENCES @ (id)"+actions())),
		"CREATE TABLE @_child (n int PRIMARY KEY, ref " + refType + w.pick("", ", FOREIGN KEY (ref) REFERENCES @ ("+referenced+")"+actions()) + ")",
	}
	w.ddl = strings.Join(statements, ";\n")
	for k := range twinKeys * 2 / 3 {
		parent := "NULL"
		if k > 1 {
			parent = literal(w.spell(w.IntN(k)))
		}
		statements = append(statements, fmt.Sprintf("INSERT INTO @ (id, parent, email, v, note) VALUES (%s, %s, %d, %d, 'old%[3]d')", literal(w.spell(k)), parent, k, w.IntN(9)))
	}
	for _, statement := range append(statements, "INSERT INTO @_child SELECT email, "+referenced+" FROM @ WHERE email % 2 = 1") {
		w.must("t", statement)
		w.must("twin", statement)
	}
}

func (w *twin) spell(key int) string {
	if w.caseless {
		return fmt.Sprint(w.pick("k", "k", "K"), key)
	}
	return fmt.Sprint(key)
}

func literal(value string) string {
	if value == "" {
		return "NULL"
	}
	return "'" + value + "'"
}

func (w *twin) row(key int) []string {
	return []string{w.spell(key), w.pick("", w.spell(w.IntN(twinKeys))), w.pick("", fmt.Sprint(w.IntN(twinKeys)), fmt.Sprint(w.IntN(99))), w.version()}
}

func (w *twin) version() string {
	if w.IntN(8) == 0 {
		return ""
	}
	return fmt.Sprint(w.IntN(9) + len(w.lines)/10)
}

// current is the condition that a row is not newer than a version.
func (w *twin) current(version string) string {
	if !w.versioned {
		return ""
	}
	return " AND (v IS NULL OR v <= " + literal(version) + ")"
}

// upsert updates the row with the key from, or else the one with its own key, or else inserts it.
func (w *twin) upsert(from string, row []string) bool {
	values := []any{literal(row[0]), literal(row[1]), literal(row[2]), literal(row[3])}
	statement := fmt.Sprintf("INSERT INTO @ (id, parent, email, v) VALUES (%s, %s, %s, %s)", values...)
	for _, id := range []string{row[0], from} {
		if where := " WHERE id = " + literal(id); len(w.must("twin", "SELECT 1 FROM @"+where)) > 0 {
			statement = fmt.Sprintf("UPDATE @ SET id = %s, parent = %s, email = %s, v = %s", values...) + where + w.current(row[3])
		}
	}
	_, err := w.run("twin", statement)
	return err == nil
}

func (w *twin) delete(id, version string) bool {
	statement := "DELETE FROM @ WHERE id = " + literal(id)
	if version != "" {
		statement += w.current(version)
	}
	_, err := w.run("twin", statement)
	return err == nil
}

func (w *twin) emit(kind string, row ...string) {
	w.lines = append(w.lines, strings.Join(row, ",")+","+kind+"\n")
}

func (w *twin) change() {
	key, other := w.IntN(twinKeys), w.IntN(twinKeys)
	row, id := w.row(key), w.spell(key)
	_, otherOpen := w.open[other]
	if _, open := w.open[key]; open {
		if w.upsert(id, row) {
			w.emit("update_after", row...)
			delete(w.open, key)
		}
		return
	}
	switch choice := w.IntN(12); {
	case choice < 4 && w.upsert(id, row):
		if w.lone[key] {
			w.emit("delete", w.spell(twinKeys), "", "", "") // or the two would be a pair
		}
		w.emit(w.pick("", "insert"), row...)
		delete(w.lone, key)
	case choice < 4 || w.lone[key]:
	case choice < 6 && w.delete(id, row[3]):
		w.emit("delete", id, "", "", row[3])
	case choice == 6 && w.delete(id, row[3]):
		w.emit("update_before", id, "", "", row[3])
		w.lone[key] = true
	case choice == 7 && w.upsert(id, row):
		w.emit("update_before", id, "", "", "")
		w.emit("update_after", row...)
	case (choice == 8 || choice == 9) && !otherOpen && !w.lone[other] && w.upsert(w.spell(other), row):
		w.emit("update_before", w.spell(other), "", "", "")
		w.emit("update_after", row...)
	case choice > 9:
		w.open[key] = len(w.lines)
		w.emit("update_before", id, "", "", "")
	}
}

func (w *twin) changelog() string {
	w.emit("delete", w.spell(twinKeys), "", "", "")
	for range 10 + w.IntN(70) {
		w.change()
	}
	for _, line := range w.open {
		w.lines[line] = w.lines[0]
	}
	return "id,parent,email,v,__row_kind\n" + strings.Join(w.lines, "")
}

func (w *twin) tuning() []string {
	flags := []string{w.d.batchRows([]int{1, 3, 10, 1000, 1000}[w.IntN(5)]), fmt.Sprint("--subtasks=", 1+w.IntN(3)), fmt.Sprint("--checkpoint-rows=", 5+w.IntN(40))}
	if w.versioned {
		flags = append(flags, "--version-column=v")
	}
	return flags
}
