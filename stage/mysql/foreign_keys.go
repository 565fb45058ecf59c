package mysql

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// foreignKey is a constraint that the user can see. Its Child and Parent are catalog names; see
// qualify.
type foreignKey struct {
	upsert.ForeignKey
	database, table, name string // the child's database and table, and the constraint's name; unquoted
}

func (fk foreignKey) String() string { return quoteName(fk.name) + " of " + fk.Child }

// qualify returns a table's catalog name, which is the same for all its spellings:
// `database`.`table`, in lower case if the server ignores the case of names.
func (p *pool) qualify(database, table string) string {
	return p.foldName(quoteName(database) + "." + quoteName(table))
}

func (s *store) catalogName() string { return s.qualify(s.database, s.bareName) }

// keyColumnUsage is one column of a foreign key.
type keyColumnUsage struct {
	TableSchema, TableName, ConstraintName, ColumnName               string
	ReferencedTableSchema, ReferencedTableName, ReferencedColumnName string
	OrdinalPosition                                                  int
}

// readForeignKeys returns the foreign keys that meet an SQL condition on
// information_schema.key_column_usage. database is bound to the condition's only parameter.
func (p *pool) readForeignKeys(ctx context.Context, condition, database string) (keys []foreignKey, err error) {
	rows, err := dbconn.Collect[keyColumnUsage](p.query(ctx, `SELECT table_schema, table_name, constraint_name, referenced_table_schema, referenced_table_name,
			column_name, referenced_column_name, ordinal_position
		FROM information_schema.key_column_usage WHERE `+condition+` ORDER BY CAST(table_schema AS binary), CAST(table_name AS binary), 3, 8`, database))

	actions := map[string]upsert.Action{"CASCADE": upsert.Cascade, "SET NULL": upsert.Overwrite, "SET DEFAULT": upsert.Overwrite}
	byName := map[[3]string]keyRules{}
	for i, row := range rows {
		// The rows are sorted by database, so each database's rules are read once.
		if i == 0 || row.TableSchema != rows[i-1].TableSchema {
			all, err := p.readKeyRules(ctx, row.TableSchema)
			if err != nil {
				return nil, err
			}
			for _, rules := range all {
				byName[[3]string{rules.ConstraintSchema, rules.TableName, rules.ConstraintName}] = rules
			}
		}

		// A foreign key has one row per column, and begins at its first column.
		if row.OrdinalPosition == 1 || keys == nil {
			rules, visible := byName[[3]string{row.TableSchema, row.TableName, row.ConstraintName}]
			if !visible { // the user may not read the rules, so assume the worst
				rules = keyRules{DeleteRule: "CASCADE", UpdateRule: "CASCADE"}
			}

			key := upsert.ForeignKey{
				Child:    p.qualify(row.TableSchema, row.TableName),
				Parent:   p.qualify(row.ReferencedTableSchema, row.ReferencedTableName),
				OnDelete: actions[rules.DeleteRule],
				OnUpdate: actions[rules.UpdateRule],
			}
			key.Root = upsert.TableName{Qualified: key.Child, Schema: quoteName(row.TableSchema), Bare: row.TableName}
			key.Name = quoteName(row.ConstraintName)
			key.Link = "the foreign key " + key.Name
			key.Drop = fmt.Sprintf("ALTER TABLE %s DROP FOREIGN KEY %s;", key.Child, quoteName(row.ConstraintName))
			keys = append(keys, foreignKey{ForeignKey: key, database: row.TableSchema, table: row.TableName, name: row.ConstraintName})
		}

		fk := &keys[len(keys)-1]
		fk.Columns = append(fk.Columns, quoteName(row.ColumnName))
		fk.Referenced = append(fk.Referenced, quoteName(row.ReferencedColumnName))
	}
	return keys, err
}

// keyRules are the actions of a foreign key.
type keyRules struct {
	ConstraintSchema, TableName, ConstraintName string
	DeleteRule, UpdateRule                      string
}

// readKeyRules returns the ON DELETE and ON UPDATE actions of a database's foreign keys.
func (p *pool) readKeyRules(ctx context.Context, database string) ([]keyRules, error) {
	return dbconn.Collect[keyRules](p.query(ctx, `SELECT constraint_schema, table_name, constraint_name, delete_rule, update_rule
		FROM information_schema.referential_constraints WHERE constraint_schema = ?`, database))
}

// catalog caches the foreign keys for a table set, because reading them opens every table of the server.
type catalog struct {
	mu       batch.Mutex
	byParent map[string]map[string][]foreignKey // by the parent's database, and then its catalog name
}

// forget empties the cache, so that the next lookup sees the current foreign keys.
func (c *catalog) forget(ctx context.Context) {
	defer c.mu.Lock(ctx)()
	c.byParent = nil
}

// referencesTo returns the foreign keys that refer to a table, given its database and catalog name.
// The result belongs to the cache, and must not be modified.
func (p *pool) referencesTo(ctx context.Context, database, name string) ([]foreignKey, error) {
	c := &p.catalog
	defer c.mu.Lock(ctx)()

	if c.byParent == nil {
		c.byParent = map[string]map[string][]foreignKey{}
	}
	if c.byParent[database] == nil {
		keys, err := p.readForeignKeys(ctx, "referenced_table_schema = ?", database)
		if err != nil {
			return nil, err
		}
		c.byParent[database] = map[string][]foreignKey{}
		for _, fk := range keys {
			c.byParent[database][fk.Parent] = append(c.byParent[database][fk.Parent], fk)
		}
	}

	return c.byParent[database][name], nil
}

// ownReferences returns the foreign keys from the table to itself. A single table does not fill the cache,
// which would open every table of the server.
func (s *store) ownReferences(ctx context.Context) ([]foreignKey, error) {
	if s.role != sqlsink.SetMember && !s.Changes {
		return s.readForeignKeys(ctx, "table_schema = ? AND table_name = "+textLiteral(s.bareName)+
			" AND referenced_table_schema = table_schema AND referenced_table_name = table_name", s.database)
	}

	keys, err := s.referencesTo(ctx, s.database, s.catalogName())
	return slices.DeleteFunc(slices.Clone(keys), func(fk foreignKey) bool { return fk.Child != fk.Parent }), err
}

// selfReferences returns those of ownReferences whose columns the run all writes. Package upsert
// uses them to write each row after the row that it refers to.
func (t *table) selfReferences(ctx context.Context) ([]upsert.SelfReference, error) {
	keys, err := t.ownReferences(ctx)

	var written []string
	for _, c := range slices.Concat(t.key, t.values) {
		written = append(written, quoteName(c.name))
	}
	return upsert.SelfReferencesOf(t.catalogName(), written, definitions(keys)), err
}

// definitions returns the foreign keys in the form that package upsert takes.
func definitions(keys []foreignKey) (all []upsert.ForeignKey) {
	for _, fk := range keys {
		all = append(all, fk.ForeignKey)
	}
	return all
}

// foreignKeys returns the visible foreign keys that can affect an upsert of the table, and perhaps
// others.
func (t *table) foreignKeys(ctx context.Context) ([]upsert.ForeignKey, error) {
	read := t.databaseKeys
	if t.role == sqlsink.SetMember {
		read = t.descendantKeys
	}
	found, err := read(ctx)
	return definitions(found), err
}

// databaseKeys returns the foreign keys within the table's database, unless none can matter.
func (t *table) databaseKeys(ctx context.Context) ([]foreignKey, error) {
	// Reading the foreign keys of every table is slow. A cycle needs a foreign key on this table, and
	// a reference to a column outside the key needs an index. So none can matter if the key is the
	// table's only constraint, and an upsert cannot change its spelling.
	own, err := t.query(ctx,
		"SELECT count(DISTINCT constraint_name) FROM information_schema.key_column_usage WHERE table_schema = ? AND table_name = ?",
		t.database, t.bareName)
	if err != nil {
		return nil, err
	}
	if integer(own.Value()) <= 1 && t.ExactKeys() {
		return nil, nil
	}

	return t.readForeignKeys(ctx, "table_schema = ? AND referenced_table_schema = table_schema", t.database)
}

// descendantKeys returns the foreign keys that lead to the table, directly or not.
func (s *store) descendantKeys(ctx context.Context) ([]foreignKey, error) {
	keys, err := s.referencesTo(ctx, s.database, s.catalogName())
	keys = slices.Clone(keys)

	// Search breadth first, with keys as the queue.
	seen := map[string]bool{s.catalogName(): true}
	for i := 0; i < len(keys) && err == nil; i++ {
		if fk := keys[i]; !seen[fk.Child] {
			var more []foreignKey
			more, err = s.referencesTo(ctx, fk.database, fk.Child)
			keys = append(keys, more...)
			seen[fk.Child] = true
		}
	}
	return keys, err
}
