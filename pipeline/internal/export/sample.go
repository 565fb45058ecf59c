package export

import (
	"context"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// withTables calls use with a snapshot of the tables that match one of the patterns, or of all. It
// ignores their positions.
func (exporter *Exporter) withTables(ctx context.Context, spec plan.Plan, key string, patterns []string, use func([]*table) error) error {
	return exporter.withDraft(ctx, spec, key, 0, func(d *draft) error {
		if err := d.listTables(ctx); err != nil {
			return err
		}
		if err := d.job.Tables.Choose(patterns, "the job's tables"); err != nil {
			return err
		}
		if err := d.job.Tables.TakeSnapshotNow(ctx); err != nil {
			return err
		}
		d.addTables()
		return use(d.tables)
	})
}

// GuessedTable is the column declarations for one table.
type GuessedTable struct {
	Name    tablename.Name
	Table   string // as in plan.Source
	Columns []columnar.Column
}

// GuessTables is schema.Resolver.GuessColumns for each table of a job.
func (exporter *Exporter) GuessTables(ctx context.Context, spec plan.Plan, key string) (all []GuessedTable, _ error) {
	err := exporter.withTables(ctx, spec, key, nil, func(tables []*table) error {
		var errs []error
		for _, t := range tables {
			columns, err := t.resolver.GuessColumns(ctx, t.Plan, t.Source)
			all = append(all, GuessedTable{t.Listed.Name, t.Name, columns})
			errs = append(errs, streams.Named(t.Name, err))
		}
		return outcome.Combine(errs)
	})
	return all, err
}

// Preview writes the first rows of a plan's output to out and modifies nothing. It returns the
// records that a run would reject.
func (exporter *Exporter) Preview(ctx context.Context, spec plan.Plan, key string, rows int64, f format.Writer, out io.Writer) ([]source.Rejected, error) {
	return exporter.PreviewTables(ctx, spec, key, TablePreview{Rows: rows, Format: f, Begin: func(string, int) (io.Writer, error) { return out, nil }})
}

// TablePreview says what PreviewTables writes, and where.
type TablePreview struct {
	Patterns []string // of the tables; nil means all
	Rows     int64    // of each
	Format   format.Writer
	// Begin is called before each table with the number of all, and returns where its rows go.
	Begin func(table string, tables int) (io.Writer, error)
}

// PreviewTables is Preview for each table of a job. It continues after a table that fails.
func (exporter *Exporter) PreviewTables(ctx context.Context, spec plan.Plan, key string, v TablePreview) (rejected []source.Rejected, _ error) {
	err := exporter.withTables(ctx, spec, key, v.Patterns, func(tables []*table) error {
		if err := request.Each(ctx, tables, (*table).resolveColumns); err != nil {
			return err
		}
		var errs []error
		for _, t := range tables {
			out, err := v.Begin(t.Name, len(tables))
			if err != nil {
				return err
			}
			bad, err := t.preview(ctx, v.Rows, v.Format, out)
			rejected = append(rejected, bad...)
			errs = append(errs, streams.Named(t.Name, err))
			if outcome.CodeOf(err) == outcome.Unavailable {
				break
			}
		}
		return outcome.Combine(errs)
	})
	return rejected, err
}
