package export

import (
	"context"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// TablePreview says what PreviewTables writes, and where.
type TablePreview struct {
	Patterns []string // of the tables; nil means all
	Rows     int64    // of each
	Format   format.Writer
	// Begin is called before each table with the number of all, and returns where its rows go.
	Begin func(table string, tables int) (io.Writer, error)
}

// PreviewTables writes the first rows of each table's output, and modifies nothing. It returns the records
// that a run would reject, and continues after a table that fails.
func (exporter *Exporter) PreviewTables(ctx context.Context, spec plan.Plan, key string, v TablePreview) (rejected []source.Rejected, _ error) {
	err := exporter.withTables(ctx, spec, key, v.Patterns, func(tables []*table) error {
		if err := request.Each(ctx, tables, resolveColumns); err != nil {
			return err
		}

		var errs []error
		for _, t := range tables {
			out, err := v.Begin(t.Name, len(tables))
			if err != nil {
				return err
			}

			read, err := t.preview(ctx, v.Rows, v.Format, out)
			rejected = append(rejected, read.Rejected...)
			errs = append(errs, streams.Named(t.Name, err))
			if outcome.CodeOf(err) == outcome.Unavailable {
				break
			}
		}
		return outcome.Combine(errs)
	})
	return rejected, err
}

// Stream writes all rows of a single table, and then checks them as a run does before it commits.
func (exporter *Exporter) Stream(ctx context.Context, spec plan.Plan, key string, f format.Writer, out io.Writer) error {
	spec.Source.Printed = true
	return process.GuardedOnce(ctx, exporter.Env, spec, func(ctx context.Context) error { return exporter.stream(ctx, spec, key, f, out) })
}

func (exporter *Exporter) stream(ctx context.Context, spec plan.Plan, key string, f format.Writer, out io.Writer) error {
	return exporter.withTables(ctx, spec, key, nil, func(tables []*table) error {
		t := tables[0]
		if sourceBytes(t) <= maxReadTwice {
			t.resolver.Sampling = schema.InferAll
		}
		if err := resolveColumns(ctx, t); err != nil {
			return err
		}

		read, err := t.preview(ctx, task.AllRows, f, out)
		if err != nil {
			return err
		}

		t.WarnAboutSource()
		warnings, err := t.Input.Check(ctx, read.Ranges)
		exporter.Runner.Warn(warnings...)
		if err == nil {
			err = run.CheckRowCount(t.Plan, runstate.Chain{Rows: read.Rows, Filtered: read.Filtered}, false)
		}
		if err == nil {
			err = run.CheckPrinted(t.Log, t.Plan, read.Rows, read.Aggregates)
		}
		if err != nil {
			return outcome.SourceFailure(err)
		}
		return nil
	})
}

// maxReadTwice is the largest source of which Stream infers the types from all rows. It cannot take rows
// back, but a larger source would delay the first of them for too long.
const maxReadTwice = 256 << 20

func sourceBytes(t *table) (bytes int64) {
	for _, f := range t.Files() {
		bytes += f.Bytes
	}
	return bytes
}

// preview writes the first rows of a table whose columns are resolved.
func (t *table) preview(ctx context.Context, rows int64, f format.Writer, out io.Writer) (read task.Previewed, err error) {
	// Printed rows have no previous export, so a warning would recur on every run.
	for _, risk := range t.risks.Messages() {
		risk.Level = message.Notice
		risk.Log(t.Log)
	}

	p := t.Plan
	p.Copied, p.Resolved.Binary = false, nil // rows must be decoded to be shown
	t.Input, err = t.resolver.Bind(ctx, p, t.Source)
	if err != nil {
		return read, err
	}

	read, err = task.Preview(ctx, p, t.Input, rows, f, out)
	if err != nil {
		schema.AddTypeFlag(p, err)
		return read, outcome.SourceFailure(err)
	}
	return read, nil
}

// ListedTable describes a table or view of a database.
type ListedTable struct {
	Name       string // as in plan.Source.Table
	IsView     bool
	Rows       int64 // an estimate; 0 if unknown
	Columns    int
	Unreadable error // why the role cannot read it, or nil
}

// ListTables returns the tables and views that a plan's patterns match. It reads only the catalog.
func (exporter *Exporter) ListTables(ctx context.Context, spec plan.Plan) (listed []ListedTable, _ error) {
	tables, err := tableset.All(ctx, spec, exporter.Catalog.Sources())
	if err != nil {
		return nil, outcome.SourceFailure(err)
	}

	for _, t := range tables {
		listed = append(listed, ListedTable{t.Ref, t.IsView, t.Rows, len(t.Columns), t.Unreadable})
	}
	return listed, nil
}
