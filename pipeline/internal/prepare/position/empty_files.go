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

// A file without records joins the position like any other, so that no later run reads it. Its
// record is marked, and any later file of its name supersedes it.

// emptyMark precedes the digest of such a file. Released versions would reject a field of its own.
const emptyMark = "empty-"

func isMarkedEmpty(f runstate.SourceFile) bool { return strings.HasPrefix(f.Digest, emptyMark) }

// digestOf returns the digest of a recorded file's content.
func digestOf(f runstate.SourceFile) string { return strings.TrimPrefix(f.Digest, emptyMark) }

// emptySource is a source that knows its files without records. Package files documents the methods.
type emptySource interface {
	Empty() (paths []string, all bool)
	IgnoreEmpty(ctx context.Context, earlier []string)
}

// passEmpty marks the files without records among those that a step reads, and has their columns ignored.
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
	writesHeader := all && step.Plan.OnEmpty == plan.EmptyWrite
	if !writesHeader {
		src.IgnoreEmpty(ctx, columnNames(from.Previous))
	}
}

// AwaitsRows reports whether a job is up to date although its table cannot be created yet, because
// no file of src has records. A starting position cannot wait: "now" would pass the first rows.
func AwaitsRows(p plan.Plan, src source.Source) bool {
	files, ok := src.(emptySource)
	if !ok {
		return false
	}
	_, all := files.Empty()
	acceptsEmpty := p.OnEmpty == plan.EmptySkip && p.MinRows == 0 && p.ExpectRows == nil
	return all && acceptsEmpty && p.Amendment == nil && p.Incremental.Start != plan.StartNow
}

// columnNames returns the names in the source of a commit's columns. commit may be nil.
func columnNames(commit *runstate.State) (names []string) {
	if commit == nil {
		return nil
	}
	p, _ := plan.Decode(commit.Begun.Plan) // reading the mark has checked it
	for _, c := range p.Columns {
		if c.Value == "" && !slices.Contains(p.Source.Detected.Partitions, c.Name) {
			names = append(names, cmp.Or(c.From, c.Name))
		}
	}
	return names
}
