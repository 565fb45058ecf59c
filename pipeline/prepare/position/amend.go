package position

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// amendment applies an operator's change to a job's position: --move-to, --skip-file or
// --redo-file. The change is committed by a run, like any other advance of the position.
type amendment struct {
	*search
	step Step // the step of that run, which the methods fill in
}

// Amend returns the placement of the run that commits the plan's Amendment. It takes the place of
// Next for such a plan.
func (j *Job) Amend(ctx context.Context) (Placement, error) {
	s, err := j.newSearch(ctx)
	if err != nil {
		return Unplaced(&j.Request), err
	}

	step, paths, err := s.amend(ctx)
	switch {
	case err != nil:
	case step.Found:
		err = j.readFiles(ctx, &step, paths)
	default:
		err = j.readNothing(ctx, &step, s.Previous)
	}
	if err != nil {
		return Placement{Tables: step.Tables}, err
	}

	return j.place(s.Start, step), nil
}

// amend returns the step that carries out the plan's amendment, and the paths of the files that the
// step exports. Only --redo-file exports any.
func (s *search) amend(ctx context.Context) (_ Step, paths []string, err error) {
	a := &amendment{search: s, step: s.Stay(Start{})}
	if s.Plan.Amendment.MoveTo != "" {
		// A move clears the recorded losses, so they are not copied to the step's history.
		a.step.To, err = a.move(ctx)
		if err == nil && s.Plan.Amendment.MoveTo == plan.CurrentPosition {
			err = s.acceptEmptied(ctx, &a.step.To)
		} else if err == nil {
			err = s.restoreArchived(ctx, a.step.To, s.Plan.Amendment.MoveTo)
		}
		a.step.History.Moved = true
		a.step.Low = a.step.To.High
	} else {
		paths, err = a.changeFiles(ctx)
	}

	a.step.Found = len(paths) > 0
	a.step.Plan.Source.Access = cmp.Or(s.access, s.Plan.Source.Access)
	return a.step, paths, err
}

// changeFiles applies --skip-file or --redo-file to the current position, and returns the paths of
// the files to export.
func (a *amendment) changeFiles(ctx context.Context) (paths []string, _ error) {
	change := a.Plan.Amendment
	at, _, err := a.current(ctx)
	if err == nil {
		_, err = a.list(ctx)
	}
	if err != nil {
		return nil, err
	}

	// The files must be in the source, except that the rest of a partly exported file can be skipped
	// even if the file is gone.
	for _, name := range slices.Concat(change.Skip, change.Redo) {
		skipsRemainder := at.IsPartial(name) && len(change.Skip) > 0
		if !a.isListed(name) && !skipsRemainder {
			return nil, outcome.Failf(outcome.Usage, nil, "%s is not a file of the source %s", name, a.Plan.Source.Path).
				Because(cause.InvalidPosition)
		}
	}

	a.step.To, a.step.History.Losses = at, at.Losses
	if len(change.Skip) > 0 {
		a.step.History.Skipped = change.Skip
		return nil, a.recordFiles(ctx, &a.step, change.Skip)
	}

	paths, err = a.redo(ctx, at, change.Redo)
	if err != nil {
		return nil, err
	}
	return paths, a.recordFiles(ctx, &a.step, paths)
}

// move returns the position that --move-to names. Its value is a run ID, "current", or a value that
// start_from would accept.
func (a *amendment) move(ctx context.Context) (at history.Position, err error) {
	change := a.Plan.Amendment
	export, parseErr := runstate.ParseToken(change.MoveTo)
	namesRun := parseErr == nil
	wholeRun := namesRun && change.Tables == nil
	if a.Plan.CapturesChanges() && !wholeRun {
		return at, outcome.Failf(outcome.Usage, nil,
			"a position in a log can only be taken over from a run, for all tables; to export rows again, run `%s`",
			ResyncCommand(a.Env)).Because(cause.WrongJobKind)
	}

	// "current" keeps the value of a cursor, but lowers it if the source has fallen behind it.
	manyTables := cursorOf(a.Plan) == runstate.TableCursors
	singleCursor := cursorOf(a.Plan) != "" && !manyTables
	if change.MoveTo == plan.CurrentPosition && singleCursor {
		at, _, err = a.current(ctx)
		if err != nil {
			return at, err
		}
		highest, err := checkCursorValue(ctx, &a.Request, at.High)
		at.High = cmp.Or(highest, at.High)
		return at, err
	}

	// Finish the job's last run before its position is replaced.
	if a.own.holdsPosition() {
		if err := a.finishIfPresent(ctx, a.own.Key, a.own.Mark); err != nil {
			return at, err
		}
	}

	if manyTables {
		return a.moveMembers(ctx)
	}
	if namesRun {
		return a.moveToRun(ctx, export)
	}
	if change.MoveTo == plan.CurrentPosition {
		return a.remainingFiles(ctx)
	}

	// The value is a starting position. If the source is still below it, record the source's highest
	// value as accepted, so that the next run does not report a loss.
	at, err = a.startingPosition(ctx, change.MoveTo)
	if err == nil {
		a.step.History.Accepted, err = checkCursorValue(ctx, &a.Request, at.High)
	}
	at.Start = a.Plan.Incremental.Start
	return at, err
}

// checkCursorValue checks that value is valid for the request's cursor or bookmark. If the source
// has not reached the value, it returns the source's highest value, and otherwise "".
func checkCursorValue(ctx context.Context, req *request.Request, value string) (highest string, _ error) {
	if value == "" {
		return "", nil
	}

	if req.Plan.Bookmarks() {
		if err := plan.CheckBookmark(value); err != nil {
			return "", outcome.Failf(outcome.Usage, nil, "the bookmark %w", err).Because(cause.InvalidPosition)
		}
		return "", nil
	}

	// Only the source can parse the value. Open it without the cursor's lag, to avoid waiting.
	p := req.Expanded()
	p.Source.Cursor = &plan.Cursor{Column: p.Source.Cursor.Column, Zone: p.Source.Cursor.Zone}
	src, _, err := req.Catalog.Sources().Find(ctx, p)
	if err != nil {
		return "", outcome.SourceFailure(err)
	}
	defer source.Close(src)

	var behind *cursorcheck.Regression
	switch src := src.(type) {
	case cursorcheck.Checker:
		behind, err = src.CheckPosition(ctx, cursorcheck.Position{Low: value, High: value})
	case source.Windowed:
		_, err = src.Window(ctx, value)
	}
	if err != nil {
		return "", outcome.SourceFailure(err)
	}

	if behind == nil {
		return "", nil
	}
	return behind.Highest, nil
}

// moveToRun returns the position that an export reached. If the export is in a sequence of commits
// that the job used earlier, moveToRun closes that sequence in favour of the current one. The
// sequence of another job stays open.
func (a *amendment) moveToRun(ctx context.Context, export runstate.Token) (at history.Position, _ error) {
	key, mark, err := a.findCommit(ctx, export)
	if err != nil {
		return at, err
	}
	b := mark.State().Begun
	if b.Position == nil || b.Position.Cursor != cursorOf(a.Plan) {
		return at, outcome.Failf(outcome.Usage, nil, "run %s has no position of this kind; choose another run from `%s`, or a value",
			export, a.Command("history %s", a.Env.Given.Words())).Because(cause.InvalidPosition)
	}

	if err := a.finishIfPresent(ctx, key, mark); err != nil {
		return at, err
	}
	at, _, err = a.positionFrom(ctx, key, mark.State())
	if errors.Is(err, publish.ErrMarkMissing) {
		return at, outcome.Failf(outcome.Usage, nil,
			"the position of run %s is no longer known, because records that it needs were pruned or deleted; move to a later run, to %s or to a time",
			export, plan.CurrentPosition).Because(cause.LostPosition)
	}
	if err != nil {
		return at, err
	}

	// By moving to a commit whose rows a destination has lost, the operator accepts the loss. The
	// position then stops relying on those rows.
	_, lost, err := a.findLoss(ctx, mark.State())
	if err != nil {
		return at, err
	}
	if lost {
		at.LastRows = ""
	}

	a.step.History.From = b.Run
	at.Start = cmp.Or(a.Plan.Incremental.Start, at.Start)

	// Close the export's sequence, unless the job is using it, its position has already moved on, or
	// it belongs to another job.
	tail, err := key.Tail(ctx)
	if err != nil || key.ID() == a.own.ID() {
		return at, err
	}
	_, _, err = key.Holder(ctx, tail, a.Ledger.Reachable())
	similar := a.Compare(tail.Mark.State().Begun)
	isRenamed := similar.SamePosition || similar.SameFilter && !a.Plan.CapturesChanges()
	if errors.Is(err, publish.ErrMoved) || !similar.SameJob && !isRenamed {
		return at, nil
	}
	return at, a.takeOver(ctx, key, tail)
}

// findCommit returns a commit record of an export, and the key of the sequence that holds it. An
// export may consist of several commits. findCommit chooses the latest one that every destination
// still has or, failing that, the latest of all.
func (j *Job) findCommit(ctx context.Context, export runstate.Token) (key publish.Key, _ *publish.Mark, _ error) {
	if former := j.Plan.Amendment.Records; former != nil {
		if err := j.Ledger.AddFormer(ctx, *former); err != nil {
			return key, nil, err
		}
	}

	commits, err := j.Ledger.Commits(ctx)
	if err != nil {
		return key, nil, err
	}
	links := commits.Links(export) // the latest first
	found := false
	if len(links) > 0 {
		key, found = publish.KeyAt(links[0].Begun, j.Ledger.Reachable())
	}
	if !found {
		return key, nil, outcome.Failf(outcome.Usage, nil,
			"the job's destinations have no commit record of run %s; if a former destination has it, name that with --records", export).
			Because(cause.InvalidPosition)
	}

	slot := links[0].Begun.Slot
	for _, s := range links {
		_, lost, err := j.findLoss(ctx, s)
		if err != nil {
			return key, nil, err
		}
		if !lost {
			slot = s.Begun.Slot
			break
		}
	}

	mark, err := key.MarkAt(ctx, slot)
	if mark == nil && err == nil {
		err = publish.ErrMarkMissing
	}
	return key, mark, err
}
