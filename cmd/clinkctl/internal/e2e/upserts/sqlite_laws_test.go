package upserts

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

// sqlite is a private database, queried in this process.
func sqlite(t *testing.T) sqlServer { return newSQLite(t, querySQLite) }

// sqliteWithWAL is sqlite for a job that reads the database that it writes.
func sqliteWithWAL(t *testing.T) sqlServer {
	s := sqlite(t)
	s.sql("PRAGMA journal_mode = WAL")
	return s
}

func newSQLite(t *testing.T, query func(path, statements string) (string, error)) sqlServer {
	path := filepath.Join(t.TempDir(), "shop.db")
	s := sqlServer{schema: "main", target: target{backend: "sqlite", url: func(string) string { return "sqlite://" + path }}}
	s.sql = func(statements string) string {
		t.Helper()
		out, err := query(path, statements)
		if err != nil {
			t.Fatalf("%s: %v: %s", statements, err, out)
		}
		return strings.TrimSuffix(out, "\n")
	}

	s.names = [2]string{"main.t", "T"}
	s.describeTable(t)
	return s
}

// querySQLite runs statements, which have no semicolons of their own, and prints their rows as the shell does.
func querySQLite(path, statements string) (string, error) {
	db, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(30000)&_pragma=foreign_keys(on)&_pragma=synchronous(off)")
	if err != nil {
		return "", err
	}
	defer db.Close()

	var out strings.Builder
	for statement := range strings.SplitSeq(strings.TrimSuffix(statements, ";"), ";") {
		rows, err := queryTexts(context.Background(), db, statement)
		if err != nil {
			return out.String(), err
		}
		for _, row := range rows {
			fmt.Fprintln(&out, strings.Join(row, "|"))
		}
	}
	return out.String(), nil
}

// queryTexts returns the rows of a statement. NULL is "".
func queryTexts(ctx context.Context, db *sql.DB, statement string) (all [][]string, _ error) {
	rows, err := db.QueryContext(ctx, statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	targets := make([]any, len(names))
	for i := range targets {
		targets[i] = new(sql.NullString)
	}

	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		var row []string
		for _, target := range targets {
			row = append(row, target.(*sql.NullString).String)
		}
		all = append(all, row)
	}
	return all, rows.Err()
}

func TestSQLite(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*fixture, *rand.Rand){
		"RandomChangelogs": randomChangelogs, "Counts": counts, "BadRows": badRows, "DeleteMissing": deleteMissing,
		"DoctorAndVerify": doctorAndVerify, "UnexportedColumn": unexportedColumn,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, sqlite(t).target)
			test(f, rand.New(rand.NewPCG(*seed, 0)))
			f.assertModel()
		})
	}
}

func TestSQLiteConformance(t *testing.T) {
	t.Parallel()
	recordtest.Run(t, func(t *testing.T) recordtest.Target {
		f := newFixture(t, sqlite(t).target)
		target := recordtest.Target{Rows: f.ids, Drop: func() { f.exec("DROP TABLE @") }}
		target.Backend, target.Place = f.place(f.url(""), f.names[0], map[string]any{})
		_, target.Alias = f.place(f.url(""), f.names[1], map[string]any{})
		return target
	})
}

func TestSQLiteKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target { return sqlite(t).target })
}

func TestSQLiteRedefiner(t *testing.T) {
	t.Parallel()
	recordtest.RunRedefiner(t, func(t *testing.T) recordtest.Database {
		s := sqlite(t)
		backend, err := production.Wiring().Backend(s.url(""))
		assertEqual(t, nil, err)

		// There is no AddForeignKey, because a table that has one is never redefined.
		return recordtest.Database{Backend: backend, URL: s.url(""), OneIntegerType: true, Rows: func(table string, columns ...string) []string {
			values := "coalesce(" + strings.Join(columns, ", '-'), coalesce(") + ", '-')"
			return strings.Split(s.sql("SELECT concat_ws(' ', "+values+") FROM "+table), "\n")
		}}
	})
}
