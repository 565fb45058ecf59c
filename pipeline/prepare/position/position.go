package position

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// ErrUpToDate ends an incremental request that finds nothing new. Nothing is committed.
var ErrUpToDate = errors.New("no new data")

// Job is an incremental job during one attempt to begin a run. Its methods return the positions
// that they find, and store only caches in the Job.
type Job struct {
	request.Request
	Ledger *history.Ledger   // reads the commits at the job's destinations
	Index  *history.JobIndex // lists the job's sequences and keyed runs, which saves a scan

	// Finish makes sure that the run of an earlier commit has ended.
	Finish func(context.Context, *publish.Mark, history.Presence) (outcome.Result, error)

	listing
	lastInState map[string]*runstate.Begun // the state's latest commit in each of the job's sequences
}

// Next finds the job's position, lets tracker advance it, and returns the placement of the next
// run. It returns ErrUpToDate if there is nothing to commit.
//
// If the last commit belongs to an export of several commits that must be finished first, Next
// returns its mark (commit record) instead. The placement has Tables in every case.
func (j *Job) Next(ctx context.Context, tracker Tracker) (Placement, *publish.Mark, error) {
	ctx = sourcefiles.WithSharedStore(ctx)

	from, mark, err := j.find(ctx)
	if mark != nil || err != nil {
		return Unplaced(&j.Request), mark, err
	}

	if from.Partial && j.addLostRun(ctx, &from.At, from.Previous) {
		from.Changed = true
	}
	from.At = j.rewind(from.At)

	step, err := tracker.Advance(ctx, j, from)
	if err == nil {
		err = j.checkOnlyTable(ctx, &step)
	}

	// Merge the records of the exported files, if that is due. After a failure, the next run tries
	// again.
	if !j.Ledger.ReadOnly {
		if err := step.To.Lists.Maintain(ctx, j.Retry.Now(), step.Found); err != nil {
			message.Warnf("not_recorded", "cannot merge the records of the exported files").Log(j.Log, "error", err)
		}
	}

	// Without new data, a run is needed only if the position itself must be committed.
	if err == nil && !step.Found {
		changesRecords := step.Tables.ChangesPostponements() || step.Tables.ChangesMasks()
		mustCommit := step.Changed || changesRecords || j.needsRenewal(ctx, from.own)
		if mustCommit {
			err = j.readNothing(ctx, &step, from.Previous)
		} else {
			tracker.UpToDate(ctx)
			err = ErrUpToDate
		}
	}
	if err != nil {
		return Placement{Tables: step.Tables}, nil, err
	}

	return j.place(from, step), nil, nil
}

// Current returns the job's position without advancing it. Beside an error, it still returns the
// last recorded position, if that can be read. With --overwrite, it returns the starting position.
func (j *Job) Current(ctx context.Context) (Start, error) {
	if j.Plan.Overwrite {
		s, _, err := j.startOverwrite(ctx)
		if err != nil {
			return Start{}, err
		}
		return s.Start, nil
	}

	from, _, err := j.find(ctx)
	if err != nil && from.own.holdsPosition() {
		from.At, _ = j.Ledger.PositionAt(ctx, from.own.Key, from.own.Mark.State())
	}
	return from, err
}

// LastCommit returns the first record of the commit that holds the job's position, or nil if it has none.
func (j *Job) LastCommit(ctx context.Context) (*runstate.Begun, error) {
	own, err := j.chooseSequence(ctx)
	if err != nil || !own.holdsPosition() {
		return nil, err
	}
	return own.Mark.State().Begun, nil
}

// Tracker moves one kind of position. It serves all runs of one command, one after another.
type Tracker interface {
	// Advance returns the step that reads the data after a position. It must build the step with
	// Job.Stay, and return it even with an error, because the caller needs the step's Tables to
	// handle the error.
	Advance(ctx context.Context, j *Job, from Start) (Step, error)

	// UpToDate is called if that step has nothing to commit, while the job's sinks are still open.
	UpToDate(ctx context.Context)

	// Reserve is called for a run that has data, once its columns are resolved and its sinks are
	// open. It may reduce what the run reads.
	Reserve(ctx context.Context, records *history.Scanner, at Placement) (Placement, error)

	// Committed is called with the result of each run that the command has begun. It reports whether
	// another run must follow.
	Committed(ctx context.Context, req *request.Request, r *outcome.Result) (more bool)

	// Advise adds remedies to the command's failure.
	Advise(req *request.Request, err error) error

	// Close is called once, with the command's result, to which it may add findings and warnings.
	Close(ctx context.Context, req *request.Request, r *outcome.Result)
}

// TrackerOf returns the tracker for a plan that does not read a log.
func TrackerOf(p plan.Plan) Tracker {
	switch {
	case p.Source.DownloadTo != "":
		return &downloads{}
	case p.Bookmarks():
		return bookmarks{}
	case p.Incremental != nil && !p.Overwrite && (p.Incremental.ReplacesFiles || p.Source.ArchiveTo+p.Source.FailedTo != ""):
		return &deliveries{digests: map[runstate.SourceFile]string{}}
	case p.Incremental != nil && cursorOf(p) == "":
		return &files{}
	case p.CommitsRanges() && p.Amendment == nil:
		return &load{}
	}
	return &cursors{}
}

// singleRun provides every Tracker method except Advance as a no-op. Trackers that need only one
// run per command embed it.
type singleRun struct{}

func (singleRun) Reserve(_ context.Context, _ *history.Scanner, at Placement) (Placement, error) {
	return at, nil
}

func (singleRun) UpToDate(context.Context)                                          {}
func (singleRun) Committed(context.Context, *request.Request, *outcome.Result) bool { return false }
func (singleRun) Advise(_ *request.Request, err error) error                        { return err }
func (singleRun) Close(context.Context, *request.Request, *outcome.Result)          {}

// cursorOf returns the Cursor field of a plan's positions, which identifies their kind. It is the
// cursor column for a single table, "" for files, and a reserved name for the other kinds.
func cursorOf(p plan.Plan) string {
	switch {
	case p.CapturesChanges():
		return runstate.LogCursor
	case p.Bookmarks():
		return runstate.BookmarkCursor
	case p.ManyTables():
		return runstate.TableCursors
	case p.Source.Cursor != nil:
		return p.Source.Cursor.Column
	}
	return ""
}
