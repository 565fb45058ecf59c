package schema

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Query engines take each name=value directory in a file's path for a column. If the file has a column of
// that name, they return the directory's value in its place, or fail. DuckDB and Spark ignore case.

// folderNames returns the names of the name=value directories in a sink's destination.
func folderNames(s plan.Sink) (names []string) {
	if s.Format == textinput.Workbook { // no reader of workbooks looks at the path
		return nil
	}

	for segment := range strings.SplitSeq(s.Place().To, "/") {
		name, _, isPartition := strings.Cut(segment, "=")
		if !isPartition || name == "" {
			continue
		}
		if unescaped, err := url.PathUnescape(name); err == nil {
			name = unescaped
		}
		names = append(names, name)
	}
	return names
}

func hasFolder(s plan.Sink, name string) bool { return containsFold(folderNames(s), name) }

func containsFold(names []string, name string) bool {
	return slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// partitionFields returns the names of the directories that partition_by adds at a sink.
func partitionFields(s plan.Sink) (names []string) {
	for _, text := range s.PartitionBy {
		names = append(names, plan.ParsePartitionField(text).Name)
	}
	return names
}

// findFolderRisk adds a risk if the path of a destination hides some columns or partitions.
func (r *resolution) findFolderRisk(ctx context.Context) {
	p := r.Plan
	sinks := slices.DeleteFunc(fileSinks(p), func(s plan.Sink) bool { return len(folderNames(s)) == 0 })
	if len(sinks) == 0 {
		return
	}

	output := namesOf(p.OutputColumns())
	if !p.Infer && len(p.Columns) == 0 {
		output = r.copiedNames(ctx, sinks)
	}

	var hidden []string
	taken := slices.Clone(output)
	isNew := false
	for _, s := range sinks {
		taken = slices.Concat(taken, folderNames(s), partitionFields(s))
		for _, name := range slices.Concat(output, partitionFields(s)) {
			if hasFolder(s, name) && !slices.Contains(hidden, name) {
				hidden = append(hidden, name)
				isNew = isNew || !r.wasHidden(ctx, name, slices.Contains(output, name))
			}
		}
	}
	if len(hidden) == 0 {
		return
	}

	warning := message.Warnf("hidden_column", "the destination's path has a name=value directory for %s, so DuckDB, Polars and Spark "+
		"return the directory's value in place of the column's, and pandas fails", strings.Join(hidden, ", "))
	warning.Fix = r.unhideAdvice(hidden, taken)
	r.Risks = append(r.Risks, Risk{Message: warning, IsNew: isNew})
}

// wasHidden reports whether a directory has hidden a column, or else a derived partition, in the job's
// previous export.
func (r *resolution) wasHidden(ctx context.Context, name string, isColumn bool) bool {
	hides := func(s plan.Sink) bool {
		return hasFolder(s, name) && (isColumn || containsFold(partitionFields(s), name))
	}
	return r.appliedBefore(ctx, hides, func(c runstate.Column) bool { return !isColumn || strings.EqualFold(c.Name, name) })
}

// copiedSampleRows is the number of records whose keys stand for those of a source that is copied unparsed.
const copiedSampleRows = 100

// copiedNames returns the column names of text that is copied unparsed, as far as its start shows them. The
// run reports a source that cannot be read.
func (r *resolution) copiedNames(ctx context.Context, sinks []plan.Sink) (names []string) {
	p := r.Plan

	// A job's later runs would not report the result, so they do not read for it.
	hasNewFolder := func(s plan.Sink) bool {
		return slices.ContainsFunc(folderNames(s), func(name string) bool { return !r.wasHidden(ctx, name, true) })
	}
	if r.OnlyNewRisks && !slices.ContainsFunc(sinks, hasNewFolder) {
		return nil
	}

	f, err := r.Catalog.Format(p.Source.Format, p.Source.EffectiveOptions())
	if err != nil {
		return nil
	}
	if head, err := r.Source.Head(ctx); err != nil || len(head) > 0 {
		return headerNames(f, head)
	}
	if p.Source.Format != "ndjson" || !p.Source.Traits().Rereadable {
		return nil
	}

	p.Infer = true
	p.Evolve = false // it would sample all rows
	p.Source.SampleRows = copiedSampleRows
	src, err := r.Bind(ctx, p, r.Source)
	if err != nil {
		return nil
	}

	found, _ := src.Infer(ctx)
	for _, c := range found {
		names = append(names, c.Name)
	}
	return names
}
