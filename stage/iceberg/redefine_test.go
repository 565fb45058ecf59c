//go:build !slim

package iceberg

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

func TestRedefinerLaws(t *testing.T) { recordtest.RunRedefiner(t, newDatabase) }

func newDatabase(t *testing.T) recordtest.Database {
	tt := newTestTable(t)
	backend := Backend([]stage.Backend{file.Backend(vfs.OS(), rand.Reader)}, rand.Reader)
	d := recordtest.Database{Backend: backend, URL: "iceberg+sqlite://" + tt.dir + "/c.db", Prefix: "a."}
	d.Rows = func(name string, columns ...string) []string {
		at, err := backend.Expand(d.URL, map[string]any{"table": d.Prefix + name}, 0)
		tt.check(err)
		return tt.rowsAt(backend.Tables.(connector), at, columns)
	}
	return d
}

// rowsAt implements recordtest.Database.Rows.
func (t *testTable) rowsAt(c connector, at stage.Place, columns []string) (rows []string) {
	client, err := c.connect(t.Context(), at, false)
	t.check(err)
	defer func() { t.check(client.close()) }()
	loaded, err := client.load(t.Context())
	t.check(err)
	var fields []iceberg.NestedField
	for _, name := range columns {
		f, exists := loaded.Schema().FindFieldByName(name)
		if !exists {
			t.Fatalf("the table has no column %s", name)
		}
		fields = append(fields, f)
	}
	t.check(liveRows(t.Context(), loaded, fields, func(b *columnar.Batch) error {
		values := make([][]string, b.Rows)
		for i, f := range fields {
			column, err := columnOf(f)
			t.check(err)
			cursor := columnar.NewCursor(&b.Columns[i], column.Type)
			for row := range values {
				values[row] = append(values[row], t.nextValue(b, cursor))
			}
		}
		for _, row := range values {
			rows = append(rows, strings.Join(row, " "))
		}
		return nil
	}))
	return rows
}

func (t *testTable) nextValue(b *columnar.Batch, c *columnar.Cursor) string {
	at, present := c.Next()
	if !present {
		return "-"
	}
	if c.Type().Kind.Spans() {
		return string(b.Bytes(c.Vector().Str[at]))
	}
	text, err := c.Vector().Append(nil, c.Type(), at)
	t.check(err)
	return string(text)
}
