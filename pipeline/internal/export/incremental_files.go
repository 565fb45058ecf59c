package export

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/sourcefiles"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// files is the position of a file source: the list of exported files.
type files struct{}

func (files) at(ctx context.Context, n *positioner, start string) (history.Position, error) {
	position := history.Position{Start: start, Files: map[string]runstate.SourceFile{}}
	if start == "" || start == plan.StartBeginning {
		return position, nil
	}
	at, err := time.Parse(time.RFC3339, start)
	if err != nil && start != plan.StartNow {
		if at, err = time.Parse(time.DateOnly, start); err != nil {
			return position, outcome.Failf(outcome.Usage, "", "invalid position %q: use a run ID, beginning, now, a date or a time such as 2026-12-24T00:00:00Z", start)
		}
	}
	listed, err := n.list(ctx)
	for _, f := range listed {
		if start == plan.StartNow || f.ModTime.Before(at) {
			position.Files[f.Path] = f.SourceFile
		}
	}
	return position, err
}

// rebase moves the paths to the source's new directory unless some still match. The source is the
// same if it has some of the files and none of them differs.
func (files) rebase(ctx context.Context, n *positioner, from history.Position, then plan.Source) (_ history.Position, same bool, _ error) {
	listed, err := n.list(ctx)
	now := n.request.Plan.Of(n.request.Run).Source.Path
	has := func(p history.Position) bool {
		return slices.ContainsFunc(listed, func(f source.File) bool { return p.Files[f.Path].Path != "" })
	}
	if rebased := from.Rebased(then.Path, now); !has(from) && (has(rebased) || !hasFileBelow(from, history.SourceRoot(now))) {
		from, n.rebasedFrom = rebased, then.Path
	}
	differs := false
	for _, f := range listed {
		old, seen := from.Files[f.Path]
		if !seen || err != nil {
			continue
		}
		equal := sameMetadata(old, f.SourceFile) || old.Digest == "" && old.Bytes == f.Bytes
		if !equal && old.Bytes == f.Bytes {
			equal, err = n.hasDigest(ctx, f.SourceFile, old.Digest)
		}
		if f.Digest = old.Digest; equal {
			from.Files[f.Path] = f.SourceFile
		}
		same, differs = same || equal, differs || !equal && !from.IsPartial(f.Path)
	}
	return from, same && !differs, err
}

func hasFileBelow(p history.Position, dir string) bool {
	for name := range p.Files {
		if strings.HasPrefix(name, dir+"/") {
			return true
		}
	}
	return false
}

// absorb never replaces a file that an incremental run has recorded, since that has a digest.
func (files) absorb(n *positioner, to *history.Position, exports []*runstate.State) bool {
	for _, s := range slices.Backward(exports) {
		for _, f := range n.filesOf(s.Begun) {
			if n.rebasedFrom != "" {
				f.Path = history.Rebase(f.Path, n.rebasedFrom, n.request.Plan.Of(n.request.Run).Source.Path)
			}
			if _, seen := to.Files[f.Path]; !seen {
				to.Files[f.Path], to.Last, to.LastRows = f.SourceFile, nil, max(to.LastRows, history.LastRows(s))
			}
		}
	}
	return true
}

// advance opens the files that the job has not exported or, if there are none, the remainders.
func (files) advance(ctx context.Context, n *positioner, position *history.Position) (bool, error) {
	listed, err := n.list(ctx)
	if err == nil {
		err = n.checkSourceExists(ctx, *position)
	}
	if err != nil {
		return false, err
	}
	var candidates []runstate.SourceFile
	now, minAge := n.exporter.Retry.Now(), time.Duration(n.request.Plan.Incremental.MinAge)
	for _, f := range listed {
		// A position may have passed an archive as a whole, before its entries could be read.
		if whole, ok := position.Files[sourcefiles.ArchiveOf(f.Path)]; ok && whole.ModTime.Equal(f.ModTime) && whole.Version == f.Version {
			continue
		}
		young := minAge > 0 && now.Sub(f.ModTime) < minAge
		if f.Bytes > 0 && !young && !sameMetadata(f.SourceFile, position.Files[f.Path]) && !position.IsPartial(f.Path) {
			candidates = append(candidates, f.SourceFile)
		}
	}
	if err := n.hash(ctx, candidates); err != nil {
		return false, err
	}
	n.warnRenamed(candidates, *position)
	paths, err := n.selectFiles(candidates, position.Files)
	if err != nil {
		return false, err
	}
	if len(paths) == 0 && len(position.Partial) > 0 {
		return true, n.readRemainders(ctx, position)
	}
	return len(paths) > 0, n.readRecorded(ctx, paths, *position)
}

func sameMetadata(a, b runstate.SourceFile) bool {
	return a.Bytes == b.Bytes && a.ModTime.Equal(b.ModTime) && a.Version == b.Version
}

// selectFiles returns the candidates to export, and records them in exported and in the run's
// position. A file that was only touched is recorded too, so that it is not hashed again.
func (n *positioner) selectFiles(candidates []runstate.SourceFile, exported map[string]runstate.SourceFile) (paths []string, _ error) {
	policy := n.request.Plan.Incremental.OnChanged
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
		return nil, n.changedFiles(changed)
	}
	if len(changed) > 0 {
		n.exporter.Log.Warn("skipping files that changed after they were exported", "files", outcome.Abbreviate(changed))
	}
	return paths, nil
}

// changedFiles offers a command for each cause. None is the next command, because only the user can
// tell a new delivery from a correction.
func (n *positioner) changedFiles(changed []string) error {
	deliver := n.exporter.Command("run %s --on-changed-file export", outcome.JobArguments)
	correct := "delete the files' earlier rows from the destinations yourself, and then run the command above once"
	if _, tables := n.request.Plan.Records(); !tables {
		correct = fmt.Sprintf("delete every row that was exported under these names, including earlier deliveries, and export the files again (starts with a dry run): `%s`",
			n.exporter.amend("--redo-file", changed[:min(len(changed), 5)]...))
	}
	return outcome.Failf(outcome.NeedsIntervention, "", "source files changed after they were exported: %s. Nothing was exported. Choose by the cause:"+
		"\n  for a new delivery under the same name, keep the earlier rows and append or upsert every row of the files: `%s`"+
		"\n  for a correction, %s"+
		"\n  to ignore the changes, set on_changed_file: skip", outcome.Abbreviate(changed), deliver, correct)
}

// warnRenamed warns about new files with the content of exported ones that are no longer there.
func (n *positioner) warnRenamed(candidates []runstate.SourceFile, position history.Position) {
	if len(position.Files) == 0 {
		return
	}
	fresh := map[string]string{}
	for _, f := range candidates {
		if _, seen := position.Files[f.Path]; !seen {
			fresh[f.Digest] = f.Path
		}
	}
	var renamed []string
	for _, old := range position.Files {
		if name := fresh[old.Digest]; name != "" && !n.isListed(old.Path) {
			renamed = append(renamed, name)
			delete(fresh, old.Digest)
		}
	}
	if slices.Sort(renamed); len(renamed) > 0 {
		n.exporter.Log.Warn("new files have the content of exported ones that are gone; if they were only renamed, their rows are exported twice", "files", outcome.Abbreviate(renamed))
	}
}

// readRemainders makes the run export the rest of the partial files, all at once.
func (n *positioner) readRemainders(ctx context.Context, position *history.Position) error {
	var paths []string
	for _, f := range position.Partial {
		if paths = append(paths, f.Path); !n.isListed(f.Path) {
			return outcome.Failf(outcome.NeedsIntervention, "", "an abandoned export published a part of %s, which is no longer in the source. "+
				"Restore it, or leave its remaining rows out with `%s`", f.Path, n.exporter.amend("--skip-file", f.Path))
		}
	}
	p := &n.request.Plan
	p.CommitCheckpoints, p.Subtasks, p.Source.SplitBytes, p.ExpectRows, p.MinRows, p.OnEmpty = false, 1, 0, nil, 0, plan.EmptySkip
	partial := position.Partial
	n.narrow = func(ctx context.Context, src source.Source, splits []runstate.Split) ([]runstate.Split, error) {
		return n.remainingSplits(ctx, src, splits, partial)
	}
	n.request.found.remainders = true
	n.exporter.Log.Warn("exporting the rest of files that an abandoned export published in part", "files", outcome.Abbreviate(paths))
	if err := n.recordFiles(ctx, paths, position); err != nil {
		return err
	}
	return n.readRecorded(ctx, paths, *position)
}

// remainingSplits removes from a source's splits what has been published.
func (n *positioner) remainingSplits(ctx context.Context, src source.Source, splits []runstate.Split, partial []plan.PartialFile) (remaining []runstate.Split, _ error) {
	for _, f := range partial {
		rest, err := run.Remainder(ctx, src, splits, f)
		if err != nil {
			return nil, outcome.Failf(outcome.NeedsIntervention, "", "%w. Restore the file, replace its published rows with `%s`, or leave the rest out with `%s`",
				err, n.exporter.amend("--redo-file", f.Path), n.exporter.amend("--skip-file", f.Path))
		}
		remaining = append(remaining, rest...)
	}
	return remaining, nil
}
