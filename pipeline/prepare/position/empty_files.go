package position

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// A file without records, such as a CSV file with only a header, is added to the position like any
// other, so that no later run reads it. Its entry is marked as empty, so that a later file of the
// same name counts as new instead of changed.

// emptyMark precedes the recorded digest of a file without records.
const emptyMark = "empty-"

func isMarkedEmpty(f runstate.SourceFile) bool { return strings.HasPrefix(f.Digest, emptyMark) }

// digestOf returns the digest of a recorded file's content.
func digestOf(f runstate.SourceFile) string { return strings.TrimPrefix(f.Digest, emptyMark) }

// emptySource is a source that knows its files without records. Package files documents the methods.
type emptySource interface {
	Empty() (paths []string, all bool)
	IgnoreEmpty(ctx context.Context, earlier []string)
}

// markEmptyFiles marks the files without records in a step's position, and tells the source to
// ignore their columns.
func markEmptyFiles(ctx context.Context, step *Step, from Start) {
	src, ok := step.Source.(emptySource)
	if !ok {
		return
	}
	paths, all := src.Empty()
	if len(paths) == 0 {
		return
	}

	for _, name := range paths {
		f := step.To.Files[name]
		f.Digest = emptyMark + f.Digest
		step.To.Files[name] = f
	}
	for i, f := range step.Added {
		step.Added[i] = step.To.Files[f.Path]
	}

	// If all files are empty and on_empty asks for output anyway, their columns are still needed.
	writesHeader := all && step.Plan.OnEmpty == plan.EmptyWrite
	if !writesHeader {
		src.IgnoreEmpty(ctx, columnNames(from.Previous))
	}
}

// AwaitsRows reports whether a job may count as up to date although its table cannot be created
// yet, because no file of src has records. A job that starts from "now" cannot wait: a later run
// would take a later "now", and skip the first rows.
func AwaitsRows(p plan.Plan, src source.Source) bool {
	files, ok := src.(emptySource)
	if !ok {
		return false
	}

	_, all := files.Empty()
	acceptsEmpty := p.OnEmpty == plan.EmptySkip && p.MinRows == 0 && p.ExpectRows == nil
	return all && acceptsEmpty && p.Amendment == nil && p.Incremental.Start != plan.StartNow
}

// columnNames returns the names that a commit's columns have in the source files. It leaves out
// computed columns and partition columns. commit may be nil.
func columnNames(commit *runstate.State) (names []string) {
	if commit == nil {
		return nil
	}

	p, _ := plan.Decode(commit.Begun.Plan) // the plan was validated when its commit record was read
	for _, c := range p.Columns {
		if c.Value == "" && !slices.Contains(p.Source.Detected.Partitions, c.Name) {
			names = append(names, cmp.Or(c.From, c.Name))
		}
	}
	return names
}
