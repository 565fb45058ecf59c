package position

import (
	"context"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/inbox"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// deliveries is the Tracker for files that are archived, are set aside if they are bad, or replace their own
// rows. One command takes as many runs as it needs for the files of its first listing. Each commit is followed
// by another call of Advance, so a file is archived only once a position that was read back has its digest.
type deliveries struct {
	files
	blame

	inbox   *inbox.Inbox // nil until it is needed
	listing listing      // of the latest call of Advance
	keeps   bool         // the next call continues with that listing
	digests map[runstate.SourceFile]string

	exported []runstate.SourceFile // the listed files that can be archived
	recorded bool                  // the current run adds files to the position
}

// Advance opens the next files to export.
func (t *deliveries) Advance(ctx context.Context, j *Job, from Start) (Step, error) {
	step := j.Stay(from)
	t.beginAttempt(j, from)
	candidates, err := t.findCandidates(ctx, j, &step, from)
	if err != nil {
		return step, err
	}

	var fresh []string // the changed files that count as new
	if j.Plan.Source.ArchiveTo != "" {
		candidates, fresh, err = t.sortDeliveries(ctx, j, &step, from, candidates)
	} else {
		candidates = j.passRenamed(&step, candidates, func(runstate.SourceFile) bool { return true })
		fresh, err = j.superseded(ctx, from, candidates)
	}
	if err != nil {
		return step, err
	}

	isRead := func(f runstate.SourceFile) bool {
		old, seen := step.To.Files[f.Path]
		isExportedAgain := digestOf(old) != f.Digest && j.Plan.Incremental.OnChanged == plan.ChangedExport
		return !seen || isExportedAgain || slices.Contains(fresh, f.Path)
	}
	candidates = t.takeBatch(&step.Plan, candidates, isRead)
	if j.Plan.Incremental.ReplacesFiles && len(t.batch) > 0 {
		if err := j.replaceRowsOf(&step, t.batch[0].Path); err != nil {
			return step, err
		}
	}

	err = t.read(ctx, j, &step, from, candidates, fresh)
	t.recorded = len(step.Added) > 0
	t.attempt = step.Request
	if err == nil && !step.Found && !step.Changed {
		err = t.unproven()
	}
	return step, err
}

// findCandidates lists the source, unless the command continues, and returns its candidates with their
// digests. It leaves out the bad files.
func (t *deliveries) findCandidates(ctx context.Context, j *Job, step *Step, from Start) ([]runstate.SourceFile, error) {
	if t.keeps && t.listing.byName != nil {
		t.listing.rebasedFrom = j.rebasedFrom
		j.listing = t.listing
	}
	t.keeps = false

	j.Plan.Source.Except = t.badPaths()
	if err := t.review(ctx, j, step, from); err != nil {
		return nil, err
	}
	t.listing = j.listing

	candidates := slices.DeleteFunc(j.candidates(from.At, j.Retry.Now()), func(f runstate.SourceFile) bool { return t.isBad(f.Path) })
	unknown := slices.DeleteFunc(slices.Clone(candidates), func(f runstate.SourceFile) bool { return t.digests[f] != "" })
	if len(unknown) > 0 {
		if err := j.hash(t.withSpool(ctx, j, unknown, from.At), unknown); err != nil {
			return nil, err
		}
	}

	for _, f := range unknown {
		digest := f.Digest
		f.Digest = ""
		t.digests[f] = digest
	}
	for i, f := range candidates {
		candidates[i].Digest = t.digests[f]
	}
	return candidates, nil
}

// sortDeliveries notes the candidates that equal their latest delivery, and so can be archived. It returns
// the others, and the paths of those among them that are new deliveries under a known name.
func (t *deliveries) sortDeliveries(ctx context.Context, j *Job, step *Step, from Start, candidates []runstate.SourceFile) (others []runstate.SourceFile, fresh []string, err error) {
	if err := t.open(ctx, &j.Request); err != nil {
		return nil, nil, outcome.SourceFailure(err)
	}

	t.exported = nil
	for _, f := range candidates {
		if digestOf(from.At.Files[f.Path]) != f.Digest {
			others = append(others, f)
		} else if !from.Partial { // the files of a lost commit must stay for its repair
			t.exported = append(t.exported, f)
		}
	}
	t.exported = withoutUnfinishedArchives(t.exported, j.listed)

	others = j.passRenamed(step, others, func(old runstate.SourceFile) bool {
		isArchived, failed := t.inbox.IsArchived(ctx, old)
		if failed != nil {
			err = failed
		}
		return !isArchived
	})

	for _, f := range others {
		old := from.At.Files[f.Path]
		if old.Digest == "" || err != nil || j.Plan.Incremental.OnChanged == plan.ChangedExport {
			continue
		}

		var continues bool
		if !isMarkedEmpty(old) {
			continues, err = t.inbox.Continues(ctx, f, old, old.Bytes, old.Digest)
		}
		if !continues {
			fresh = append(fresh, f.Path)
		}
	}
	if err != nil {
		return nil, nil, outcome.SourceFailure(err)
	}
	return others, fresh, nil
}

// withoutUnfinishedArchives removes the entries of the zip archives that also have entries still to export.
func withoutUnfinishedArchives(exported []runstate.SourceFile, listed []source.File) []runstate.SourceFile {
	left := map[string]int{} // by stored file
	for _, f := range listed {
		if f.Bytes > 0 {
			left[sourcefiles.Stored(f.Path)]++
		}
	}
	for _, f := range exported {
		left[sourcefiles.Stored(f.Path)]--
	}
	return slices.DeleteFunc(exported, func(f runstate.SourceFile) bool { return left[sourcefiles.Stored(f.Path)] > 0 })
}

// replaceRowsOf makes a step replace the rows of one file. It fails if those could be another file's.
func (j *Job) replaceRowsOf(step *Step, name string) error {
	step.Plan = step.Plan.ReplacingFile(name)
	if _, isCorrection := step.To.Files[name]; isCorrection && j.Plan.OnEmpty == plan.EmptySkip && !j.Plan.AcceptsEmpty {
		step.Plan.OnEmpty = plan.EmptyWrite // it may have no rows left
	}
	if j.Plan.ReplacesByPath() {
		return nil
	}

	namesakes := slices.Clone(j.byName[path.Base(name)])
	for _, old := range step.To.Files {
		if path.Base(old.Path) == path.Base(name) && old.Digest != "" {
			namesakes = append(namesakes, old)
		}
	}
	for _, other := range namesakes {
		if other.Path != name {
			return outcome.Failf(outcome.Usage, nil, "%s and %s have the same {file}, so one would replace the other's rows; use {path} instead, in %s and in the column's value",
				other.Path, name, advice.Key("replace_where")).Because(cause.SameFileName)
		}
	}
	return nil
}

func (t *deliveries) open(ctx context.Context, req *request.Request) (err error) {
	if t.inbox == nil {
		t.inbox, err = inbox.Open(ctx, req.Env, req.Expanded())
	}
	return err
}

// Committed asks for another call of Advance if the run has added files to the position.
func (t *deliveries) Committed(_ context.Context, req *request.Request, r *outcome.Result) bool {
	if r.Code != outcome.Done || r.Outcome != runstate.Done {
		return false
	}

	t.noteCommit(r)
	t.keeps = true
	return t.recorded && !req.Stopped()
}

// LeaveOut implements FileJudge.
func (t *deliveries) LeaveOut(ctx context.Context, req *request.Request, failure error) bool {
	t.keeps = t.open(ctx, req) == nil && t.judge(ctx, t.inbox, failure)
	return t.keeps
}

// Advise names the file whose columns a run has refused, since the source has others.
func (t *deliveries) Advise(req *request.Request, err error) error {
	return t.files.Advise(req, t.named(err))
}

// Close moves the exported files and the bad ones, and adds the findings about both directories.
func (t *deliveries) Close(ctx context.Context, req *request.Request, r *outcome.Result) {
	t.files.Close(ctx, req, r)
	defer func() { t.inbox.Close() }()

	src := req.Plan.Source
	if src.ArchiveTo+src.FailedTo == "" || !t.attempted || ctx.Err() != nil {
		return
	}
	if err := t.open(ctx, req); err != nil {
		return // the listing has failed too
	}

	if src.ArchiveTo != "" {
		archived := t.inbox.Archive(ctx, t.exported)
		r.Archived += archived.Moved
		r.Findings = append(r.Findings, archived.Findings...)
	}
	if src.FailedTo != "" {
		r.Findings = append(r.Findings, t.inbox.SetAside(ctx, t.proven(req))...)
	}
}
