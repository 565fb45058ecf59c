package postgres

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage"
)

var (
	idColumn     = column{name: "id", declared: "integer", unmodified: "integer"}
	noteColumn   = column{name: `a"b`, declared: "varchar(9)", unmodified: "varchar"}
	serialColumn = column{name: "n", declared: "bigint", unmodified: "bigint", alwaysIdentity: true}
	exactKey     = keyColumn{column: idColumn, exact: true}
)

func keyedTableOf(key []keyColumn, values ...column) *keyedTable {
	t := &keyedTable{store: store{&sink{relation: relation{name: "s.t"}}}, key: key}
	for _, k := range key {
		t.written = append(t.written, k.column)
	}
	t.written = append(t.written, values...)
	t.arrays = make([]array, len(t.written)+len(key))
	return t
}

func expectSQL(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got+";", part) {
			t.Errorf("%s\nlacks %s", got, part)
		}
	}
}

func TestUpsertSQL(t *testing.T) {
	// A cast to varchar(9) would truncate a longer value silently.
	plain := keyedTableOf([]keyColumn{exactKey}, noteColumn, serialColumn)
	expectSQL(t, plain.upsertSQL(),
		`INSERT INTO s.t AS t ("id", "a""b", "n") OVERRIDING SYSTEM VALUE SELECT b.c0::integer, b.c1::varchar, b.c2::bigint FROM`,
		`ON CONFLICT ("id") DO UPDATE SET "a""b" = excluded."a""b";`)

	expectSQL(t, keyedTableOf([]keyColumn{exactKey}).upsertSQL(), `ON CONFLICT ("id") DO NOTHING;`)
	expectSQL(t, keyedTableOf(nil, idColumn).upsertSQL(), `FROM (SELECT unnest((SELECT $1)) c0) b;`)

	// A key with several spellings takes the latest.
	expectSQL(t, keyedTableOf([]keyColumn{{column: noteColumn}}).upsertSQL(), `DO UPDATE SET "a""b" = excluded."a""b";`)
}

func TestUpdatesSpareNewerAndIdenticalRows(t *testing.T) {
	versioned := keyedTableOf([]keyColumn{exactKey}, noteColumn)
	versioned.traits.Version = 1
	expectSQL(t, versioned.upsertSQL(), ` WHERE coalesce(t."a""b" <= excluded."a""b", t."a""b" IS NULL);`)
	expectSQL(t, versioned.updateSQL(), ` AND coalesce(t."a""b" <= b.c1::varchar, t."a""b" IS NULL) RETURNING b.n;`)

	// The positions must include the rows that were left as they are, or those would be inserted.
	sparing := keyedTableOf([]keyColumn{exactKey}, noteColumn)
	sparing.keepsIdentical = true
	expectSQL(t, sparing.updateSQL(), `ROW(t."a""b")::record *<> ROW(b.c1::varchar::varchar(9))::record) SELECT b.n FROM s.t t, `)
}

func TestKeysAreComparedAsTheIndexDoes(t *testing.T) {
	table := keyedTableOf([]keyColumn{exactKey, {column: noteColumn, collate: ` COLLATE "C"`, exact: true}}, serialColumn)
	expectSQL(t, table.deleteSQL(), `WHERE t."id" = b.c0::integer AND t."a""b" = b.c1::varchar COLLATE "C";`)

	// The former key follows the written columns.
	expectSQL(t, table.moveSQL(),
		`SET "id" = b.c0::integer, "a""b" = b.c1::varchar FROM`,
		`WHERE t."id" = b.c3::integer AND t."a""b" = b.c4::varchar COLLATE "C" RETURNING b.n;`)
}

func TestWidenSQL(t *testing.T) {
	double := stage.ColumnChange{Type: columnar.Type{Kind: columnar.Float64}}
	longer := stage.ColumnChange{Type: columnar.Type{Kind: columnar.String}, Length: 20}

	for _, c := range []struct {
		column column
		to     stage.ColumnChange
		want   string
	}{
		{column{name: "c", base: "float4"}, double, `ALTER COLUMN "c" TYPE double precision USING "c"::text::double precision;`},
		{column{name: "c", base: "varchar", collation: ` COLLATE "C"`}, longer, `ALTER COLUMN "c" TYPE varchar(20) COLLATE "C";`},
		{column{name: "c", base: "varchar", domain: true}, longer, "it would lose its domain"},
		{column{name: "c", base: "bpchar"}, longer, "the padding of its values would change"},
	} {
		got, err := c.column.widen(c.to)
		if err != nil {
			got = err.Error()
		}
		expectSQL(t, got, c.want)
	}
}

// The server would truncate a long name without an error.
func TestAddColumnRefusesNamesThatWouldChange(t *testing.T) {
	for name, isValid := range map[string]bool{strings.Repeat("n", maxName): true, strings.Repeat("n", maxName+1): false, "": false, "a\x00b": false} {
		if _, err := addColumn(stage.ColumnChange{Name: name, Type: columnar.Type{Kind: columnar.Int32}}); (err == nil) != isValid {
			t.Errorf("%q: got %v", name, err)
		}
	}
}

func TestIndexStatements(t *testing.T) {
	table := indexedTable{OID: "1", Schema: "s", Name: "s.t", IsOwned: true, Columns: []string{"a", "b"}}
	statementsFor := func(server string, parts ...tabledef.IndexPart) []string {
		return table.statementsFor(features.Indexing{Server: server, Indexes: []tabledef.Index{{Method: tabledef.BTree, Parts: parts}}})
	}

	// An index ends before its first column that the job does not export.
	got := statementsFor(backendName, tabledef.IndexPart{Column: "a"}, tabledef.IndexPart{Column: "other"}, tabledef.IndexPart{Column: "b"})
	expectSQL(t, strings.Join(got, "; "), "ANALYZE s.t; CREATE INDEX IF NOT EXISTS ", ` ON s.t USING "btree" ("a");`)

	// A B-tree would reject the long values of a column that MySQL indexes by a prefix.
	got = statementsFor("mysql", tabledef.IndexPart{Column: "b", Prefix: 10})
	expectSQL(t, strings.Join(got, "; "), ` USING "hash" ("b");`)

	if got := statementsFor(backendName, tabledef.IndexPart{Column: "other"}); len(got) > 0 {
		t.Errorf("got %q for an index of which the table has no column", got)
	}
}
