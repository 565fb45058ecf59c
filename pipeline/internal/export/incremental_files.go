package export

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// fullListEvery is how many slots apart the marks with the whole list of exported files are. The
// marks between them list only their own files.
const fullListEvery = 100

// files is the position of a file source: the list of exported files.
type files struct{}

func (files) start(p plan.Plan) *runstate.Position {
	return &runstate.Position{Start: p.Incremental.Start}
}

// advance opens the files that the job has not exported and reports whether there are any.
func (files) advance(ctx context.Context, n *newRun, key publish.Key, tail publish.Tail) (bool, error) {
	exporter, p, position := n.exporter, n.request.Plan.Of(n.request.Run), n.begun.Position
	inventory := source.InventoryOf(exporter.Catalog.Sources())
	listed, err := inventory.List(ctx, p)
	if errors.Is(err, stage.ErrNoMatch) {
		exporter.Log.Warn("no files match the source", "source", p.Source.Path)
	} else if err != nil {
		return false, outcome.SourceFailure(err)
	}
	exported, err := n.exportedFiles(ctx, key, tail, listed)
	if err != nil {
		return false, err
	}
	var candidates []runstate.SourceFile
	now, minAge := exporter.Retry.Now(), time.Duration(p.Incremental.MinAge)
	for _, f := range listed {
		young := minAge > 0 && now.Sub(f.ModTime) < minAge
		if f.Bytes > 0 && !young && !sameMetadata(f.SourceFile, exported[f.Path]) {
			candidates = append(candidates, f.SourceFile)
		}
	}
	if err := inventory.Hash(ctx, p, candidates); err != nil {
		return false, outcome.SourceFailure(err)
	}
	paths, err := n.selectFiles(candidates, exported)
	if err != nil {
		return false, err
	}
	if position.Total = len(exported); tail.Mark == nil || !tail.Mark.State().Final() || tail.Next-position.Base >= fullListEvery {
		position.Base = tail.Next
		position.Files = slices.SortedFunc(maps.Values(exported), func(a, b runstate.SourceFile) int { return cmp.Compare(a.Path, b.Path) })
	}
	n.request.Plan.Source.Only, p.Source.Only = paths, paths
	src, found, err := exporter.Catalog.Sources().Find(ctx, p)
	if err != nil {
		return false, outcome.SourceFailure(err)
	}
	n.request.Source = src
	n.request = exporter.withFingerprint(n.request, &found)
	for _, f := range n.request.files() {
		if !sameMetadata(f.SourceFile, exported[f.Path]) {
			return false, outcome.Failf(outcome.Unavailable, "", "%s is still being written; retry later, or set min_age to skip such files", f.Path)
		}
	}
	return len(paths) > 0, nil
}

func sameMetadata(a, b runstate.SourceFile) bool {
	return a.Bytes == b.Bytes && a.ModTime.Equal(b.ModTime) && a.Version == b.Version
}

// selectFiles returns the candidates to export, never nil, and records them in exported and in the
// position. A file that was only touched is recorded too, so that it is not hashed again.
func (n *newRun) selectFiles(candidates []runstate.SourceFile, exported map[string]runstate.SourceFile) ([]string, error) {
	paths, policy := []string{}, n.request.Plan.Incremental.OnChanged
	var changed []string
	for _, f := range candidates {
		switch old, seen := exported[f.Path]; {
		case seen && old.Digest == f.Digest:
		case seen && policy != plan.ChangedExport:
			changed = append(changed, f.Path)
			continue
		default:
			paths = append(paths, f.Path)
		}
		exported[f.Path] = f
		n.begun.Position.Files = append(n.begun.Position.Files, f)
	}
	if len(changed) > 0 && policy != plan.ChangedSkip {
		return nil, outcome.Failf(outcome.NeedsIntervention, "", "source files changed after they were exported: %s. Nothing was exported. "+
			"Set on_changed_file to skip to ignore the changes, or to export to export all their rows again", outcome.Abbreviate(changed))
	}
	if len(changed) > 0 {
		n.exporter.Log.Warn("skipping files that changed after they were exported", "files", outcome.Abbreviate(changed))
	}
	return paths, nil
}

// exportedFiles returns the files that count as exported, by path.
func (n *newRun) exportedFiles(ctx context.Context, key publish.Key, tail publish.Tail, listed []source.File) (map[string]runstate.SourceFile, error) {
	exported, position := map[string]runstate.SourceFile{}, n.begun.Position
	if tail.Mark == nil {
		files, err := n.startingFiles(ctx, key, listed)
		for _, f := range files {
			exported[f.Path] = f.SourceFile
		}
		return exported, err
	}
	add := func(m *publish.Mark) bool {
		for _, f := range m.State().Begun.Position.Files {
			if _, newer := exported[f.Path]; !newer {
				exported[f.Path] = f
			}
		}
		return true
	}
	last := tail.Mark.State()
	position.Base = last.Begun.Position.Base
	add(tail.Mark)
	err := key.Marks(ctx, position.Base, last.Begun.Slot, add)
	if !last.Final() { // an abandoned chain never reached some of its files
		reached := map[string]bool{}
		for _, r := range slices.Concat(last.Covered()...) {
			reached[last.Begun.Splits[r.Split].Part] = true
		}
		for _, split := range last.Begun.Splits {
			if !reached[split.Part] {
				delete(exported, split.Part)
			}
		}
	}
	return exported, err
}

// startingFiles returns the files that a job's first incremental run leaves out: those before the
// starting position or, without one, those that its earlier runs exported.
func (n *newRun) startingFiles(ctx context.Context, key publish.Key, listed []source.File) (files []source.File, err error) {
	earlier, err := n.earlierExports(ctx, key, listed)
	if err != nil {
		return nil, err
	}
	switch start := n.begun.Position.Start; start {
	case "":
	case plan.StartBeginning:
		return nil, nil
	case plan.StartNow:
		return listed, nil
	default:
		at, err := time.Parse(time.RFC3339, start)
		if err != nil {
			if at, err = time.Parse(time.DateOnly, start); err != nil {
				return nil, outcome.Failf(outcome.Usage, "", "invalid --start-from %q: use beginning, now, a date or a time such as 2026-12-24T00:00:00Z", start)
			}
		}
		return slices.DeleteFunc(slices.Clone(listed), func(f source.File) bool { return !f.ModTime.Before(at) }), nil
	}
	for _, run := range slices.Sorted(maps.Keys(earlier)) {
		if earlier[run] == nil || earlier[run].Position != nil {
			return nil, outcome.Failf(outcome.Usage, "", "run %s has already exported to this destination, and it is not known which of the current files it covered. "+
				"Use --start-from now, or a time, to treat older files as exported, or --start-from beginning to export them all", run)
		}
		files = append(files, source.InventoryOf(n.exporter.Catalog.Sources()).Files(earlier[run].Source)...)
	}
	return files, err
}
