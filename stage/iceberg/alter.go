//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// Describe implements stage.Tables.
func (c connector) Describe(ctx context.Context, at stage.Place) ([]stage.TableColumn, error) {
	d, err := c.Definition(ctx, at)
	return d.Columns, err
}

func describeSchema(schema *iceberg.Schema) []stage.TableColumn {
	columns := []stage.TableColumn{}
	for _, f := range schema.Fields() {
		d := stage.TableColumn{Name: f.Name, Declared: f.Type.String(), Nullable: !f.Required, Key: slices.Contains(schema.IdentifierFieldIDs, f.ID)}
		if c, err := columnOf(f); err == nil {
			d.Type = c.Type
		}
		columns = append(columns, d)
	}
	return columns
}

// existing returns the table's current version, or nil if it does not exist. Only its metadata can be
// used, because the connection to its storage is closed.
func (c connector) existing(ctx context.Context, at stage.Place) (t *table.Table, err error) {
	client, err := c.connect(ctx, at, false)
	if err == nil {
		defer client.close()
		t, err = client.load(ctx)
	}
	return t, ignore(err, fs.ErrNotExist)
}

// Alter implements stage.Tables. The statements are the Spark SQL for its one catalog commit.
func (c connector) Alter(ctx context.Context, at stage.Place, changes []stage.ColumnChange, dryRun bool) ([]string, error) {
	return c.alterWith(ctx, at, func(client *client) ([]string, error) { return client.alter(ctx, changes, dryRun) })
}

// alterWith connects to a table, and repeats an attempt to alter it after a conflict.
func (c connector) alterWith(ctx context.Context, at stage.Place, attempt func(*client) ([]string, error)) (statements []string, err error) {
	client, err := c.connect(ctx, at, false)
	if err != nil {
		return nil, err
	}
	defer client.close()

	err = conflictPolicy().Do(ctx, func() (err error) {
		statements, err = attempt(client)
		return err
	})
	return statements, err
}

// alter applies the changes to the table's current version in one commit, unless dryRun is set.
func (c *client) alter(ctx context.Context, changes []stage.ColumnChange, dryRun bool) ([]string, error) {
	t, err := c.load(ctx)
	if err != nil {
		return nil, err
	}

	tx := t.NewTransaction()
	e := evolution{t, tx.UpdateSchema(true, false, table.WithNameMapping(t.NameMapping()))}
	clauses, err := alter.Table{Name: c.table, Columns: describeSchema(t.Schema()), CaseSensitive: true, Stored: e.stored, Add: e.add, Widen: e.widen,
		WidenNested: e.widenNested, Relax: e.relax}.Clauses(changes)
	statements := c.statements(clauses)
	if err != nil || dryRun || statements == nil {
		return statements, err
	}

	if err := e.update.Commit(); err != nil {
		return nil, stage.Refuse(fmt.Errorf("alter table %s: %w", c.table, err))
	}
	_, err = tx.Commit(ctx)
	return statements, c.explainAlter(ctx, t, err, statements)
}

// statements returns an ALTER TABLE statement for each clause.
func (s settings) statements(clauses []string) (all []string) {
	for _, clause := range clauses {
		all = append(all, "ALTER TABLE "+quoteNames(s.identifier()...)+" "+clause)
	}
	return all
}

// explainAlter classifies the error, if any, of a commit that changes the schema of t.
func (c *client) explainAlter(ctx context.Context, t *table.Table, err error, statements []string) error {
	if err == nil {
		return nil
	}

	// The reply may have been lost, or another writer may have been faster. The next attempt finds out.
	after, _ := c.load(ctx)
	tableChanged := after != nil && after.MetadataLocation() != t.MetadataLocation()
	if transient(err) || tableChanged {
		return fmt.Errorf("alter table %s: %w: %w", c.table, errConflict, err)
	}

	denied := errors.Is(explain("", err), stage.ErrRefused) || errors.Is(err, fs.ErrPermission)
	if denied && statements != nil {
		return alter.Denied(c.table, err, statements)
	}
	return explain("alter table "+c.table, err)
}

// evolution collects the changes to one version of a table.
type evolution struct {
	table  *table.Table
	update *table.UpdateSchema
}

func (e evolution) tableType(t columnar.Type) (iceberg.Type, error) {
	return (&schemaBuilder{nanos: e.table.Metadata().Version() >= 3}).tableType(t)
}

// stored returns the type that values of type t have once the table stores them.
func (e evolution) stored(t columnar.Type) columnar.Type {
	if stored, err := e.tableType(t); err == nil {
		if c, err := columnOf(iceberg.NestedField{Type: stored}); err == nil {
			return c.Type
		}
	}
	return t
}

func (e evolution) add(to stage.ColumnChange) (string, error) {
	t, err := e.tableType(to.Type)
	if err != nil {
		return "", err
	}

	clause := "ADD COLUMN " + quoteNames(to.Name) + " " + sparkType(t)
	doc := ""
	if to.Native == features.InferredOrigin {
		doc = features.InferredComment
		clause += " COMMENT '" + doc + "'"
	}
	e.update.AddColumn([]string{to.Name}, t, doc, false, nil)
	return clause, nil
}

func (e evolution) widen(column int, to stage.ColumnChange) (string, error) {
	t, err := e.tableType(to.Type)
	if err == nil {
		_, err = iceberg.PromoteType(e.table.Schema().Field(column).Type, t)
	}
	if err != nil || to.Type.Precision > columnar.MaxPrecision {
		return "", errors.New("an Iceberg table widens only int to long, float to double, and a decimal's precision up to 38")
	}

	e.update.UpdateColumn([]string{to.Name}, table.ColumnUpdate{FieldType: iceberg.Optional[iceberg.Type]{Val: t, Valid: true}})
	return "ALTER COLUMN " + quoteNames(to.Name) + " TYPE " + sparkType(t), nil
}

func (e evolution) widenNested(column int, to columnar.Type) ([]string, error) {
	t, err := e.tableType(to)
	if err != nil {
		return nil, err
	}
	own := e.table.Schema().Field(column)
	return e.grow([]string{own.Name}, own, iceberg.NestedField{Type: t})
}

// grow widens the field own, which is at path, to the type of to. The children of to must start with
// those of own, and any further ones are added.
func (e evolution) grow(path []string, own, to iceberg.NestedField) (clauses []string, _ error) {
	children := childrenOf(own)
	if len(children) == 0 && !sameType(own.Type, to.Type) {
		if !canPromote(own.Type, to.Type) {
			return nil, fmt.Errorf("an Iceberg table cannot widen %s to %s", own.Type, to.Type)
		}
		e.update.UpdateColumn(path, table.ColumnUpdate{FieldType: iceberg.Optional[iceberg.Type]{Val: to.Type, Valid: true}})
		return []string{"ALTER COLUMN " + quoteNames(path...) + " TYPE " + sparkType(to.Type)}, nil
	}

	for i, child := range childrenOf(to) {
		path := append(slices.Clip(path), child.Name)
		if i >= len(children) {
			e.update.AddColumn(path, child.Type, "", false, nil)
			clauses = append(clauses, "ADD COLUMN "+quoteNames(path...)+" "+sparkType(child.Type))
			continue
		}
		below, err := e.grow(path, children[i], child)
		if err != nil {
			return nil, err
		}
		clauses = append(clauses, below...)
	}
	return clauses, nil
}

func (e evolution) relax(column int) (string, error) {
	name := e.table.Schema().Field(column).Name
	e.update.UpdateColumn([]string{name}, table.ColumnUpdate{Required: iceberg.Optional[bool]{Valid: true}})
	return "ALTER COLUMN " + quoteNames(name) + " DROP NOT NULL", nil
}

func quoteNames(names ...string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = "`" + strings.ReplaceAll(name, "`", "``") + "`"
	}
	return strings.Join(quoted, ".")
}

// sparkType returns the name of a type in Spark SQL.
func sparkType(t iceberg.Type) string {
	switch t := t.(type) {
	case iceberg.Int64Type:
		return "bigint"
	case iceberg.TimestampType:
		return "timestamp_ntz"
	case iceberg.TimestampTzType:
		return "timestamp"
	case *iceberg.ListType:
		return "array<" + sparkType(t.Element) + ">"
	case *iceberg.MapType:
		return "map<" + sparkType(t.KeyType) + ", " + sparkType(t.ValueType) + ">"
	case *iceberg.StructType:
		var fields []string
		for _, f := range t.FieldList {
			fields = append(fields, quoteNames(f.Name)+": "+sparkType(f.Type))
		}
		return "struct<" + strings.Join(fields, ", ") + ">"
	}
	return t.String()
}
