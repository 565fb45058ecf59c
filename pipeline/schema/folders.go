package schema

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// Query engines take each name=value directory in a file's path for a column. If the file has a column of
// that name, they return the directory's value in its place, or fail. DuckDB and Spark ignore case.

// folder is a name=value directory.
type folder struct{ name, value string }

// foldersOf returns the name=value directories in a sink's destination.
func foldersOf(s plan.Sink) (folders []folder) {
	if s.Format == textinput.Workbook { // no reader of workbooks looks at the path
		return nil
	}

	unescape := func(text string) string {
		unescaped, _ := url.PathUnescape(text) // "" if it has a percent sign of its own
		return cmp.Or(unescaped, text)
	}
	for segment := range strings.SplitSeq(s.Place().To, "/") {
		if name, value, isPartition := strings.Cut(segment, "="); isPartition && name != "" {
			folders = append(folders, folder{unescape(name), unescape(value)})
		}
	}
	return folders
}

func folderNames(s plan.Sink) (names []string) {
	for _, f := range foldersOf(s) {
		names = append(names, f.name)
	}
	return names
}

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

// guardFolders adds a check for each column that a directory hides: every row must have the directory's value.
// It refuses the job if no check can show that.
func (r *resolution) guardFolders(ctx context.Context) error {
	p := &r.Plan
	sinks := slices.DeleteFunc(fileSinks(*p), func(s plan.Sink) bool { return len(foldersOf(s)) == 0 })
	if len(sinks) == 0 {
		return nil
	}

	output := namesOf(p.OutputColumns())
	if !p.Infer && len(p.Columns) == 0 {
		output = r.copiedNames(ctx)
	}
	taken := slices.Clone(output)
	for _, s := range sinks {
		taken = slices.Concat(taken, folderNames(s), partitionFields(s))
	}

	for _, s := range sinks {
		for _, f := range foldersOf(s) {
			names := slices.Concat(output, partitionFields(s))
			at := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, f.name) })
			if at < 0 {
				continue
			}

			problem := advice.Textf("the name=value directory %s=%s in the destination hides other values of the column %s from DuckDB, Polars and Spark; %s",
				f.name, f.value, names[at], r.unhideAdvice(names[at:at+1], taken))
			if at >= len(output) || p.CapturesChanges() || p.CommitCheckpoints {
				return outcome.Failf(outcome.Usage, nil, "%s", problem).Because(cause.InvalidPartitions)
			}
			p.Checks = p.Checks.Implying(r.sameValueCheck(names[at], f.value), problem.String())
		}
	}
	return nil
}

// sameValueCheck returns the check that a column has one value. It compares them in the column's type if that
// is possible, since 01 may stand for 1.
func (r *resolution) sameValueCheck(column, value string) string {
	comparing := func(operand string) string {
		return fmt.Sprintf("count(*) FILTER (WHERE %s IS DISTINCT FROM %s) = 0", operand, sqlparse.QuoteString(value))
	}

	typed := r.Plan
	typed.Checks = plan.Checks{Conditions: []string{comparing(sqlparse.QuoteName(column))}}
	if len(typed.Columns) > 0 && validateChecks(typed) == nil {
		return typed.Checks.Conditions[0]
	}
	return comparing("CAST(" + sqlparse.QuoteName(column) + " AS VARCHAR)")
}

// copiedSampleRows is the number of records whose keys stand for those of a source that is copied unparsed.
const copiedSampleRows = 100

// copiedNames returns the column names of text that is copied unparsed, as far as its start shows them. The
// run reports a source that cannot be read.
func (r *resolution) copiedNames(ctx context.Context) (names []string) {
	p := r.Plan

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
