package export

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// With keep_definitions, every command ends by comparing the indexes of its complete tables with
// their source's. Nothing records that work, so whatever interrupts it, the next command continues.

// copiedTables has the names of the tables that a command has read in full, in any of its runs.
type copiedTables map[string]bool

// add notes those of a run's tables, which may be nil.
func (copied copiedTables) add(tables *request.Tables) {
	if tables == nil {
		return
	}
	for _, t := range tables.All {
		if t.Plan.Incremental == nil || t.Joins || t.Copied || t.Copy.Phase == plan.CopyComplete {
			copied[t.Name] = true
		}
	}
}

// buildIndexes closes the source, and then indexes and analyzes the tables of a completed request.
// Problems are only warnings.
func (c *command) buildIndexes(ctx context.Context, r *outcome.Result) {
	if !c.spec.KeepDefinitions || !r.Completed() || c.spec.Amendment != nil || c.missing != nil || c.Stopped() {
		return
	}
	source.Close(c.req.Source)

	tables, err := c.completeTables(ctx, r)
	if err != nil {
		r.Warnings = append(r.Warnings, fmt.Sprintf("cannot read the source's indexes, and the next run tries again: %v", err))
		return
	}

	var total atomic.Int64
	failures := make([]error, len(tables))
	batch.Each(ctx, len(tables), batch.Width, func(ctx context.Context, i int) {
		created, err := c.indexTable(ctx, tables[i])
		total.Add(int64(created))
		failures[i] = err
	})

	if total.Load() > 0 {
		c.Log.Info("created the source's indexes", "indexes", total.Load())
	}
	if warning := indexWarning(tables, failures); warning != "" {
		r.Warnings = append(r.Warnings, warning)
	}
}

// completeTables returns the job's tables with their listings, except those that are postponed or
// still being copied.
func (c *command) completeTables(ctx context.Context, r *outcome.Result) ([]*request.Table, error) {
	var tables []*request.Table
	if c.tables != nil {
		tables = slices.Concat(c.tables.All, c.tables.Left)
	}

	// A committed key lists no tables, and a run without changes forgets a job's only table.
	isComplete := r.UpToDate || c.spec.Incremental == nil
	if len(tables) == 0 && isComplete {
		var err error
		tables, err = c.listAgain(ctx)
		if err != nil {
			return nil, err
		}
	}

	for _, t := range tables {
		if t.Listed.Ref != "" {
			continue
		}
		listed, err := tableset.LookUp(ctx, t.Expanded(), c.Catalog.Sources())
		if err != nil || listed.Ref == "" {
			return nil, err
		}
		t.Listed = listed
	}

	isUnfinished := func(t *request.Table) bool { return t.Copy.Phase != "" && t.Copy.Phase != plan.CopyComplete }
	return slices.DeleteFunc(tables, isUnfinished), nil
}

// listAgain lists the job's tables on a new connection.
func (c *command) listAgain(ctx context.Context) ([]*request.Table, error) {
	tables := request.TablesOf(c.req)
	if c.spec.ManyTables() {
		src, _, err := c.Catalog.Sources().Find(ctx, c.req.Expanded())
		if err != nil {
			return nil, err
		}
		defer source.Close(src)
		tables.Root.Source = src
	}

	err := tables.List(ctx, nil, nil)
	return tables.All, err
}

// indexTable indexes a table at the job's SQL destination, and returns the number of new indexes.
func (c *command) indexTable(ctx context.Context, t *request.Table) (int, error) {
	exported := func(part tabledef.IndexPart) (tabledef.IndexPart, bool) {
		part.Column = t.Plan.ExportedName(part.Column)
		return part, part.Column != ""
	}
	indexing := features.Indexing{Server: t.Plan.Source.Connector, Copied: c.copied[t.Name], Stopped: c.Stopped}
	for _, index := range t.Listed.Indexes {
		indexing.Indexes = append(indexing.Indexes, index.Leading(exported))
	}

	for _, s := range t.Expanded().RowSinks() {
		backend, _ := c.Catalog.Backend(s.To) // the run has used it
		if keeper, ok := backend.Tables.(features.DefinitionKeeper); ok {
			done := stall.Wait(ctx, "build the indexes of destination", s.To)
			created, err := keeper.Index(ctx, c.Sinks.Localize(s.Place()), indexing)
			done()
			return created, err
		}
	}
	return 0, nil
}

// indexWarning names the tables that have a failure, with the first one's. It returns "" if none has.
func indexWarning(tables []*request.Table, failures []error) string {
	var names, details []string
	for i, err := range failures {
		if err != nil {
			names = append(names, tables[i].Listed.Ref)
			details = append(details, strings.ReplaceAll(err.Error(), "\n", "; "))
		}
	}

	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the indexes of %s differ from the source's, and the next run tries again: %s", outcome.Abbreviate(names), details[0])
}
