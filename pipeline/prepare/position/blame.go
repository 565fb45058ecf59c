package position

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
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

// FileJudge is a Tracker that can export the good files of a source without its bad ones.
type FileJudge interface {
	// LeaveOut is called after an attempt that has published nothing. It reports whether the failure may be
	// a file's fault, in which case the next attempt reads fewer files.
	LeaveOut(ctx context.Context, req *request.Request, failure error) bool
}

// blame finds the bad files of one command. A failure is a file's if it names that file, or if the run read
// no other. Otherwise the batch is halved.
//
// A wrong setting or an altered table fails in the same ways. A file is therefore set aside only if something
// shows that the job works: see isProven.
type blame struct {
	attempted bool                  // Advance has been called
	plan      plan.Plan             // the job's
	batch     []runstate.SourceFile // the files that the current attempt reads
	waiting   []runstate.SourceFile // the new files that it leaves to later attempts
	attempt   *request.Request      // the current one, whose plan gets its columns later; or nil
	limit     int                   // the most files in a batch; 0 for all
	suspects  []suspect

	works      bool            // this command has committed rows
	worked     bool            // an earlier one has, with the same settings
	last       *runstate.State // the job's latest commit
	hasGivenUp bool            // the failure of a suspect ends the command
}

// suspect is a file that has failed.
type suspect struct {
	inbox.BadFile
	isMalformed  bool // no setting or destination has a part in the failure
	mayBeOfTable bool // a change of a destination table could cause the failure
}

// manySuspects is the number after which batches shrink, so that a source of bad files is not read many times.
const manySuspects = 4

func (b *blame) beginAttempt(j *Job, from Start) {
	b.attempted = true
	b.plan = j.Plan
	b.batch = nil
	b.waiting = nil
	b.attempt = nil
	if from.Previous != nil && from.At.LastRows != "" {
		b.worked = len(j.ChangedSettings(from.Previous.Begun)) == 0
		b.last = from.Previous
	}
}

// takeBatch chooses the next batch among the candidates that would be read. It returns the batch together
// with those that are not read.
func (b *blame) takeBatch(p *plan.Plan, candidates []runstate.SourceFile, isRead func(runstate.SourceFile) bool) []runstate.SourceFile {
	ordered := slices.DeleteFunc(slices.Clone(candidates), func(f runstate.SourceFile) bool { return !isRead(f) })
	sourcefiles.SortNumbered(ordered, func(f runstate.SourceFile) string { return f.Path })

	end := len(ordered)
	if p.Incremental.ReplacesFiles {
		end = min(end, 1)
	} else if b.limit > 0 && b.limit < end {
		end = b.limit
		for end < len(ordered) && sourcefiles.Stored(ordered[end].Path) == sourcefiles.Stored(ordered[end-1].Path) {
			end++ // a zip archive is not divided
		}
	}
	b.batch, b.waiting = ordered[:end], ordered[end:]

	waits := map[string]bool{}
	for _, f := range b.waiting {
		waits[f.Path] = true
		p.Source.Waiting = append(p.Source.Waiting, f.Path)
	}
	return slices.DeleteFunc(candidates, func(f runstate.SourceFile) bool { return waits[f.Path] })
}

func (b *blame) noteCommit(r *outcome.Result) {
	b.works = b.works || r.Rows+r.Filtered > 0
	b.limit *= 2
}

// judge is FileJudge.LeaveOut.
func (b *blame) judge(ctx context.Context, in *inbox.Inbox, failure error) bool {
	if b.hasGivenUp || !b.mayBeOfFile(failure) {
		return false
	}
	if !b.attempted { // an interrupted run has failed, and a new one shows why
		b.attempted = true
		return true
	}

	name := sourcefiles.Stored(fileOf(failure))
	pending := slices.Concat(b.batch, b.waiting)
	at := slices.IndexFunc(pending, func(f runstate.SourceFile) bool { return sourcefiles.Stored(f.Path) == name })
	isOneFile := len(b.batch) > 0 && sourcefiles.Stored(b.batch[0].Path) == sourcefiles.Stored(b.batch[len(b.batch)-1].Path)

	var f runstate.SourceFile
	switch {
	case at >= 0 || isOneFile:
		f = pending[max(at, 0)]
	case len(b.batch) > 0:
		b.limit = max(1, min(len(b.batch), cmp.Or(b.limit, len(b.batch)))/2)
		return true
	case sourcefiles.IsArchive(name) && !b.isBad(name): // it has made the listing fail
		var err error
		if f, err = in.Describe(ctx, name); err != nil {
			return false
		}
	default:
		return false
	}

	b.suspects = append(b.suspects, suspect{
		BadFile:      inbox.BadFile{SourceFile: f, Err: b.named(failure)},
		isMalformed:  b.isMalformed(failure),
		mayBeOfTable: b.mayBeOfTable(ctx, failure),
	})
	if len(b.suspects) >= manySuspects {
		b.limit = max(1, len(b.batch)/2)
	}
	return true
}

// mayBeOfFile reports whether a file can cause a failure of this kind. An exact number of rows is
// that of all files.
func (b *blame) mayBeOfFile(failure error) bool {
	_, isAboutData := errors.AsType[*format.DataError](failure)
	isBadData := outcome.CodeOf(failure) == outcome.BadData
	return isBadData && (isAboutData || b.plan.ExpectRows == nil) || refusesColumns(failure)
}

func refusesColumns(failure error) bool {
	_, isOfOneFile := errors.AsType[*sourcefiles.RefusedFile](failure)
	return isOfOneFile || outcome.CodeOf(failure) == outcome.Usage && cause.Of(string(outcome.ReasonOf(failure))) == cause.Columns
}

// named adds the file's name to a refusal of the columns of a batch that has only one.
func (b *blame) named(failure error) error {
	if len(b.batch) != 1 || !refusesColumns(failure) || fileOf(failure) != "" {
		return failure
	}
	return &sourcefiles.RefusedFile{Path: b.batch[0].Path, Err: advice.Errorf("%s: %w", b.batch[0].Path, failure)}
}

// fileOf returns the file that a failure names, or "".
func fileOf(failure error) string {
	if refused, ok := errors.AsType[*sourcefiles.RefusedFile](failure); ok {
		return refused.Path
	}
	if bad, ok := errors.AsType[*format.DataError](failure); ok {
		return bad.File
	}
	return ""
}

// isMalformed reports whether a failure is about a file's syntax, and the job does not say how to read it.
func (b *blame) isMalformed(failure error) bool {
	bad, ok := errors.AsType[*format.DataError](failure)
	if !ok || bad.Column != "" || bad.ByServer || bad.File == "" {
		return false
	}

	src := b.plan.Source
	hasSettings := len(src.Options) > 0 || src.Encoding != "" || src.PGP != nil || !b.plan.Infer || len(b.plan.Selected) > 0
	return !hasSettings || bad.Cause == cause.WebPage
}

// mayBeOfTable reports whether a table could be at fault: it has been altered since the job's latest commit, it
// refuses that commit's columns, or its server rejects a row for something other than one of their values.
func (b *blame) mayBeOfTable(ctx context.Context, failure error) bool {
	if _, toTables := b.plan.Records(); !toTables || b.last == nil || b.attempt == nil {
		return false
	}

	usual := columnNames(b.last)
	if refusesColumns(failure) {
		files, ok := b.attempt.Source.(source.LayoutLister)
		if !ok {
			return true
		}
		layouts, err := files.Layouts(ctx)
		return err != nil || len(layouts) == 1 && slices.Equal(slices.Sorted(slices.Values(layouts[0].Names)), slices.Sorted(slices.Values(usual)))
	}

	bad, ok := errors.AsType[*format.DataError](failure)
	if !ok {
		return false
	}
	if bad.ByServer && !slices.Contains(usual, bad.Column) {
		return true
	}

	// A commit that has created its table has no digest of it, but has the types that it gave its columns.
	then, _ := plan.Decode(b.last.Begun.Plan) // the plan was validated when its commit record was read
	now := b.attempt.Plan
	if then.Resolved.TableDigest != "" && now.Resolved.TableDigest != "" {
		return then.Resolved.TableDigest != now.Resolved.TableDigest
	}
	return bad.Column != "" && kindOf(then, bad.Column) != kindOf(now, bad.Column)
}

// kindOf returns the kind of a plan's column, or 0.
func kindOf(p plan.Plan, name string) columnar.Kind {
	for _, c := range p.Columns {
		if parsed, err := plan.ParseColumn(c); err == nil && c.Name == name {
			return parsed.Type.Kind
		}
	}
	return 0
}

// isProven reports whether the fault is a suspect's own. That is so if another file has passed since. If none
// has, the job must have worked before, and nothing may point to its destination, as the same failure of all files does.
func (b *blame) isProven(s suspect) bool {
	failsOtherwise := func(o suspect) bool { return symptomOf(o.Err) != symptomOf(s.Err) }
	allFailAlike := len(b.suspects) > 1 && !slices.ContainsFunc(b.suspects, failsOtherwise)
	return b.works || s.isMalformed || b.worked && !s.mayBeOfTable && !allFailAlike
}

// symptomOf describes a failure without its file, row and value.
func symptomOf(failure error) string {
	if bad, ok := errors.AsType[*format.DataError](failure); ok {
		return bad.Column + ": " + cmp.Or(bad.Summary, bad.Reason.String())
	}
	return string(outcome.ReasonOf(failure))
}

// unproven returns the failure of the first suspect that cannot be set aside, or nil.
func (b *blame) unproven() error {
	at := slices.IndexFunc(b.suspects, func(s suspect) bool { return !b.isProven(s) })
	if at < 0 {
		return nil
	}

	b.hasGivenUp = true
	return advice.Errorf("%w\nThe file stays in the source: no other has passed, so the job or its destination may be at fault", b.suspects[at].Err)
}

// proven logs and returns the files to set aside.
func (b *blame) proven(req *request.Request) (bad []inbox.BadFile) {
	for _, s := range b.suspects {
		if b.isProven(s) {
			problem, _, _ := strings.Cut(s.Err.Error(), "\n")
			message.Warnf("failed_file", "setting a file aside").Log(req.Log, "file", sourcefiles.Stored(s.Path), "error", problem)
			bad = append(bad, s.BadFile)
		}
	}
	return bad
}

func (b *blame) badPaths() (paths []string) {
	for _, s := range b.suspects {
		paths = append(paths, sourcefiles.Stored(s.Path))
	}
	return paths
}

func (b *blame) isBad(name string) bool {
	return slices.ContainsFunc(b.suspects, func(s suspect) bool { return sourcefiles.Stored(s.Path) == sourcefiles.Stored(name) })
}
