package position

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// lacksEarlyRecords reports whether PositionAt has found only the later records of a position.
func lacksEarlyRecords(at history.Position, err error) bool {
	return errors.Is(err, publish.ErrMarkMissing) && at.Files != nil
}

// passUnrecorded completes such a position. It adds and returns the files
// that the oldest remaining run would have exported if they had been new.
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
	at.Last = nil
	return passed, err
}

// beganAfter uses the fraction of a second in a run's ID, which Token.Began drops.
func beganAfter(run runstate.Token, t time.Time) bool {
	lowest, _ := runstate.NewToken(t, bytes.NewReader(make([]byte, 4))) // it needs no more bytes
	return run > lowest
}

// deletedRecords returns the failure for such a position. A modification time does not prove that a
// file was exported, so an operator decides.
func (j *Job) deletedRecordsError(ctx context.Context, at history.Position) error {
	passed, err := j.passUnrecorded(ctx, &at)
	if err != nil {
		return err
	}
	effect := "export every file that the remaining records do not list"
	if len(passed) > 0 {
		effect = "count the files from before that run as exported (" + outcome.Abbreviate(passed) + "), and continue with the newer ones"
	}
	return outcome.Failf(outcome.NeedsIntervention, j.moveCommand(plan.CurrentPosition), "the records of the files that this job exported before run %s were deleted, "+
		"and the state does not have them. Nothing was exported. Restore the destination's .clinkctl directory, or %s", at.Lists.Oldest(), effect).Because(cause.LostPosition)
}

// remainingFiles returns the position that --move-to current names for files.
func (s *search) remainingFiles(ctx context.Context) (history.Position, error) {
	if !s.own.holdsPosition() {
		return history.Position{}, outcome.Failf(outcome.Usage, "", "this job has no current position; use a run ID, %s, %s or a time", plan.StartBeginning, plan.StartNow)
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
