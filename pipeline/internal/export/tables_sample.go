package export

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// withTables calls use with a snapshot of the tables that match one of the patterns, or of all. It
// ignores their positions.
func (exporter *Exporter) withTables(ctx context.Context, spec plan.Plan, key string, patterns []string, use func(*tableRuns) error) error {
	req, missing, err := exporter.NewRequest(ctx, spec, key, 0)
	if err = cmp.Or(err, missing); err != nil {
		return err
	}
	defer source.Close(req.Source)
	n := &newRun{exporter: exporter, request: req, readOnly: true}
	if err := n.listTables(ctx, n.recordsInState()); err != nil {
		return err
	}
	if err := n.tables.choose(patterns, "the job's tables"); err != nil {
		return err
	}
	if err := n.beginSnapshotNow(ctx); err != nil {
		return err
	}
	return use(n.tables)
}

// choose keeps the tables that the values of --for-table select, or all if there are none. A table's name,
// as messages show it, selects only that table. among describes the tables for an error.
func (ts *tableRuns) choose(texts []string, among string) error {
	chosen := map[*tableRun]bool{}
	for _, text := range texts {
		if i := slices.IndexFunc(ts.all, func(t *tableRun) bool { return t.table.Ref == text }); i >= 0 {
			chosen[ts.all[i]] = true
			continue
		}
		pattern, err := tablename.Parse(text)
		if err != nil {
			return outcome.Fail(outcome.Usage, "", err)
		}
		var names []string
		matched := false
		for _, t := range ts.all {
			if names = append(names, t.table.Ref); pattern.Match(t.table.Name) {
				chosen[t], matched = true, true
			}
		}
		if !matched {
			return outcome.Failf(outcome.Usage, "", "--for-table %s matches none of %s: %s", text, among, outcome.Abbreviate(names))
		}
	}
	ts.leaveOut(func(t *tableRun) bool { return len(texts) > 0 && !chosen[t] })
	return nil
}

// GuessedTable is the column declarations for one table.
type GuessedTable struct {
	Name    tablename.Name
	Table   string // as in plan.Source
	Columns []columnar.Column
}

// GuessTables is schema.Resolver.GuessColumns for each table of a job.
func (exporter *Exporter) GuessTables(ctx context.Context, spec plan.Plan, key string) (all []GuessedTable, _ error) {
	err := exporter.withTables(ctx, spec, key, nil, func(ts *tableRuns) error {
		var errs []error
		for _, t := range ts.all {
			columns, err := t.exporter.Schema.GuessColumns(ctx, t.request.Plan, t.request.Source)
			all, errs = append(all, GuessedTable{t.table.Name, t.table.Ref, columns}), append(errs, t.named(err))
		}
		return outcome.Combine(errs)
	})
	return all, err
}

// named adds the table's name to an error, which may be nil.
func (t *tableRun) named(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("table %s: %w", t.table.Ref, err)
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
	err := exporter.withTables(ctx, spec, key, v.Patterns, func(ts *tableRuns) error {
		if err := ts.each(ctx, (*tableRun).resolveStreams); err != nil {
			return err
		}
		var errs []error
		for _, t := range ts.all {
			out, err := v.Begin(t.table.Ref, len(ts.all))
			if err != nil {
				return err
			}
			bad, err := t.exporter.previewResolved(ctx, t.request.Plan, t.request.Source, v.Rows, v.Format, out)
			rejected = append(rejected, bad...)
			if errs = append(errs, t.named(err)); err != nil && outcome.CodeOf(err) == outcome.Unavailable {
				break
			}
		}
		return outcome.Combine(errs)
	})
	return rejected, err
}
