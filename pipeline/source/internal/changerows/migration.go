package changerows

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// Some migrations need no copy, because SQL mirrors can repeat them. A connector records those that it
// can prove in Captured.Migration and through Builder.DeleteRange. The changes that were logged before a
// migration are then exported as if they had been made after it.

// CanRename reports whether the table's mirrors can follow the renaming of a column.
func (t *Captured) CanRename(former, present string) bool {
	mayRename := t.shortcuts.Renames && (t.shortcuts.KeepsRows || t.Truncates)
	isReused := slices.Contains(t.Table.Columns, former)
	return mayRename && !isReused && t.Verbatim(former) && t.Verbatim(present)
}

// CanFill reports whether the table's mirrors can gain a new column together with its default.
func (t *Captured) CanFill(column string) bool {
	return t.shortcuts.KeepsRows && t.shortcuts.Defaults && !t.Truncates && t.Verbatim(column)
}

// CanDelete reports whether the job allows deleting a range from the table's mirrors.
func (t *Captured) CanDelete(r migration.Range) bool {
	isTransformed := func(b migration.Bound) bool { return !t.Verbatim(b.Column) }
	return t.shortcuts.KeepsRows && len(r) > 0 && !slices.ContainsFunc(r, isTransformed)
}

// HadShape reports whether the shape that a position has stored for the table is what changes.Needs.Shape
// was at the window's start. If not, the table's key or the job has changed.
func (t *Captured) HadShape(stored string) bool {
	// Up to journal format 8, prefixes repeat what other fields of the position say.
	stored = strings.TrimPrefix(stored, "unfinished ")
	stored = strings.TrimPrefix(stored, "migrating ")

	if t.Migrated {
		return stored == t.Needs.Shape()
	}
	return stored == t.Needs.ShapeBefore(t.Migration)
}

// DeleteRange adds the removal of a partition's rows, which CanDelete must allow. Before the first
// transaction, it precedes all changes.
func (b *Builder) DeleteRange(t *Captured, r migration.Range) {
	t.deleted = append(t.deleted, r)
	b.add(&Layout{table: t, sources: []int{0}}, kindRange, []Cell{{Kind: Present, Text: r.Encode()}})
}

// CheckMigration adds a table's migration to a window whose log has been read. The table diverges if its
// mirrors cannot repeat it after all. converter is as in Reading.
func (b *Builder) CheckMigration(ctx context.Context, t *Captured, converter func(sqldb.Field) ConvertFunc, w *changes.Window) error {
	if err := b.checkRanges(ctx, t); err != nil || t.Migrated || t.Migration.IsZero() {
		return err
	}

	described := migration.Columns{Renamed: t.Migration.Renamed}
	for name, text := range t.Migration.Defaults {
		field := t.Fields[t.fieldIndex(name)]
		var convert ConvertFunc
		if converter != nil {
			convert = converter(field)
		}

		value, ok := exportedValue(field, text, convert)
		if !ok {
			b.Diverge(t, "the new column %s has a default that its mirror cannot be given", name)
		}
		described.Add(name, value)
	}

	if w.Migrations == nil {
		w.Migrations = map[string]migration.Columns{}
	}
	w.Migrations[t.Table.Ref] = described
	return nil
}

// checkRanges makes a table diverge unless its mirrors compare the deleted ranges as the source does.
func (b *Builder) checkRanges(ctx context.Context, t *Captured) error {
	if len(t.deleted) == 0 {
		return nil
	}

	bounds := slices.Concat(t.deleted...)
	for _, bound := range bounds {
		isExported := func(f sqldb.Field) bool {
			return f.Name == bound.Column && stage.QueryColumn{Kind: bound.Kind}.IsStoredAs(f.Type.Kind)
		}
		if !slices.ContainsFunc(t.Fields, isExported) {
			b.Diverge(t, "it has lost the rows of a partition, and its column %s is exported with another name or type", bound.Column)
			return nil
		}
	}

	err := b.request.Mirrors.CheckBounds(ctx, t.Table.Ref, bounds)
	if errors.Is(err, stage.ErrUnsearchable) {
		b.Diverge(t, "it has lost the rows of a partition, and %v", err)
		return nil
	}
	return err
}

// exportedValue decodes a value of the log as a row's value is decoded, and returns it in the form of
// package migration. It reports false if there is no such form.
func exportedValue(f sqldb.Field, text string, convert ConvertFunc) (string, bool) {
	t := f.Type
	if t.Kind.Nested() || t.Kind == columnar.Binary {
		return migration.EmptyList, t.Kind == columnar.List && text == "{}"
	}

	data, err := AppendConverted(nil, []byte(text), convert)
	if err != nil {
		return "", false
	}

	var v columnar.Vector
	v.Reset(t)
	cell, at, _ := sqldb.NextCell(data, 0)
	if bad := f.Decode(&v, cell, at); bad != nil || !bytes.Equal(v.Valid, []byte{1}) {
		return "", false
	}

	if t.Kind.Spans() {
		value := (&columnar.Batch{Data: data}).Bytes(v.Str[0])
		return string(value), !bytes.ContainsRune(value, 0)
	}
	return migration.FormatValue(&v, t)
}
