package memtable

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

var _ features.Migrator = (*client)(nil)

// Migrate implements features.Migrator. It refuses to rename a column of a foreign key or view.
func (c *client) Migrate(ctx context.Context, at stage.Place, m features.Migration, dryRun bool) ([]string, error) {
	return c.alterTables(ctx, []alterTable{{nameAt(at), func(e *editor) error { return stage.Refuse(e.migrate(m)) }}}, dryRun)
}

func (e *editor) migrate(m features.Migration) error {
	for _, former := range slices.Sorted(maps.Keys(m.Rename)) {
		if e.columnIDs[former] == 0 || e.columnIDs[m.Rename[former]] != 0 {
			return fmt.Errorf("column %s cannot be renamed", former)
		}
		e.renameColumn(former, m.Rename[former])
	}

	for _, c := range m.Add {
		if e.columnIDs[c.Name] != 0 {
			return fmt.Errorf("column %s exists", c.Name)
		}

		e.Columns = append(e.Columns, columnar.Column{Name: c.Name, Type: c.Type, Required: c.NotNull})
		for _, row := range e.Rows {
			row[c.Name] = *c.Value
		}
		e.note("ADD COLUMN %s %s DEFAULT %s", c.Name, c.Type, *c.Value)
	}
	return nil
}

func (e *editor) renameColumn(former, present string) {
	e.Columns[columnar.Numbers(e.Columns)[former]].Name = present
	e.columnIDs[present] = e.columnIDs[former]
	delete(e.columnIDs, former)
	if at := slices.Index(e.Key, former); at >= 0 {
		e.Key[at] = present
	}

	for _, row := range e.Rows {
		if value, hasValue := row[former]; hasValue {
			row[present] = value
		}
		delete(row, former)
	}
	e.note("RENAME COLUMN %s TO %s", former, present)
}

// IsFilled implements features.Migrator.
func (c *client) IsFilled(ctx context.Context, at stage.Place, wanted features.FilledColumn) (bool, error) {
	now, err := c.read(ctx, "search", nameAt(at))
	if err != nil {
		return false, err
	}

	hasOther := slices.ContainsFunc(now.tables[nameAt(at)].Rows, func(row Row) bool {
		value, hasValue := row[wanted.Name]
		if wanted.Value == nil {
			return hasValue
		}
		return !hasValue || value != *wanted.Value
	})
	return !hasOther, nil
}

// CheckBounds implements upsert.MirrorStore. It accepts only bounds on integers.
func (s *store) CheckBounds(ctx context.Context, bounds []migration.Bound) error {
	now, err := s.read(ctx, "describe", s.name)
	if err != nil {
		return err
	}

	returns := func(c columnar.Column, wanted stage.QueryColumn) bool {
		return wanted.Kind == columnar.Int64 && wanted.IsStoredAs(c.Type.Kind)
	}
	_, err = upsert.MatchBounds(s.name, now.tables[s.name].Columns, func(c columnar.Column) string { return c.Name }, bounds, returns)
	return err
}

// DeleteRange implements upsert.MirrorTx.
func (x tableTx) DeleteRange(ctx context.Context, r migration.Range) error {
	return x.write(ctx, "delete range", func(t *table) error {
		t.Rows = slices.DeleteFunc(t.Rows, func(row Row) bool {
			return !slices.ContainsFunc(r, func(b migration.Bound) bool { return !satisfies(row, b) })
		})
		return nil
	})
}

func satisfies(row Row, b migration.Bound) bool {
	value, hasValue := row[b.Column]
	if !hasValue {
		return b.Null
	}
	if b.IsList() {
		return slices.Contains(b.Values, value)
	}

	number := func(text string) int {
		n, _ := strconv.Atoi(text) // CheckBounds accepts only integers
		return n
	}
	isBelow := b.From != "" && number(value) < number(b.From)
	isAbove := b.To != "" && number(value) >= number(b.To)
	return !isBelow && !isAbove
}
