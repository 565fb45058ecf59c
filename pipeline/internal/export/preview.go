package export

import (
	"context"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/internal/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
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

// preview writes the first rows of a table whose columns are resolved.
func (t *table) preview(ctx context.Context, rows int64, f format.Writer, out io.Writer) ([]source.Rejected, error) {
	p := t.Plan
	p.Copied = false // rows must be decoded to be shown
	src, err := t.resolver.Bind(ctx, p, t.Source)
	if err != nil {
		return nil, err
	}
	rejected, err := task.Preview(ctx, p, src, rows, f, out)
	if err != nil {
		return rejected, outcome.SourceFailure(err)
	}
	return rejected, nil
}
