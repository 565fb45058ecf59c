package run

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// ErrFilesGone marks the failure of a run that was aborted because source files have disappeared, of
// which it did not have the last copy. A new run can take its place.
var ErrFilesGone = errors.New("a source file was deleted or renamed")

// whyRestart returns the error with which to abort a run whose source has changed according to err,
// so that a new run can take its place. It returns nil if the operator has to choose.
func whyRestart(ctx context.Context, ar *Active, opts ResumeOptions, err error) error {
	s := ar.State()
	changed := errors.Is(err, source.ErrChanged) || errors.Is(err, fs.ErrNotExist)
	if !changed || s.Decision != runstate.Undecided || s.Begun.Continues() {
		return nil
	}

	files, failed := ar.runner.listFiles(ctx, ar.Plan, s.Begun)
	if failed != nil || files.hasLastCopy(ctx, s) {
		return nil
	}

	// The first command fails, because a file may be put back, and the resume
	// command starts no new run. Only an incremental job can export a missing file later.
	isRepeated := !ar.Fresh && !opts.named
	why, _ := errors.AsType[cause.Cause](err)
	switch {
	case len(files.missing) > 0 && (isRepeated || s.Begun.Position != nil):
		return cause.Tag(fmt.Errorf("%w: %s", ErrFilesGone, outcome.Abbreviate(files.missing)), source.ErrChanged)
	case errors.Is(err, source.ErrChanged) && isRepeated, why == cause.GrowingFile:
		return err
	}
	return nil
}

// FilesExist reports whether the source of p is known to have every file of a run, in any version.
func (runner *Runner) FilesExist(ctx context.Context, p plan.Plan, b *runstate.Begun) bool {
	files, err := runner.listFiles(ctx, p, b)
	return err == nil && len(files.missing) == 0
}

// HasLastCopy reports whether a run has staged rows that may exist nowhere else: those of a pipe, of a
// command without a bookmark, or of a file that is gone.
func (runner *Runner) HasLastCopy(ctx context.Context, s *runstate.State) bool {
	p, err := outcome.PlanOf(s)
	switch {
	case len(s.Staged()) == 0:
		return false
	case err != nil || p.Source.Capabilities().Piped:
		return true
	case !p.Source.Traits().Files:
		return p.Source.Capabilities().Stream && !p.Bookmarks()
	}

	files, err := runner.listFiles(ctx, p, s.Begun)
	return err != nil || files.hasLastCopy(ctx, s)
}

// sourceFiles compares the files that a source has now with those of a run.
type sourceFiles struct {
	inventory source.Inventory
	plan      plan.Plan
	missing   []string      // the paths of the run's files that are gone
	added     []source.File // the files that the run does not know
}

func (runner *Runner) listFiles(ctx context.Context, p plan.Plan, b *runstate.Begun) (sourceFiles, error) {
	files := sourceFiles{inventory: source.InventoryOf(runner.Catalog.Sources()), plan: p}
	if files.inventory == nil || !p.Source.Traits().Files {
		return files, errors.ErrUnsupported
	}
	listed, err := files.inventory.List(ctx, p)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return files, err
	}

	unknown := map[string]bool{}
	for _, f := range listed {
		unknown[f.Path] = true
	}
	for _, f := range files.inventory.Files(b.Source) {
		if !unknown[f.Path] {
			files.missing = append(files.missing, f.Path)
		}
		delete(unknown, f.Path)
	}

	files.added = slices.DeleteFunc(listed, func(f source.File) bool { return !unknown[f.Path] })
	return files, nil
}

// hasLastCopy reports whether a run has staged rows of a file that is gone, and was not merely renamed.
func (files sourceFiles) hasLastCopy(ctx context.Context, s *runstate.State) bool {
	read := map[string]bool{}
	for _, r := range s.Staged() {
		read[s.Begun.Splits[r.Split].Part] = true
	}
	return slices.ContainsFunc(files.missing, func(path string) bool {
		return read[path] && !files.isRenamed(ctx, s.Begun.Position, path)
	})
}

// isRenamed reports whether the source has a file's content under another name. Only the position of an
// incremental job, at, has the digest that can prove this.
func (files sourceFiles) isRenamed(ctx context.Context, at *runstate.Position, path string) bool {
	if at == nil {
		return false
	}
	i := slices.IndexFunc(at.Files, func(f runstate.SourceFile) bool { return f.Path == path && f.Digest != "" })
	if i < 0 {
		return false
	}

	var candidates []runstate.SourceFile
	for _, f := range files.added {
		if f.Bytes == at.Files[i].Bytes {
			candidates = append(candidates, f.SourceFile)
		}
	}
	if len(candidates) == 0 || files.inventory.Hash(ctx, files.plan, candidates) != nil {
		return false
	}
	return slices.ContainsFunc(candidates, func(f runstate.SourceFile) bool { return f.Digest == at.Files[i].Digest })
}
