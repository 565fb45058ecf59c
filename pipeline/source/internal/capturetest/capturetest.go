// Package capturetest lets the tests of a log decoder run it without a server. It provides the table
// that a decoder reports its changes to, and reads them back as a run would.
package capturetest

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// Mirrored returns a table whose SQL mirror follows its definition, and a builder for its changes.
// The first column is the primary key. All are read as strings.
func Mirrored(t *testing.T, name tablename.Name, columns ...string) (*changerows.Captured, *changerows.Builder) {
	key := columns[:1]
	m := &sqldb.Member{}
	m.Table.Name = name
	m.Table.Ref = name.Table
	m.Table.Columns = columns
	m.Table.PrimaryKey = key
	m.Plan = plan.Plan{
		Follow:      true,
		Incremental: &plan.Incremental{Changes: &plan.Changes{}},
		Sinks:       []plan.Sink{{Records: &stage.Capabilities{Mirrors: true, PrimaryKey: key}}},
	}
	for _, column := range columns {
		m.Fields = append(m.Fields, sqldb.Field{Name: column, Type: columnar.Type{Kind: columnar.String}, Decode: sqldb.DecodeBytes})
	}

	request := changes.Request{
		StepBytes: 1 << 20,
		TempDir:   t.TempDir(),
		Shortcuts: map[string]migration.Shortcuts{name.Table: {KeepsRows: true, Defaults: true, Renames: true}},
	}
	builder := changerows.NewBuilder(request)
	t.Cleanup(func() {
		if err := builder.Close(); err != nil {
			t.Error(err)
		}
	})
	return changerows.Capture(m, request), builder
}

// Outcome describes what a builder has collected for a table. That is "copy: " and the reason if the
// table needs a copy. Otherwise it is the changes, such as "insert 1|a|NULL; delete 2|NULL|NULL".
func Outcome(t *testing.T, builder *changerows.Builder, table *changerows.Captured) string {
	t.Helper()
	if diverged, ok := errors.AsType[*changes.Diverged](builder.Check()); ok {
		return "copy: " + diverged.Tables[table.Table.Ref]
	}

	var described []string
	for _, row := range Rows(t, builder, table) {
		described = append(described, row.Kind+" "+strings.Join(row.Values, "|"))
	}
	return strings.Join(described, "; ")
}

// Row is an exported change.
type Row struct {
	Kind   string   // the value of stage.RowKind
	Values []string // those of the table's columns; "NULL" or "unchanged" where there is no text
}

// Rows returns the changes that a builder has collected for a table. It can be called only once.
func Rows(t *testing.T, builder *changerows.Builder, table *changerows.Captured) (all []Row) {
	t.Helper()
	builder.Serve(table, changerows.Reading{})
	rows, err := table.DB.Read(t.Context(), sqldb.Relation{}, table.Fields)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()

	for {
		data, err := rows.Append(nil)
		if err == io.EOF {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, parseRow(table, data))
	}
}

func parseRow(table *changerows.Captured, data []byte) Row {
	cells := map[string][]byte{}
	var offset uint32
	for _, field := range table.Fields {
		cells[field.Name], _, offset = sqldb.NextCell(data, offset)
	}

	row := Row{Kind: string(cells[stage.RowKind])}
	unchanged := strings.Split(string(cells[changecolumn.Unchanged]), "\x00")
	for _, name := range table.Table.Columns {
		switch {
		case slices.Contains(unchanged, name):
			row.Values = append(row.Values, "unchanged")
		case cells[name] == nil:
			row.Values = append(row.Values, "NULL")
		default:
			row.Values = append(row.Values, string(cells[name]))
		}
	}
	return row
}

// Expect checks an Outcome. The reason for a copy need only contain what follows "copy: " in want.
func Expect(t *testing.T, got, want string) {
	t.Helper()
	reason, wantsCopy := strings.CutPrefix(want, "copy: ")
	isExpectedCopy := wantsCopy && strings.HasPrefix(got, "copy: ") && strings.Contains(got, reason)
	if got != want && !isExpectedCopy {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
