package memtable_test

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest/memtable"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newDatabase(t *testing.T) recordtest.Database {
	db := memtable.New()
	return recordtest.Database{
		Backend: db.Backend(memtable.Client{}),
		URL:     memtable.URL,
		Rows: func(name string, columns ...string) (rows []string) {
			table, _ := db.Table(name)
			for _, row := range table.Rows {
				var values []string
				for _, column := range columns {
					values = append(values, cmp.Or(row[column], "-"))
				}
				rows = append(rows, strings.Join(values, " "))
			}
			return rows
		},
		AddForeignKey: func(child, column, parent string) {
			must(t, db.Edit(child, func(table *memtable.Table) {
				table.ForeignKeys = append(table.ForeignKeys, memtable.ForeignKey{Column: column, Parent: parent, Referenced: "id"})
			}))
		},
		ForeignKeys: func(child string) int {
			table, _ := db.Table(child)
			return len(table.ForeignKeys)
		},
	}
}

func TestRedefiner(t *testing.T) { recordtest.RunRedefiner(t, newDatabase) }

func TestMirror(t *testing.T) { recordtest.RunMirror(t, newDatabase) }

func TestCopyInSteps(t *testing.T) { recordtest.RunCopyInSteps(t, newDatabase) }

func TestRecordSink(t *testing.T) {
	recordtest.Run(t, func(t *testing.T) recordtest.Target {
		db := memtable.New()
		backend := db.Backend(memtable.Client{})
		at, err := backend.Expand(memtable.URL, map[string]any{"table": "t", "create_table": true}, 0)
		must(t, err)
		rows := func() (ids []int64) {
			table, _ := db.Table("t")
			for _, row := range table.Rows {
				id, err := strconv.ParseInt(row["id"], 10, 64)
				must(t, err)
				ids = append(ids, id)
			}
			return ids
		}
		return recordtest.Target{Backend: backend, Place: at, Rows: rows, Drop: func() { must(t, db.Drop("t")) }}
	})
}

func TestRefusedAlterChangesNothingUntilTheFaultEnds(t *testing.T) {
	db := memtable.New()
	number := columnar.Type{Kind: columnar.Int32}
	must(t, db.Create("t", memtable.Table{Columns: []columnar.Column{{Name: "id", Type: number}}}))
	backend := db.Backend(memtable.Client{})
	at, err := backend.Expand(memtable.URL, map[string]any{"table": "t"}, 0)
	must(t, err)
	add := []stage.ColumnChange{{Name: "n", Type: number}}

	db.SetFault("t", memtable.RefusesAlter)
	_, err = backend.Tables.Alter(t.Context(), at, add, false)
	if table, _ := db.Table("t"); !errors.Is(err, stage.ErrRefused) || len(table.Columns) != 1 {
		t.Fatalf("got %v and the columns %v", err, table.Columns)
	}

	db.SetFault("t", memtable.NoFault)
	_, err = backend.Tables.Alter(t.Context(), at, add, false)
	if table, _ := db.Table("t"); err != nil || len(table.Columns) != 2 {
		t.Fatalf("got %v and the columns %v", err, table.Columns)
	}
}
