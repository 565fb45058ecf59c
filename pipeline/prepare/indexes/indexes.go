// Package indexes gives the tables of a job with keep_definitions their source's indexes. Every command
// ends by comparing those of its complete tables. Nothing records that work, so whatever interrupts
// it, the next command continues. Obsolete indexes are also dropped before each load, because they
// could reject its rows. Start reading at [Builder.Build].
//
// The new indexes are nonunique and ascending, without INCLUDE columns or operator classes. An
// index ends before the first column that the job leaves out or changes. A partitioned table also
// gets the indexes of its partitions. An index that cannot be built is a warning, and every later
// command tries it again.
//
// At a PostgreSQL destination, an index ends before a column of which MySQL indexes only a prefix,
// and becomes a hash index if that column is the first. GIN, GiST and other methods are kept if
// they use the default operator classes. At a MySQL destination, a hash index becomes a B-tree,
// long strings are indexed by a prefix, an index ends before its first JSON column, and FULLTEXT is
// kept.
package indexes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// Copied has the names of the tables that a command has read in full, in any of its runs.
type Copied map[string]bool

// Add notes those of a run's tables.
func (copied Copied) Add(tables *request.Tables) {
	for _, t := range tables.All {
		if t.Plan.Incremental == nil || t.Joins || t.Copied || t.Copy.Phase == plan.CopyComplete {
			copied[t.Name] = true
		}
	}
}

// Builder indexes the tables of one command.
type Builder struct {
	*process.Env
	Sinks *sinks.Opener

	Request *request.Request // of the command's last attempt
	Tables  *request.Tables  // that the attempt has listed, or nil
	Copied  Copied
}

// Build closes the source, and then indexes and analyzes the tables of a completed request. It adds
// its problems to r as warnings.
func (b Builder) Build(ctx context.Context, r *outcome.Result) {
	job := b.Request.Plan
	if !job.KeepDefinitions || !r.Completed() || job.Amendment != nil || b.Stopped() {
		return
	}
	source.Close(b.Request.Source)

	tables, err := b.completeTables(ctx, r)
	if err != nil {
		r.Warn(message.Warnf("missing_index", "cannot read the source's indexes, and the next run tries again: %v", err))
		return
	}

	var total atomic.Int64
	failures := make([]error, len(tables))
	batch.Each(ctx, len(tables), batch.Width, func(ctx context.Context, i int) {
		created, err := b.indexTable(ctx, tables[i], features.Indexing{Copied: b.Copied[tables[i].Name]})
		total.Add(int64(created))
		failures[i] = err
		stall.From(ctx).Advance()
	})

	if total.Load() > 0 {
		b.Log.Info("created the source's indexes", "indexes", total.Load())
	}
	if warning := indexWarning(tables, failures); warning != "" {
		r.Warn(message.Warnf("missing_index", "%s", warning))
	}
}

// completeTables returns the job's tables with their listings, except those that are postponed or
// still being copied.
func (b Builder) completeTables(ctx context.Context, r *outcome.Result) ([]*request.Table, error) {
	var tables []*request.Table
	if b.Tables != nil {
		tables = slices.Concat(b.Tables.All, b.Tables.Left)
	}

	// A committed key lists no tables, and a run without changes forgets a job's only table.
	isComplete := r.UpToDate || b.Request.Plan.Incremental == nil
	if len(tables) == 0 && isComplete {
		var err error
		tables, err = b.listAgain(ctx)
		if err != nil {
			return nil, err
		}
	}

	for _, t := range tables {
		if t.Listed.Ref != "" {
			continue
		}
		listed, err := tableset.LookUp(ctx, t.Expanded(), b.Catalog.Sources())
		if err != nil || listed.Ref == "" {
			return nil, err
		}
		t.Listed = listed
	}

	isUnfinished := func(t *request.Table) bool { return t.Copy.Phase != "" && t.Copy.Phase != plan.CopyComplete }
	return slices.DeleteFunc(tables, isUnfinished), nil
}

// listAgain lists the job's tables on a new connection.
func (b Builder) listAgain(ctx context.Context) ([]*request.Table, error) {
	tables := request.TablesOf(b.Request)
	if b.Request.Plan.ManyTables() {
		src, _, err := b.Catalog.Sources().Find(ctx, b.Request.Expanded())
		if err != nil {
			return nil, err
		}
		defer source.Close(src)
		tables.Root.Source = src
	}

	err := tables.List(ctx, nil, nil)
	return tables.All, err
}

// DropObsolete drops from a table that is about to be loaded the job's indexes that its source no longer has.
// It ignores failures, because the load may not be affected, and Build tries again and reports them.
func (b Builder) DropObsolete(ctx context.Context, t request.Table) {
	if !t.Plan.KeepDefinitions || t.Plan.Amendment != nil {
		return
	}
	if t.Listed.Ref == "" {
		t.Listed, _ = tableset.LookUp(ctx, t.Expanded(), b.Catalog.Sources())
	}
	if t.Listed.Ref != "" {
		_, _ = b.indexTable(ctx, &t, features.Indexing{OnlyDrops: true})
	}
}

// indexTable completes a request with the source's indexes, and passes it to the job's SQL destination. It
// returns the number of new indexes.
func (b Builder) indexTable(ctx context.Context, t *request.Table, indexing features.Indexing) (int, error) {
	exported := func(part tabledef.IndexPart) (tabledef.IndexPart, bool) {
		part.Column = t.Plan.ExportedName(part.Column)
		return part, part.Column != ""
	}
	indexing.Server = t.Plan.Source.Connector
	indexing.Stopped = b.Stopped
	for _, index := range t.Listed.Indexes {
		indexing.Indexes = append(indexing.Indexes, index.Leading(exported))
	}

	for _, s := range t.Expanded().RowSinks() {
		backend, _ := b.Catalog.Backend(s.To) // the run has used it
		if keeper, ok := backend.Tables.(features.DefinitionKeeper); ok {
			done := stall.Wait(ctx, "build the indexes of destination", s.To)
			created, err := keeper.Index(ctx, b.Sinks.Localize(s.Place()), indexing)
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
