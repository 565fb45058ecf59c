//go:build !slim

package iceberg

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// setAsideComment marks a column whose successor has its name, so that an upsert may erase its values.
const setAsideComment = "clinkctl: values from before a change of type"

// Redefine implements features.Redefiner for the edits that loosen a table, Drop and Revert; InCommit makes the others.
// The statements are the Spark SQL for each table's one catalog commit.
func (c connector) Redefine(ctx context.Context, tables []features.Redefinition, dryRun bool) (all []string, _ error) {
	for _, r := range tables {
		if r.KeepsColumns() {
			continue
		}
		statements, err := c.alterWith(ctx, r.At, func(client *client) ([]string, error) { return client.loosen(ctx, r, dryRun) })
		if err != nil {
			return nil, tablename.Blame(r.At.To, err)
		}
		all = append(all, statements...)
	}
	return all, nil
}

// loosen changes the table's current schema in one commit, so that it takes the source's columns. It
// promotes a field's type if Iceberg can. Otherwise it renames the field, which keeps its values, and
// adds a new one under its name.
func (c *client) loosen(ctx context.Context, r features.Redefinition, dryRun bool) ([]string, error) {
	t, err := c.load(ctx)
	if err != nil {
		return nil, err
	}

	if r.Revert != nil {
		return c.revert(ctx, t, r.Revert, dryRun)
	}

	e := newSchemaEditor(t.Metadata())
	var refused []string
	for _, name := range slices.Concat(r.Widen, r.SetAside) {
		f := e.field(name)
		column, written := alter.Named(r.Columns, name)
		if f == nil || !written {
			continue
		}

		fit, promoted := e.builder.fit(*f, column)
		if promoted != nil {
			f.Type = promoted
		}
		if !fit.Fixed {
			continue
		}

		added, err := e.builder.fields([]columnar.Column{{Name: f.Name, Type: column.Type}})
		if err != nil {
			return nil, err
		}
		if e.partitionsBy(f.ID) {
			return nil, c.refusePartitioned(*f, added[0].Type)
		}
		if !slices.Contains(r.SetAside, name) { // the refusal prints the statements
			refused = append(refused, c.cannotChange(*f, added[0].Type))
		}

		f.Name = unusedName(f.Name, e.fields, r.Columns)
		f.Required = false
		if c.mode == modeUpsert {
			f.Doc = setAsideComment
		}
		e.fields = append(e.fields, added...)
	}

	schema := e.finish(features.Edits{Relax: r.Relax, DropKey: r.DropKey, Drop: r.Drop})
	statements := c.statements(looseningClauses(t.Schema(), schema))
	if refused != nil {
		return nil, stage.Refuse(fmt.Errorf("%s; load a new table, or keep the earlier values under another name: %s;",
			strings.Join(refused, "; "), strings.Join(statements, "; ")))
	}

	if !dryRun && statements != nil {
		if err := c.setSchema(ctx, t, schema); err != nil {
			return statements, c.explainAlter(ctx, t, err, statements)
		}
	}

	for _, f := range schema.Fields() {
		if slices.Contains(r.Drop, f.Name) {
			return statements, stage.Refuse(fmt.Errorf("column %q of table %s cannot be dropped, because the table has partitions by it or is sorted by it", f.Name, c.table))
		}
	}
	return statements, nil
}

// setSchema makes a schema that was derived from t current. A catalog does not add one that it has already,
// and further has the requirements for returning to such a one.
func (c *client) setSchema(ctx context.Context, t *table.Table, schema *iceberg.Schema, further ...table.Requirement) error {
	m := t.Metadata()
	for _, earlier := range m.Schemas() {
		if sameSchema(earlier, schema) {
			requirements := []table.Requirement{table.AssertTableUUID(m.TableUUID()), table.AssertCurrentSchemaID(t.Schema().ID)}
			_, err := c.commitUpdates(ctx, m, append(requirements, further...), table.NewSetCurrentSchemaUpdate(earlier.ID))
			return err
		}
	}
	_, err := c.addSchema(ctx, t, schema, table.NewSetCurrentSchemaUpdate(-1)) // -1 is the added one
	return err
}

// unusedName returns the first of name_1, name_2 and so on that neither the table nor the source has.
func unusedName(name string, fields []iceberg.NestedField, columns []columnar.Column) string {
	for n := 1; ; n++ {
		next := fmt.Sprintf("%s_%d", name, n)
		_, inSource := alter.Named(columns, next)
		inTable := slices.ContainsFunc(fields, func(f iceberg.NestedField) bool { return strings.EqualFold(f.Name, next) })
		if !inSource && !inTable {
			return next
		}
	}
}

// looseningClauses returns the Spark SQL that turns one schema into a looser one.
func looseningClauses(from, to *iceberg.Schema) (clauses []string) {
	if len(to.IdentifierFieldIDs) < len(from.IdentifierFieldIDs) {
		var names []string
		for _, id := range from.IdentifierFieldIDs {
			name, _ := from.FindColumnName(id)
			names = append(names, quoteNames(name))
		}
		clauses = append(clauses, "DROP IDENTIFIER FIELDS "+strings.Join(names, ", "))
	}

	for _, f := range to.Fields() {
		name := quoteNames(f.Name)
		old, existed := from.FindFieldByID(f.ID)
		switch {
		case !existed:
			clauses = append(clauses, "ADD COLUMN "+name+" "+sparkType(f.Type))
		case old.Name != f.Name:
			clauses = append(clauses, "RENAME COLUMN "+quoteNames(old.Name)+" TO "+name)
		case !old.Type.Equals(f.Type):
			clauses = append(clauses, "ALTER COLUMN "+name+" TYPE "+sparkType(f.Type))
		}

		if f.Doc == setAsideComment && old.Doc != f.Doc {
			clauses = append(clauses, "ALTER COLUMN "+name+" COMMENT '"+f.Doc+"'")
		}
		if old.Required && !f.Required {
			clauses = append(clauses, "ALTER COLUMN "+name+" DROP NOT NULL")
		}
	}

	for _, f := range from.Fields() {
		if _, kept := to.FindFieldByID(f.ID); !kept {
			clauses = append(clauses, "DROP COLUMN "+quoteNames(f.Name))
		}
	}
	return clauses
}

// addSchema commits a schema that was derived from t, which reserves its field IDs.
func (c *client) addSchema(ctx context.Context, t *table.Table, schema *iceberg.Schema, then ...table.Update) (table.Metadata, error) {
	m := t.Metadata()
	for _, s := range m.Schemas() {
		schema.ID = max(schema.ID, s.ID+1)
	}
	requirements := []table.Requirement{
		table.AssertTableUUID(m.TableUUID()), table.AssertCurrentSchemaID(t.Schema().ID), table.AssertLastAssignedFieldID(m.LastColumnID()),
	}
	return c.commitUpdates(ctx, m, requirements, append([]table.Update{table.NewAddSchemaUpdate(schema)}, then...)...)
}
