package sqlite

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// The comments in a CREATE TABLE statement, which SQLite stores as it was written.
const (
	createdComment  = "/* " + features.CreatedComment + " */ "
	inferredComment = " /* " + features.InferredComment + " */"
)

// definition describes a table. Its columns are nil if it does not exist.
type definition struct {
	columns []*column
	key     []string      // the primary key
	unique  [][]indexPart // the indexes that an upsert can use, including the primary key
	sql     string        // the statement that has created it

	dependents []string // those of its indexes and triggers; only an edit reads them
}

type indexPart struct{ column, collation string }

func (s *store) describe(ctx context.Context) (d definition, err error) {
	err = s.read(ctx, func(x *session) error {
		d, err = s.describeIn(ctx, x)
		return err
	})
	return d, err
}

func (s *store) describeIn(ctx context.Context, x *session) (d definition, _ error) {
	rows, err := x.texts(ctx, `SELECT t.sql, c.name, c.type, c."notnull", c.dflt_value IS NOT NULL, c.hidden, c.pk
		FROM sqlite_schema t, pragma_table_xinfo(t.name) c WHERE t.name = ? COLLATE NOCASE AND t.type IN ('table', 'view') ORDER BY c.cid`, s.table)
	if err != nil || len(rows) == 0 {
		return d, err
	}

	d.sql = rows[0][0]
	if !strings.HasPrefix(d.sql, "CREATE TABLE") {
		return d, stage.Refuse(fmt.Errorf("%s is a view or a virtual table; load an ordinary table", s.name))
	}

	inKey := map[string]string{}
	for _, row := range rows {
		name, declared, notNull, hasDefault, hidden, position := row[1], row[2], row[3], row[4], row[5], row[6]
		c := newColumn(name, declared)
		c.notNull, c.hasDefault, c.generated = notNull == "1", hasDefault == "1", hidden != "0"
		c.inferred = strings.Contains(d.sql, quote(name)+inferredComment)
		d.columns = append(d.columns, c)
		inKey[position] = name
	}
	for position := 1; inKey[fmt.Sprint(position)] != ""; position++ {
		d.key = append(d.key, inKey[fmt.Sprint(position)])
	}

	// An INTEGER PRIMARY KEY has no index, and numbers the rows that lack a value.
	if len(d.key) == 1 && strings.EqualFold(d.column(d.key[0]).declared, "INTEGER") {
		d.column(d.key[0]).hasDefault = true
		d.unique = [][]indexPart{{{d.key[0], "BINARY"}}}
	}

	parts, err := x.texts(ctx, `SELECT p.seqno, p.name, upper(p.coll) FROM pragma_index_list(?) i, pragma_index_xinfo(i.name) p
		WHERE i."unique" AND NOT i.partial AND p.key ORDER BY i.seq, p.seqno`, s.table)
	for _, row := range parts {
		if row[0] == "0" {
			d.unique = append(d.unique, nil)
		}
		last := &d.unique[len(d.unique)-1]
		*last = append(*last, indexPart{row[1], row[2]})
	}
	return d, err
}

// column returns the column with a name, or nil.
func (d definition) column(name string) *column {
	if i := slices.IndexFunc(d.columns, func(c *column) bool { return fold(c.name) == fold(name) }); i >= 0 {
		return d.columns[i]
	}
	return nil
}

// match returns the column that receives each source column.
func (s *store) match(d definition, source []columnar.Column) ([]*column, error) {
	if d.columns == nil {
		return nil, s.missing()
	}
	return upsert.Match(s.name, d.columns, func(c *column) string { return c.name }, source)
}

// body returns the text of a CREATE TABLE statement that follows the name.
func (d definition) body() string {
	parts := upsert.Join(d.columns, ", ", func(_ int, c *column) string { return c.definition() })
	if len(d.key) > 0 {
		parts += ", PRIMARY KEY (" + upsert.Join(d.key, ", ", func(_ int, name string) string { return quote(name) }) + ")"
	}
	return " (" + createdComment + parts + ")"
}

// keyCache has the foreign keys of one version of a database's schema.
type keyCache struct {
	mu      sync.Mutex
	version string
	keys    []upsert.ForeignKey
}

// foreignKeys returns all foreign keys of the database, with folded names. The result must not be modified.
func (s *store) foreignKeys(ctx context.Context) (keys []upsert.ForeignKey, err error) {
	err = s.read(ctx, func(x *session) error {
		cache := &s.db.keys
		cache.mu.Lock()
		defer cache.mu.Unlock()

		version, err := x.texts(ctx, "PRAGMA schema_version")
		if err == nil && version[0][0] != cache.version {
			cache.keys, err = readForeignKeys(ctx, x)
			if err == nil {
				cache.version = version[0][0]
			}
		}
		keys = cache.keys
		return err
	})
	return keys, err
}

func readForeignKeys(ctx context.Context, x *session) (keys []upsert.ForeignKey, _ error) {
	rows, err := x.texts(ctx, `SELECT k.seq, t.name, k."table", k."from", coalesce(k."to", (SELECT name FROM pragma_table_info(k."table") WHERE pk = k.seq + 1)), k.on_delete, k.on_update
		FROM sqlite_schema t, pragma_foreign_key_list(t.name) k WHERE t.type = 'table' ORDER BY t.name, k.id, k.seq`)

	actions := map[string]upsert.Action{"CASCADE": upsert.Cascade, "SET NULL": upsert.Overwrite, "SET DEFAULT": upsert.Overwrite}
	for _, row := range rows {
		position, child, parent, from, to, onDelete, onUpdate := row[0], row[1], row[2], fold(quote(row[3])), fold(quote(row[4])), row[5], row[6]
		if position == "0" {
			key := upsert.ForeignKey{Child: fold(quote(child)), Parent: fold(quote(parent)), OnDelete: actions[onDelete], OnUpdate: actions[onUpdate]}
			key.Root = upsert.TableName{Qualified: key.Child, Bare: child}
			key.Name, key.Link = "on "+from, "the foreign key on "+from
			keys = append(keys, key)
		}

		key := &keys[len(keys)-1]
		key.Columns = append(key.Columns, from)
		key.Referenced = append(key.Referenced, to)
	}
	return keys, err
}

func (s *store) ReferringKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	keys, err := s.foreignKeys(ctx)
	return slices.DeleteFunc(slices.Clone(keys), func(fk upsert.ForeignKey) bool { return fk.Parent != fold(s.name) }), err
}

// ForgetKeys does nothing, because the cache follows the schema's version.
func (s *store) ForgetKeys(context.Context) {}
