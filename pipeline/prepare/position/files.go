package position

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// files is the Tracker for a file source. The position is the list of exported files. A file is
// partial if an abandoned export has published only some of its rows; the other rows are its
// remainder.
type files struct {
	singleRun
	remainders bool               // the current run exports the remainders of partial files
	passedOver []health.Finding   // findings about the files that no run will export
	spool      *sourcefiles.Spool // the remote files that Advance has hashed last, or nil
}

// Advance opens the files that the job has not exported or, if there are none, the remainders of
// partial files.
func (t *files) Advance(ctx context.Context, j *Job, from Start) (Step, error) {
	step := j.Stay(from)
	if err := t.review(ctx, j, &step, from); err != nil {
		return step, err
	}

	candidates := j.candidates(from.At, j.Retry.Now())
	if err := j.hash(t.withSpool(ctx, j, candidates, from.At), candidates); err != nil {
		return step, err
	}
	candidates = j.passRenamed(&step, candidates, func(runstate.SourceFile) bool { return true })

	// A file that replaces a version without records counts as new.
	superseded, err := j.superseded(ctx, from, candidates)
	if err == nil {
		err = t.read(ctx, j, &step, from, candidates, superseded)
	}
	return step, err
}

// review lists the source, and notes the files that are lost or passed over.
func (t *files) review(ctx context.Context, j *Job, step *Step, from Start) error {
	if _, err := j.list(ctx); err != nil {
		return err
	}
	if err := j.checkSourceExists(ctx, from.At); err != nil {
		return err
	}

	if !j.Plan.Overwrite { // which looks for missing files itself
		j.noteLostFiles(step, from)
	}
	t.passedOver = j.reportPassedOver(from.At, j.search, j.emptyFiles())
	return nil
}

// read makes a step export the candidates or else the remainders. Those with a fresh path count as new,
// whatever the position has for it.
func (t *files) read(ctx context.Context, j *Job, step *Step, from Start, candidates []runstate.SourceFile, fresh []string) error {
	paths, err := j.selectFiles(step, candidates, fresh)
	if err != nil {
		return err
	}

	// A file that was only touched or uploaded again has no rows to export. Its new metadata is committed
	// all the same, or every run would read it.
	if len(step.Added) > 0 {
		step.Changed = true
	}

	// Remainders get a run of their own, once there are no new files.
	t.remainders = len(paths) == 0 && len(from.At.Partial) > 0
	step.Found = len(paths) > 0 || t.remainders
	if t.remainders {
		return j.readRemainders(ctx, step)
	}

	if err := j.readFiles(ctx, step, paths); err != nil {
		return err
	}
	markEmptyFiles(ctx, step, from)
	return nil
}

// readsRemoteFiles reports whether reading a source file downloads it.
func (j *Job) readsRemoteFiles() bool {
	return plan.IsShared(j.Plan.Source.Path) && j.Plan.Source.DownloadTo == ""
}

// withSpool returns a context in which hashing keeps those remote candidates that may be exported.
func (t *files) withSpool(ctx context.Context, j *Job, candidates []runstate.SourceFile, at history.Position) context.Context {
	t.spool.Close()
	if !j.readsRemoteFiles() || j.Ledger.ReadOnly {
		return ctx
	}

	wanted := map[string]bool{}
	for _, f := range candidates {
		old, seen := at.Files[f.Path]
		wanted[f.Path] = !seen || isMarkedEmpty(old) || j.Plan.Incremental.OnChanged == plan.ChangedExport || j.Plan.Source.ArchiveTo != ""
	}
	t.spool = sourcefiles.NewSpool(j.Plan.TempDir(), wanted)
	return sourcefiles.WithSpool(ctx, t.spool)
}

// Close reports the files that were passed over, and releases the spool.
func (t *files) Close(_ context.Context, _ *request.Request, r *outcome.Result) {
	t.spool.Close()
	r.Findings = append(r.Findings, t.passedOver...)
}

// candidates returns the listed files that are ready to be read, and that either are new or have
// other metadata than the position records. Only a digest can tell whether the latter have really
// changed. Partial files are not candidates.
func (j *Job) candidates(at history.Position, now time.Time) (found []runstate.SourceFile) {
	minAge := time.Duration(j.Plan.Incremental.MinAge)
	downloaded := j.Plan.Source.DownloadTo != "" // min_age was applied on the server
	for _, f := range j.listed {
		// A position may have passed an archive as a whole, before its entries could be read.
		archive, ok := at.Files[sourcefiles.ArchiveOf(f.Path)]
		if ok && archive.ModTime.Equal(f.ModTime) && archive.Version == f.Version {
			continue
		}

		young := minAge > 0 && !downloaded && now.Sub(f.ModTime) < minAge
		ready := f.Bytes > 0 && !young
		mayBeRedelivered := j.Plan.Source.ArchiveTo != "" && at.Files[f.Path].Digest != "" // its sender may have kept the metadata
		if ready && (mayDiffer(f.SourceFile, at.Files[f.Path]) || mayBeRedelivered) && !at.IsPartial(f.Path) {
			found = append(found, f.SourceFile)
		}
	}
	return found
}

// Advise says how to get past a file that cannot be read.
func (t *files) Advise(req *request.Request, err error) error {
	data, ok := errors.AsType[*format.DataError](err)
	if !ok || data.File == "" || outcome.CodeOf(err) != outcome.BadData {
		return err
	}

	code := outcome.BadData
	if t.remainders {
		code = outcome.NeedsIntervention
		err = fmt.Errorf("an abandoned export published a part of this file, and the rest cannot be exported: %w", err)
	}
	return outcome.Failf(code, nil, "%w\nCorrect the file, or leave its remaining rows out with `%s`",
		err, req.SkipCommand(data.File)).Because(cause.InvalidData)
}

// sameMetadata reports whether two files have the same size, modification time and version.
func sameMetadata(a, b runstate.SourceFile) bool {
	return a.Bytes == b.Bytes && a.ModTime.Equal(b.ModTime) && a.Version == b.Version
}

// mayDiffer reports whether a file may have other content than the recorded one. A sender can choose a file's
// size and modification time, but not the time of its inode. That also changes with chmod, so it counts only
// if a digest can settle the doubt.
func mayDiffer(f, recorded runstate.SourceFile) bool {
	return !sameMetadata(f, recorded) || f.Change != recorded.Change && recorded.Digest != ""
}

// selectFiles returns the paths of the candidates to export, and records them in the step's
// position. It applies on_changed_file to the files whose content has changed since their export.
// The candidates must have their digests.
func (j *Job) selectFiles(step *Step, candidates []runstate.SourceFile, fresh []string) (paths []string, _ error) {
	policy, exported := j.Plan.Incremental.OnChanged, step.To.Files
	var changed []string
	for _, f := range candidates {
		switch old, seen := exported[f.Path]; {
		case seen && digestOf(old) == f.Digest:
			// The file was only touched. Record its new metadata, so that it is not hashed again, but
			// keep the old digest, which may be marked as empty.
			f.Digest = old.Digest
		case seen && policy != plan.ChangedExport && !slices.Contains(fresh, f.Path):
			changed = append(changed, f.Path)
			continue
		default:
			paths = append(paths, f.Path)
		}
		exported[f.Path] = f
		step.Added = append(step.Added, f)
	}

	if len(changed) > 0 && policy != plan.ChangedSkip {
		return nil, j.changedFilesError(changed)
	}
	if len(changed) > 0 {
		message.Warnf("skipped_files", "skipping files that changed after they were exported").
			Log(j.Log, "files", outcome.Abbreviate(changed))
	}
	return paths, nil
}

// changedFilesError returns the failure for files that have changed since they were exported. It
// offers a remedy for each possible cause, but recommends none as the next command, because only
// the user can tell a new delivery from a correction.
func (j *Job) changedFilesError(changed []string) error {
	deliver := j.RunCommand([]string{"on_changed_file"}, "--on-changed-file export")
	correct := "delete the files' earlier rows from the destinations yourself, and then run the command above once"
	if _, tables := j.Plan.Records(); !tables {
		correct = fmt.Sprintf("delete every row that was exported under these names, including earlier deliveries, and export the files again (starts with a dry run): `%s`",
			j.RedoCommand(changed[:min(len(changed), 5)]...))
	}

	return outcome.Failf(outcome.NeedsIntervention, nil,
		"source files changed after they were exported: %s. Nothing was exported. Choose by the cause:"+
			"\n  for a new delivery under the same name, keep the earlier rows and append or upsert every row of the files: `%s`"+
			"\n  for a correction, %s"+
			"\n  to ignore the changes, set %s", outcome.Abbreviate(changed), deliver, correct, advice.Value("on_changed_file", "skip")).Because(cause.ChangedFiles)
}

// passRenamed adds to a step's position the candidates that are exported files under a new name. Such a
// file has the content and modification time of one that is gone. It returns the other candidates.
// isGone is asked about a file that the source no longer has.
func (j *Job) passRenamed(step *Step, candidates []runstate.SourceFile, isGone func(runstate.SourceFile) bool) []runstate.SourceFile {
	if len(candidates) == 0 {
		return nil
	}

	type version struct {
		digest   string
		modified int64
	}
	unlisted := map[version]runstate.SourceFile{}
	for _, old := range step.To.Files {
		if !j.isListed(old.Path) && !step.To.IsPartial(old.Path) {
			unlisted[version{old.Digest, old.ModTime.UnixNano()}] = old
		}
	}

	return slices.DeleteFunc(candidates, func(f runstate.SourceFile) bool {
		old, isKnown := unlisted[version{f.Digest, f.ModTime.UnixNano()}]
		if _, seen := step.To.Files[f.Path]; seen || !isKnown || !isGone(old) {
			return false
		}

		j.Log.Info("skipping a file that was exported under another name", "file", f.Path)
		step.To.Files[f.Path] = f
		step.Added = append(step.Added, f)
		step.Changed = true
		return true
	})
}

// readRemainders makes the step export the remainders of all partial files, in one commit.
func (j *Job) readRemainders(ctx context.Context, step *Step) error {
	partial := step.To.Partial
	var paths []string
	for _, f := range partial {
		if !j.isListed(f.Path) {
			return outcome.Failf(outcome.NeedsIntervention, nil,
				"an abandoned export published a part of %s, which is no longer in the source. "+
					"Restore it, or leave its remaining rows out with `%s`", f.Path, j.SkipCommand(f.Path)).Because(cause.Partial)
		}
		paths = append(paths, f.Path)
	}

	// Read the files without splitting them, and accept any number of rows.
	p := &step.Plan
	p.CommitCheckpoints = false
	p.Subtasks = 1
	p.Source.SplitBytes = 0
	p.ExpectRows = nil
	p.MinRows = 0
	p.OnEmpty = plan.EmptySkip

	// Once the source's splits are known, remove the parts that are already published.
	step.Narrow = func(ctx context.Context, src source.Source, splits []runstate.Split) (remaining []runstate.Split, _ error) {
		for _, f := range partial {
			rest, err := run.Remainder(ctx, src, splits, f)
			if err != nil {
				return nil, outcome.Failf(outcome.NeedsIntervention, nil,
					"%w. Restore the file, replace its published rows with `%s`, or leave the rest out with `%s`",
					err, j.RedoCommand(f.Path), j.SkipCommand(f.Path)).Because(cause.Partial)
			}
			remaining = append(remaining, rest...)
		}
		return remaining, nil
	}

	message.Warnf("partial_export", "exporting the rest of files that an abandoned export published in part").
		Log(j.Log, "files", outcome.Abbreviate(paths))
	if err := j.recordFiles(ctx, step, paths); err != nil {
		return err
	}
	return j.readFiles(ctx, step, paths)
}

// filesBefore returns the starting position of a file source, in which the files that are older
// than start count as exported. start is "" or "beginning" for no files, "now" for all files, a
// date or a time.
func (j *Job) filesBefore(ctx context.Context, start string) (history.Position, error) {
	at := history.Position{Start: start, Files: map[string]runstate.SourceFile{}}
	if start == "" || start == plan.StartBeginning {
		return at, nil
	}

	limit, err := parseStart(start)
	if err != nil && start != plan.StartNow {
		return at, outcome.Failf(outcome.Usage, nil,
			"invalid position %q: use a run ID, beginning, now, a date or a time such as 2026-12-24T00:00:00Z", start).
			Because(cause.InvalidPosition)
	}

	listed, err := j.list(ctx)
	for _, f := range listed {
		if start == plan.StartNow || f.ModTime.Before(limit) {
			at.Files[f.Path] = f.SourceFile
		}
	}
	return at, err
}

// parseStart reads a starting position that is a date or a time.
func parseStart(start string) (time.Time, error) {
	if day, err := time.Parse(time.DateOnly, start); err == nil {
		return day, nil
	}
	return time.Parse(time.RFC3339, start)
}

// rebase adapts a position that was recorded for another source, then, to the job's present source,
// whose directory may have moved. same reports whether both are provably the same source: the
// present one has some of the position's files, and none of them differs.
func (j *Job) rebase(ctx context.Context, from history.Position, then plan.Source) (_ history.Position, same bool, _ error) {
	listed, err := j.list(ctx)
	now := j.Expanded().Source.Path
	matches := func(p history.Position) bool {
		return slices.ContainsFunc(listed, func(f source.File) bool { return p.Files[f.Path].Path != "" })
	}

	// Move the recorded paths to the present directory, unless some of them still match.
	rebased := from.Rebased(then.Path, now)
	moved := matches(rebased) || !hasFileBelow(from, glob.Root(now))
	if moved && !matches(from) {
		from = rebased
		j.rebasedFrom = then.Path
	}

	// Compare the files that both have. Where they are equal, record the present metadata.
	differs := false
	for _, f := range listed {
		old, seen := from.Files[f.Path]
		if !seen || err != nil {
			continue
		}

		equal := old.Bytes == f.Bytes
		if equal && old.Digest != "" && !sameMetadata(old, f.SourceFile) {
			equal, err = j.hasDigest(ctx, f.SourceFile, digestOf(old))
		}
		if equal {
			f.Digest = old.Digest
			from.Files[f.Path] = f.SourceFile
			same = true
		} else if !from.IsPartial(f.Path) && !isMarkedEmpty(old) {
			differs = true
		}
	}
	return from, same && !differs, err
}

// hasFileBelow reports whether a position has a file in dir or in one of its subdirectories.
func hasFileBelow(p history.Position, dir string) bool {
	for name := range p.Files {
		if strings.HasPrefix(name, dir+"/") {
			return true
		}
	}
	return false
}

// absorb adds the source files of complete, non-incremental exports to a position, so that they are
// not exported again. It never replaces the entry of a file that an incremental run has recorded,
// since that entry has a digest.
func (j *Job) absorb(at *history.Position, exports []*runstate.State) {
	for _, s := range slices.Backward(exports) {
		for _, f := range j.Inventory().Files(s.Begun.Source) {
			if j.rebasedFrom != "" {
				f.Path = history.Rebase(f.Path, j.rebasedFrom, j.Expanded().Source.Path)
			}
			if _, seen := at.Files[f.Path]; !seen {
				at.Files[f.Path] = f.SourceFile
				at.Last = nil // the next commit must list all files
				at.LastRows = max(at.LastRows, history.LastRows(s))
			}
		}
	}
}
