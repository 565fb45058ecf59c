package sqlite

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
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
)

// tables reads and changes the definitions of tables, without an open sink.
type tables struct{ shared *databases }

var _ sqlsink.Tables = tables{}

// with calls f with the store of a place.
func (t tables) with(at stage.Place, f func(*store) error) error {
	s, err := t.shared.connect(at)
	if err != nil {
		return err
	}
	return errors.Join(f(s), s.Close())
}

func (tables) StoresAsJSON(columnar.Type) bool { return true }

func (t tables) Describe(ctx context.Context, at stage.Place) ([]stage.TableColumn, error) {
	d, err := t.Definition(ctx, at)
	return d.Columns, err
}

func (t tables) Definition(ctx context.Context, at stage.Place) (found features.Definition, err error) {
	err = t.with(at, func(s *store) error {
		d, err := s.describe(ctx)
		found = features.Definition{
			Columns:  alter.Public(d.public()),
			Inferred: d.inferred(),
			Created:  strings.Contains(d.sql, createdComment),
			Key:      s.CreatedKey(),
			NotNull:  s.NotNull,
			Fit: func(i int, c columnar.Column) features.Fit {
				own, wanted := d.columns[i], declare(c.Type, c.Inferred)
				if own.generated || newColumn("", wanted).valueType().Equal(own.valueType()) {
					return features.Fit{}
				}
				return features.Fit{Wanted: wanted, Holds: own.holding(c.Type) == own.declared}
			},
		}
		return err
	})
	return found, err
}

func (t tables) TableHasRows(ctx context.Context, at stage.Place) (found bool, err error) {
	err = t.with(at, func(s *store) error {
		found, err = s.HasRows(ctx)
		return err
	})
	return found, err
}

func (t tables) Keys(ctx context.Context, at stage.Place) (keys features.Keys, err error) {
	err = t.with(at, func(s *store) error {
		d, err := s.describe(ctx)
		keys = features.Keys{Exists: d.columns != nil, Primary: d.key}
		for _, index := range d.unique {
			var names []string
			for _, part := range index {
				names = append(names, part.column)
			}
			keys.Unique = append(keys.Unique, names)
		}
		return err
	})
	return keys, err
}

func (d definition) public() (columns []stage.TableColumn) {
	for _, c := range d.columns {
		isKey := slices.Contains(d.key, c.name)
		columns = append(columns, stage.TableColumn{
			Name: c.name, Declared: c.declared, Type: c.valueType(), Nullable: !c.notNull && !isKey, Default: c.hasDefault || c.generated, Key: isKey,
		})
	}
	return columns
}

func (d definition) inferred() (names []string) {
	for _, c := range d.columns {
		if c.inferred {
			names = append(names, c.name)
		}
	}
	return names
}

// storedType returns the type that a new column for t would have.
func storedType(t columnar.Type) columnar.Type { return newColumn("", declare(t, false)).valueType() }

// holding returns the declared type that holds the column's values and those of t.
func (c *column) holding(t columnar.Type) string {
	own := c.valueType()
	both, isNumber := widen.Number(own, storedType(t))
	switch {
	case own.Kind == 0, own.Kind == columnar.String, own.Equal(storedType(t)), isNumber && both.Equal(own):
		return c.declared
	case isNumber:
		return c.widened(both)
	}
	return "TEXT"
}

// widened returns the declared type for a wider type. An inferred number stays one, whatever its precision has become.
func (c *column) widened(t columnar.Type) string {
	if t.Kind == columnar.Decimal && c.inferred && !c.isText {
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Precision, t.Scale)
	}
	return declare(t, false)
}

// retype gives the column another declared type.
func (c *column) retype(declared string) {
	if declared == c.declared {
		return
	}

	changed := newColumn(c.name, declared)
	changed.notNull, changed.inferred = c.notNull, c.inferred && features.HasSpellings(changed.valueType())
	*c = *changed
}

func (t tables) Alter(ctx context.Context, at stage.Place, changes []stage.ColumnChange, dryRun bool) (statements []string, err error) {
	err = t.with(at, func(s *store) error {
		statements, err = s.edit(ctx, dryRun, func(d *definition) error {
			_, err := alter.Table{
				Name: s.name, Columns: d.public(), Stored: storedType, Inferred: d.inferred(),
				Add: func(to stage.ColumnChange) (string, error) {
					inferred := to.Native == features.InferredOrigin
					added := newColumn(to.Name, declare(to.Type, inferred))
					added.inferred = inferred
					d.columns = append(d.columns, added)
					return "", nil
				},
				Widen: func(i int, to stage.ColumnChange) (string, error) {
					d.columns[i].retype(d.columns[i].widened(to.Type))
					return "", nil
				},
				Relax: func(i int) (string, error) {
					d.columns[i].notNull = false
					return "", nil
				},
			}.Clauses(changes)
			return err
		})
		return err
	})
	return statements, err
}

// Redefine has no foreign keys to release, because it changes only tables that have none.
func (t tables) Redefine(ctx context.Context, all []features.Redefinition, dryRun bool) (statements []string, _ error) {
	for _, r := range all {
		err := t.with(r.At, func(s *store) error {
			made, err := s.edit(ctx, dryRun, func(d *definition) error {
				d.redefine(r)
				return nil
			})
			statements = append(statements, made...)
			return err
		})
		if err != nil {
			return statements, err
		}
	}
	return statements, nil
}

func (d *definition) redefine(r features.Redefinition) {
	if r.DropKey {
		d.key = nil
	}
	if len(r.AddKey) > 0 {
		d.key = r.AddKey
	}

	for i, edit := range (alter.Table{Columns: d.public()}).Edits(r) {
		c := d.columns[i]
		c.dropped = edit.Drop
		c.notNull = edit.NotNull(c.notNull) || edit.JoinsKey

		switch was := edit.Revert; {
		case was != nil && was.Declared == "":
			c.dropped, c.mustBeEmpty = true, true
		case was != nil:
			c.notNull = was.NotNull
			c.retype(was.Declared)
		case edit.Source != nil && edit.Widens:
			c.retype(c.holding(edit.Source.Type))
		case edit.Source != nil:
			c.retype(declare(edit.Source.Type, edit.Source.Inferred))
		}
	}
}
