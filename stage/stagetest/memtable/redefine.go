package memtable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var _ interface {
	stage.Tables
	features.Redefiner
} = (*client)(nil)

func nameAt(at stage.Place) string {
	_, name := upsert.CutTable(at.To)
	return name
}

func (t *table) describe() (columns []stage.TableColumn) {
	for _, c := range t.Columns {
		columns = append(columns, stage.TableColumn{Name: c.Name, Declared: c.Type.String(), Type: c.Type,
			Nullable: !c.Required, Key: slices.Contains(t.Key, c.Name)})
	}
	return columns
}

func (c *client) Describe(ctx context.Context, at stage.Place) ([]stage.TableColumn, error) {
	d, err := c.Definition(ctx, at)
	return d.Columns, err
}

func (c *client) Definition(ctx context.Context, at stage.Place) (d features.Definition, _ error) {
	s, err := c.storeAt(at)
	if err != nil {
		return d, err
	}
	now, err := c.read(ctx, "describe", s.name)
	if err != nil {
		return d, err
	}
	d.Key = s.CreatedKey()
	d.NotNull = s.NotNull
	if t := now.tables[s.name]; t != nil {
		d.Columns = t.describe()
		d.Created = t.Created
		d.CaseSensitive = true
		d.Fit = func(i int, wanted columnar.Column) features.Fit { return fit(t.Columns[i].Type, wanted.Type) }
	}
	return d, nil
}

func fit(own, wanted columnar.Type) features.Fit {
	if own.Equal(wanted) {
		return features.Fit{}
	}
	return features.Fit{Wanted: wanted.String(), Holds: holding(own, wanted).Equal(own)}
}

// holding returns a type that holds the values of two others.
func holding(own, wanted columnar.Type) columnar.Type {
	if own.Equal(wanted) {
		return own
	}
	if wider, ok := widen.Number(own, wanted); ok && wider.Precision <= columnar.MaxPrecision {
		return wider
	}
	return columnar.Type{Kind: columnar.String}
}

// editor changes the definition of a table, and collects the clauses that say so.
type editor struct {
	*table
	clauses []string
}

func (e *editor) note(format string, args ...any) {
	e.clauses = append(e.clauses, fmt.Sprintf(format, args...))
}

// alterTable is one statement of alterTables.
type alterTable struct {
	name string
	edit func(*editor) error
}

// alterTables makes all edits or none, and returns their statements.
func (c *client) alterTables(ctx context.Context, edits []alterTable, dryRun bool) (statements []string, _ error) {
	err := c.call(ctx, Call{Name: "alter", Modifies: !dryRun}, func() error {
		return c.db.update(func(now *state) error {
			if dryRun {
				now = now.clone()
			}
			for _, edit := range edits {
				made, err := c.alterTable(now, edit, dryRun)
				if err != nil {
					return err
				}
				statements = append(statements, made...)
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return statements, nil
}

// alterTable runs while the database is locked. As on a server, a dry run does not find out whether
// the rows and the role's privileges allow the statement.
func (c *client) alterTable(now *state, a alterTable, dryRun bool) ([]string, error) {
	if now.tables[a.name] == nil {
		return nil, missing(a.name)
	}
	e := &editor{table: now.tables[a.name].clone()}
	if err := a.edit(e); err != nil {
		return nil, err
	}
	statements := alter.Statement(a.name, e.clauses)
	if dryRun || statements == nil {
		now.tables[a.name] = e.table
		return statements, nil
	}
	if c.db.faults[a.name]&RefusesAlter != 0 {
		return nil, alter.Denied(a.name, errors.New("the role does not own the table"), statements)
	}
	if err := checkViews(now.tables[a.name], e.table); err != nil {
		return nil, alter.InUse(a.name, err, statements)
	}
	err := now.edit(a.name, func(t *table) error {
		t.Table = e.Table
		t.columnIDs = e.columnIDs
		return nil
	})
	if err != nil {
		return nil, stage.Refuse(fmt.Errorf("alter table %s: %v; the statement was: %s;", a.name, err, statements[0]))
	}
	return statements, nil
}

func (c *client) Alter(ctx context.Context, at stage.Place, changes []stage.ColumnChange, dryRun bool) ([]string, error) {
	name := nameAt(at)
	return c.alterTables(ctx, []alterTable{{name, func(e *editor) error { return e.change(name, changes) }}}, dryRun)
}

func (e *editor) change(name string, changes []stage.ColumnChange) (err error) {
	e.clauses, err = alter.Table{
		CaseSensitive: true,
		Name:          name,
		Columns:       e.describe(),
		Add: func(to stage.ColumnChange) (string, error) {
			e.Columns = append(e.Columns, columnar.Column{Name: to.Name, Type: to.Type})
			return fmt.Sprintf("ADD COLUMN %s %s", to.Name, to.Type), nil
		},
		Widen: func(i int, to stage.ColumnChange) (string, error) {
			e.Columns[i].Type = to.Type
			return fmt.Sprintf("ALTER COLUMN %s TYPE %s", to.Name, to.Type), nil
		},
		Relax: func(i int) (string, error) {
			e.Columns[i].Required = false
			return fmt.Sprintf("ALTER COLUMN %s DROP NOT NULL", e.Columns[i].Name), nil
		},
	}.Clauses(changes)
	return err
}

func (c *client) Redefine(ctx context.Context, tables []features.Redefinition, dryRun bool) ([]string, error) {
	now := c.db.committed()
	var first, second []alterTable
	for _, wanted := range tables {
		name := nameAt(wanted.At)
		if now.tables[name] == nil && wanted.KeepsColumns() {
			continue
		}
		first = append(first, alterTable{name, func(e *editor) error {
			e.dropForeignKeys(wanted, tables)
			return nil
		}})
		second = append(second, alterTable{name, func(e *editor) error {
			e.redefine(wanted)
			return e.revert(wanted.Revert)
		}})
	}
	return c.alterTables(ctx, slices.Concat(first, second), dryRun)
}

// dropForeignKeys drops the table's keys to the other tables that their edits make obsolete.
func (e *editor) dropForeignKeys(own features.Redefinition, all []features.Redefinition) {
	e.ForeignKeys = slices.DeleteFunc(e.ForeignKeys, func(fk ForeignKey) bool {
		at := slices.IndexFunc(all, func(r features.Redefinition) bool { return nameAt(r.At) == fk.Parent })
		if at < 0 {
			return false
		}
		parent := all[at]
		losesColumn := slices.Contains(own.Drop, fk.Column) || slices.Contains(slices.Concat(parent.Drop, parent.Release), fk.Referenced)
		if !losesColumn && own.Detach == parent.Detach {
			return false
		}
		e.note("DROP FOREIGN KEY (%s)", fk.Column)
		return true
	})
}

func (e *editor) redefine(wanted features.Redefinition) {
	if wanted.DropKey && e.Key != nil {
		e.Key = nil
		e.note("DROP PRIMARY KEY")
	}
	for _, name := range wanted.Drop {
		e.dropColumn(name)
	}
	for i := range e.Columns {
		e.redefineColumn(&e.Columns[i], wanted)
	}
	if wanted.AddKey != nil && e.Key == nil {
		e.Key = wanted.AddKey
		e.note("ADD PRIMARY KEY (%s)", strings.Join(e.Key, ", "))
	}
}

func (e *editor) revert(originals []features.Original) error {
	for _, was := range originals {
		at := slices.IndexFunc(e.Columns, func(c columnar.Column) bool { return c.Name == was.Name })
		if at < 0 {
			continue
		}

		if was.Declared == "" {
			if slices.ContainsFunc(e.Rows, func(row Row) bool { return row[was.Name] != "" }) {
				return stage.Refuse(fmt.Errorf("column %s has values", was.Name))
			}
			e.dropColumn(was.Name)
			continue
		}

		t, err := columnar.ParseType(was.Declared)
		if err != nil {
			return err
		}
		if c := &e.Columns[at]; !t.Equal(c.Type) || c.Required != was.NotNull {
			c.Type = t
			c.Required = was.NotNull
			e.note("ALTER COLUMN %s TYPE %s", c.Name, t)
		}
	}
	return nil
}

func (e *editor) dropColumn(name string) {
	at := slices.IndexFunc(e.Columns, func(c columnar.Column) bool { return c.Name == name })
	if at < 0 {
		return
	}
	e.Columns = slices.Delete(e.Columns, at, at+1)
	e.ForeignKeys = slices.DeleteFunc(e.ForeignKeys, func(fk ForeignKey) bool { return fk.Column == name })
	if slices.Contains(e.Key, name) {
		e.Key = nil
	}
	e.note("DROP COLUMN %s", name)
}

func (e *editor) redefineColumn(c *columnar.Column, wanted features.Redefinition) {
	to := c.Type
	source, isWritten := alter.Named(wanted.Columns, c.Name)
	if isWritten && slices.Contains(wanted.Widen, c.Name) {
		to = holding(c.Type, source.Type)
	}
	if isWritten && slices.Contains(wanted.Convert, c.Name) {
		to = source.Type
	}
	if !to.Equal(c.Type) {
		c.Type = to
		e.note("ALTER COLUMN %s TYPE %s", c.Name, to)
	}
	if c.Required && slices.Contains(wanted.Relax, c.Name) {
		c.Required = false
		e.note("ALTER COLUMN %s DROP NOT NULL", c.Name)
	}
	if !c.Required && slices.Contains(wanted.Require, c.Name) {
		c.Required = true
		e.note("ALTER COLUMN %s SET NOT NULL", c.Name)
	}
}
