package position

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// An overwrite is one run that reads the source from the job's starting position. Its commit record
// holds both the new position and the earlier output to delete, so a crash cannot separate them.

// Overwrite takes the place of Next for a job with --overwrite. It returns the placement of the run, and
// for each of the ledger's sinks the manifests of further runs that it must replace, whose commit records
// are gone.
func (j *Job) Overwrite(ctx context.Context, tracker Tracker) (_ Placement, unrecorded [][]*publish.Manifest, _ error) {
	ctx = sourcefiles.WithSharedStore(ctx)

	s, earlier, err := j.startOverwrite(ctx)
	if err != nil {
		return Unplaced(&j.Request), nil, err
	}

	step, err := tracker.Advance(ctx, j, s.Start)
	if err == nil {
		err = j.checkReplacement(&step, earlier)
	}
	if err == nil && !step.Found {
		err = j.readNothing(ctx, &step, nil)
	}
	if err == nil {
		err = s.closeReplaced(ctx, earlier)
	}
	if err != nil {
		return Placement{Tables: step.Tables}, nil, err
	}

	step.Supersedes = earlier.recordedFiles()
	step.History.Overwrite = &plan.Overwrite{}
	if !claimsItself(j.Plan) {
		step.History.Overwrite.Rows = earlier.rows()
	}
	return j.place(s.Start, step), earlier.unrecorded, nil
}

// startOverwrite finds the output to replace, and a search whose Start is the job's starting position.
func (j *Job) startOverwrite(ctx context.Context) (*search, *earlierOutput, error) {
	s, err := j.newSearch(ctx)
	if err != nil {
		return nil, nil, err
	}

	// Finish the last run, so that it publishes nothing afterwards. Its rows need not be there any more.
	if s.own.holdsPosition() {
		if err := s.finishIfPresent(ctx, s.own.Key, s.own.Mark); err != nil {
			return nil, nil, err
		}
	}

	earlier, err := s.findOutput(ctx)
	if err != nil {
		return nil, nil, err
	}
	if len(earlier.doubtful) > 0 {
		return nil, nil, s.unclaimedError(earlier.doubtful)
	}
	// Finish the last runs of the other sequences too. Previous must remain the job's own last commit.
	previous := s.Previous
	for _, q := range earlier.sequences {
		if err := s.finishIfPresent(ctx, q.Key, q.Mark); err != nil {
			return nil, nil, err
		}
	}
	s.Previous = previous

	if err := s.restoreArchived(ctx, history.Position{}, ""); err != nil {
		return nil, nil, err
	}
	s.At, err = s.overwriteFrom(ctx, earlier)
	if err != nil {
		return nil, nil, err
	}

	// No table may be postponed, since its files would stay.
	j.Plan.PostponeTables = false
	return s, earlier, nil
}

// overwriteFrom returns the position from which an overwrite reads.
func (s *search) overwriteFrom(ctx context.Context, earlier *earlierOutput) (history.Position, error) {
	start := s.Plan.Incremental.Start
	if whole := earlier.precedesStart(s.Plan); whole != "" {
		return history.Position{}, outcome.Failf(outcome.Usage, nil,
			"--overwrite would delete the export of run %s, but not export the rows before %s again. Nothing was changed. To export every row, run `%s`",
			whole, advice.Key("start_from"), s.OverwriteCommand(s.Plan, []string{"start_from"}, shell.Format("--start-from %s", plan.StartBeginning))).
			Because(cause.Irreplaceable)
	}

	at, err := s.startingPosition(ctx, start)
	if err != nil || !s.own.holdsPosition() {
		return at, err
	}

	last := s.own.Mark.State()
	if last.Begun.Position.Cursor != at.Cursor {
		return at, nil
	}
	switch at.Cursor {
	case runstate.TableCursors:
		at.Tables = withoutPostponements(history.TablesAfter(last))
	case "":
		err = s.keepPassedFiles(ctx, &at, earlier)
	}
	return at, err
}

// withoutPostponements returns table records in which no table waits for a retry. The records also have
// the tables' masked columns, which an overwrite must still check.
func withoutPostponements(records []plan.TableRecord) []plan.TableRecord {
	records = slices.DeleteFunc(records, func(r plan.TableRecord) bool { return r.Postponed != nil && r.Postponed.New })
	for i := range records {
		records[i].Postponed = nil
	}
	return records
}

// keepPassedFiles makes a starting position pass the files that the job has left out on purpose: those
// before its start_from, and those that an operator has skipped.
func (s *search) keepPassedFiles(ctx context.Context, at *history.Position, earlier *earlierOutput) error {
	last := s.own.Mark.State()
	current, err := s.Ledger.PositionAt(ctx, s.own.Key, last)
	if err != nil && !lacksEarlyRecords(current, err) {
		return err
	}

	// "now" and the files' times have moved on since the first run, which has recorded the files before
	// its start without digests.
	keepsStart := at.Start == current.Start && skipsFirstRows(s.Plan)
	if keepsStart {
		clear(at.Files)
	}

	_, skipped := s.filesRead(earlier.lineage, current)
	for name, f := range current.Files {
		isSkipped := skipped[name] && sameMetadata(f, s.file(name))
		if isSkipped || keepsStart && f.Digest == "" {
			at.Files[name] = f
		}
		if isSkipped {
			earlier.skipped = append(earlier.skipped, name)
		}
	}
	slices.Sort(earlier.skipped)
	return nil
}

// checkReplacement fails if the step is already known to lack rows of the output that it would replace.
// Otherwise the run compares the numbers of rows before it commits.
func (j *Job) checkReplacement(step *Step, earlier *earlierOutput) error {
	step.History.Skipped = earlier.skipped
	rows := earlier.rows()

	if gone := j.goneFiles(step, earlier); len(gone) > 0 && !claimsItself(j.Plan) {
		return outcome.Failf(outcome.Usage, nil,
			"--overwrite would delete the rows of source files that are gone or cannot be exported now: %s. Nothing was changed. "+
				"Restore the files or, to delete their rows, run `%s`", outcome.Abbreviate(gone), run.ClaimCommand(j.Env, j.Plan)).
			Because(cause.GoneFile)
	}

	// A run deletes files only in the directories of the tables that it exports.
	left := maps.Clone(rows)
	delete(left, "")
	for _, t := range step.Tables.All {
		delete(left, t.Name)
	}
	if len(left) > 0 {
		message.Warnf("not_deleted", "--overwrite keeps the files of tables that the job no longer exports").
			Log(j.Log, "tables", outcome.Abbreviate(slices.Sorted(maps.Keys(left))))
	}

	switch {
	case step.Found:
		return nil
	case len(earlier.exports) == 0 && j.Plan.Incremental.Start == "":
		return ErrUpToDate
	case len(rows) == 0:
		return nil
	case !claimsItself(j.Plan):
		return run.FewerRows(j.Env, j.Plan, "", 0, earlier.totalRows())
	}
	if err := run.CheckRowCount(j.Plan, runstate.Chain{}, true); err != nil {
		return outcome.SourceFailure(err)
	}
	return nil
}

// goneFiles returns the source files whose rows are in the earlier output, and which the step does not read.
func (j *Job) goneFiles(step *Step, earlier *earlierOutput) (gone []string) {
	if !j.Plan.Source.Traits().Files {
		return nil
	}

	readsPath, readsName := map[string]bool{}, map[string]bool{}
	for _, f := range step.Added {
		readsPath[f.Path] = true
		readsName[path.Base(f.Path)] = true
	}

	// A file from a former directory of the source can be recognized only by its base name.
	patterns := j.Expanded().Source.Paths()
	hasMoved := func(name string) bool {
		isBelow := func(pattern string) bool { return strings.HasPrefix(name+"/", glob.Root(pattern)+"/") }
		return readsName[path.Base(name)] && !slices.ContainsFunc(patterns, isBelow)
	}

	for _, x := range earlier.exports {
		for _, name := range x.Files {
			if !readsPath[name] && !hasMoved(name) {
				gone = append(gone, name)
			}
		}
	}
	slices.Sort(gone)
	return slices.Compact(gone)
}

// closeReplaced closes the job's other sequences whose output the run replaces. Otherwise a job with their
// settings would continue from a position whose rows are gone.
func (s *search) closeReplaced(ctx context.Context, earlier *earlierOutput) error {
	for _, q := range earlier.sequences {
		if err := s.takeOver(ctx, q.Key, q.Tail); err != nil {
			return err
		}
	}
	return nil
}

// claimsItself reports whether --owns names the job itself, which lets --overwrite delete rows that it
// does not export again.
func claimsItself(p plan.Plan) bool { return slices.Contains(p.Owns, p.Name) }

// skipsFirstRows reports whether an incremental plan starts after the beginning of its source.
func skipsFirstRows(p plan.Plan) bool {
	return p.Incremental.Start != "" && p.Incremental.Start != plan.StartBeginning
}
