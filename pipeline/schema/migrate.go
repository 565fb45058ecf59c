package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/stage"
)

// This file repeats a source's migration at its mirrors, as tablechange.Plan decides.

// assumeRenames plans to rename the columns that the source has renamed, at all mirrors or at none. The
// rest of the resolution then sees the tables, and what was written to them, under the new names.
func assumeRenames(r *resolution) {
	renamed := r.Migration.Renamed
	if len(renamed) == 0 {
		return
	}

	pending := map[*table][]string{}
	for _, t := range r.tables {
		mirror := tablechange.Table{Sink: t.sink, Definition: t.definition}
		v := tablechange.Plan(tablechange.Input{Job: r.job(), Table: mirror, Written: r.written, Renamed: renamed})
		if v.CannotRename {
			if !r.Copies {
				r.noteVerdict(v)
			}
			return
		}
		pending[t] = v.Rename
	}

	r.Renamed = renamed
	r.written = r.written.Rename(renamed)
	for _, t := range r.tables {
		t.renames = map[string]string{}
		for _, former := range pending[t] {
			t.renames[former] = renamed[former]
			t.columns[t.find(former)].Name = renamed[former]
		}
		t.exact = exactNames(t.definition, r.written)
	}
}

// tryMigration plans the renames and the filled columns of a verdict, and adds to the input why the
// mirror cannot have the values of a new column.
func (f *fitting) tryMigration(ctx context.Context, v tablechange.Verdict) error {
	m := features.Migration{Rename: f.table.renames}
	for _, fill := range v.Fill {
		column := f.filled(fill.Name)
		column.NotNull = fill.NotNull
		m.Add = append(m.Add, column)
	}
	if m.IsEmpty() && len(v.CheckFilled) == 0 {
		return nil
	}

	defer stall.Wait(ctx, "check the new columns of destination", f.table.sink.To)()
	migrator := f.table.tables.(features.Migrator)
	at := f.r.Sinks.Localize(f.table.sink.Place())

	for _, name := range v.CheckFilled {
		isFilled, err := migrator.IsFilled(ctx, at, f.filled(name))
		if err != nil && !errors.Is(err, stage.ErrUnsearchable) {
			return alterFailure(f.table.sink.To, err)
		}
		if !isFilled {
			f.input.Refused.Fill = fmt.Sprintf("its mirror already has the new column %s, but not with the source's values", name)
			return nil
		}
	}
	if m.IsEmpty() {
		return nil
	}

	statements, err := migrator.Migrate(ctx, at, m, true)
	if errors.Is(err, stage.ErrRefused) && !f.r.Copies {
		f.input.Refused.Fill = "its mirror cannot repeat a migration: " + err.Error()
		return nil
	}

	f.change.migrator = migrator
	f.change.migration = m
	f.change.DDL = slices.Concat(statements, f.change.DDL)
	return err
}

// filled describes a new column of the source, with its value in the earlier rows.
func (f *fitting) filled(name string) features.FilledColumn {
	source := f.input.Source[columnar.Numbers(f.input.Source)[name]]
	column := features.FilledColumn{ColumnChange: stage.ColumnChange{Name: name, Type: source.Type, Native: source.Native}}
	if value, hasDefault := f.r.Migration.Defaults[name]; hasDefault {
		column.Value = &value
	}
	return column
}

// addedAsNull returns the new columns that the change's migration does not add.
func (c Change) addedAsNull() []Difference {
	return slices.DeleteFunc(slices.Clone(c.Added), func(d Difference) bool {
		return slices.ContainsFunc(c.migration.Add, func(filled features.FilledColumn) bool { return filled.Name == d.Column })
	})
}

// Migrate repeats the source's migration at one table's mirrors. It must precede Loosen and Alter, whose
// edits use the new names. Its edits survive an aborted run.
func (resolver *Resolver) Migrate(ctx context.Context, changes []Change) error {
	for _, c := range changes {
		if c.migrator == nil {
			continue
		}

		done := stall.Wait(ctx, "alter the table of destination", c.Table)
		statements, err := c.migrator.Migrate(ctx, resolver.Sinks.Localize(c.sink.Place()), c.migration, false)
		done()
		if err != nil {
			return alterFailure(c.Table, err)
		}

		for _, statement := range statements {
			message.Warnf("altered_destination", "altered the table: %s", statement).Log(resolver.Log, "destination", c.Table)
		}
	}
	return nil
}

// alterFailure assigns an exit code to the error of a statement that needs a lock on a destination.
func alterFailure(to string, err error) error {
	if errors.Is(err, stage.ErrBusy) {
		return outcome.Failf(outcome.Locked, nil, "destination %s: %w", to, err).Because(cause.DestinationLocked)
	}
	return outcome.DestinationFailure(to, err)
}
