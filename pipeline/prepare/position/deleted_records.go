package position

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// lacksEarlyRecords reports whether the results of Ledger.PositionAt describe an incomplete
// position. The list of exported files is spread over many commit records, of which a cleanup may
// have deleted the older ones.
func lacksEarlyRecords(at history.Position, err error) bool {
	return errors.Is(err, publish.ErrMarkMissing) && at.Files != nil
}

// passUnrecorded completes a position whose early records were deleted. It assumes that a file was
// exported if it was ready before the oldest remaining run began, because that run would otherwise
// have exported it. It adds such files to at, and returns their paths.
func (j *Job) passUnrecorded(ctx context.Context, at *history.Position) (passed []string, _ error) {
	listed, err := j.list(ctx)
	oldest, minAge := at.Lists.Oldest(), time.Duration(j.Plan.Incremental.MinAge)
	for _, f := range listed {
		if _, known := at.Files[f.Path]; !known && f.Bytes > 0 && beganAfter(oldest, f.ModTime.Add(minAge)) {
			at.Files[f.Path] = f.SourceFile
			passed = append(passed, f.Path)
		}
	}

	slices.Sort(passed)
	at.Last = nil // the next commit must list all files
	return passed, err
}

// beganAfter reports whether a run began after t. It compares the run's ID with the lowest ID for
// that time, because IDs have fractions of a second, which Token.Began drops.
func beganAfter(run runstate.Token, t time.Time) bool {
	lowest, _ := runstate.NewToken(t, bytes.NewReader(make([]byte, 4))) // cannot fail: it reads no more than 4 bytes
	return run > lowest
}

// deletedRecordsError returns the failure for a position whose early records were deleted, and says
// what --move-to current would do. A modification time does not prove that a file was exported, so
// an operator must decide.
func (j *Job) deletedRecordsError(ctx context.Context, at history.Position) error {
	passed, err := j.passUnrecorded(ctx, &at)
	if err != nil {
		return err
	}

	effect := "export every file that the remaining records do not list"
	if len(passed) > 0 {
		effect = "count the files from before that run as exported (" + outcome.Abbreviate(passed) + "), and continue with the newer ones"
	}
	return outcome.Failf(outcome.NeedsIntervention, j.moveCommand(plan.CurrentPosition),
		"the records of the files that this job exported before run %s were deleted, "+
			"and the state does not have them. Nothing was exported. Restore the destination's .clinkctl directory, or %s",
		at.Lists.Oldest(), effect).Because(cause.LostPosition)
}

// remainingFiles returns the position that --move-to current names for a file source. It has the
// files in the remaining commit records and, if early records were deleted, the files that
// passUnrecorded assumes to be exported.
func (s *search) remainingFiles(ctx context.Context) (history.Position, error) {
	if !s.own.holdsPosition() {
		return history.Position{}, outcome.Failf(outcome.Usage, nil, "this job has no current position; use a run ID, %s, %s or a time",
			plan.StartBeginning, plan.StartNow).Because(cause.LacksPosition)
	}

	at, err := s.Ledger.PositionAt(ctx, s.own.Key, s.own.Mark.State())
	if lacksEarlyRecords(at, err) {
		_, err = s.passUnrecorded(ctx, &at)
	}
	if err != nil {
		return at, err
	}

	return at, s.absorbIndexed(ctx, &at, s.own.Mark.State())
}
