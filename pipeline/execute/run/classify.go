package run

import (
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// These are the causes that several failures share.
const (
	whyNoNextLink    = "the next checkpoint's run cannot be started"
	whyNotOpened     = "a destination of the run cannot be opened"
	whyStateReplaced = "the state directory was removed or replaced during the run"
)

// preemptedError says which export without a key has taken a run's slot. It matches publish.ErrSlotLost.
type preemptedError struct{ by runstate.Token }

func (e preemptedError) Error() string {
	return fmt.Sprintf("run %s has written to its destination first", e.by)
}

func (preemptedError) Is(target error) bool { return target == publish.ErrSlotLost }

// classify assigns an exit code and a suggested command to an error of this run.
func (ar *Active) classify(err error) error {
	if errors.Is(err, vfs.ErrFenced) { // takes precedence over any other error
		return outcome.Failf(outcome.Locked, nil, "run %s was taken over by another process: %w", ar.ID(), err).
			Because(cause.JobLocked)
	}
	if f, ok := errors.AsType[*outcome.Failure](err); ok {
		return f
	}

	runner, run := ar.runner, ar.Export()
	resume := runner.Command("resume %s", run)
	data, badData := errors.AsType[*format.DataError](err)
	outdated := errors.Is(err, source.ErrChanged) && ar.Plan.Source.Traits().Rereadable

	// First come the errors that have ended the run, or that its data has caused.
	ended := ar.State().Ended != nil
	sampleFailed := badData && schema.MayFitOtherTypes(ar.Plan, data)
	rival, hasRival := errors.AsType[*publish.ForeignMark](err)
	switch {
	case ended && hasRival && history.UsesPlainKey(ar.State().Begun):
		// Unlike under a key, the rival is another export, so its mark must not be followed.
		return outcome.Failf(outcome.Unavailable, nil, "run %s was aborted: %w", run, preemptedError{rival.Mark.Run}).
			Because(cause.Aborted)
	case errors.Is(err, publish.ErrUndone) || errors.Is(err, publish.ErrRetracted):
		return outcome.Failf(outcome.Unavailable, nil, "run %s was discarded, because %w; run the export again", run, err).
			Because(cause.Undone)
	case badData && ar.State().Begun.Continues():
		fix := advice.Textf("correct the source or set %s and %s", advice.Value("on_bad_row", "reject"), advice.Key("rejects_to"))
		// Rejects do not cover rows that a server refuses, so do not suggest them for a table.
		if _, records := ar.Plan.Records(); records || ar.Plan.Rejects() {
			fix = advice.Plain("fix the cause")
		}
		return outcome.Failf(outcome.NeedsIntervention, nil, "%w\nEarlier checkpoints have already published %s. To continue from there, %s "+
			"and run the same command again. To leave the export partial, run `%s`", data, outcome.Count(ar.State().Begun.Chain.Rows, "row", "rows"), fix, runner.Command("abandon %s", run)).
			Because(cause.InvalidData)
	case ar.awaitsCorrection(err):
		return outcome.Failf(outcome.BadData, nil, "%w\nThe run keeps its checkpoints, which have %s. Correct the row and repeat the command to continue "+
			"from them. If you reload the table instead, first discard them with `%s`", tablename.Attribute(data, err), outcome.Count(ar.State().Totals().Rows, "row", "rows"), runner.Command("abandon %s", run)).
			Because(cause.InvalidData)
	case ended && errors.As(err, new(*plan.LimitError)):
		return outcome.Fail(outcome.BadData, nil, err).Because(cause.InvalidData)
	case ended && sampleFailed:
		data.Advice = advice.Plain("the run's types came from a sample; run the job again, which widens them if it can")
		return outcome.Fail(outcome.BadData, nil, data).Because(cause.InvalidData)
	case ended && badData:
		return outcome.Fail(outcome.BadData, nil, tablename.Attribute(data, err)).Because(cause.InvalidData)
	case ended && errors.Is(err, stage.ErrBusy):
		return outcome.Fail(outcome.Locked, nil, err).Because(cause.DestinationLocked)
	case ended && outcome.Misconfigured(err):
		return outcome.Fail(outcome.Usage, nil, err).Because(cause.Unpublishable)
	case errors.Is(err, keyranges.ErrEmptied):
		return outcome.Failf(outcome.Incomplete, nil, "%w; repeat the command once the table is loaded. To export it empty, first run `%s`",
			err, runner.Command("abandon %s", run)).Because(cause.Redefined)
	case ended && errors.Is(err, keyranges.ErrRedefined):
		return outcome.Failf(outcome.Unavailable, nil, "run %s was aborted: %w; run the export again", run, err).Because(cause.Redefined)
	case errors.Is(err, ErrDeleted), ended && errors.Is(err, ErrFilesGone):
		return outcome.Failf(outcome.Unavailable, nil, "run %s was aborted, because %w; run the export again", run, err).Because(cause.Aborted)
	case ended && errors.Is(err, publish.ErrSlotLost), ended && outdated:
		return outcome.Failf(outcome.Unavailable, nil, "run %s was aborted: %w", run, err).Because(cause.Aborted)
	}

	// A source that cannot be read again, such as a pipe, was read only in part. Such a run is
	// aborted.
	if errors.Is(err, outcome.ErrPartialRead) {
		switch {
		case !ended:
			err = fmt.Errorf("%w\nThe abort has not finished; repeating the command finishes it first", err)
		case !ar.Fresh && ar.Plan.Rerun != nil:
			return outcome.Failf(outcome.Unavailable, slices.Concat(ar.Plan.Rerun, runner.Flags),
				"%w\nThe suggested command leaves out passwords and other secrets", err).
				Because(cause.Unresumable)
		default:
			return outcome.SourceFailure(err)
		}
	}

	// For the remaining errors, resuming is the remedy unless the operator has to act first.
	u, unfinished := errors.AsType[*publish.Unfinished](err)
	switch {
	case unfinished && u.NeedsIntervention():
		return ar.intervention(u, err)
	case errors.As(err, new(*publish.OlderError)):
		return outcome.Fail(outcome.NeedsIntervention, runner.Command("abandon --damaged %s --reason '...'", run), err).Because(cause.Damaged)
	case errors.As(err, new(*publish.BadMarkError)) || errors.As(err, new(*publish.ManifestConflict)):
		return outcome.Fail(outcome.NeedsIntervention, resume, err).Because(cause.Damaged)
	case errors.Is(err, stage.ErrForeign): // the name of an atomic directory is taken
		return outcome.Failf(outcome.NeedsIntervention, resume, "%w; move the existing directory away and resume", err).Because(cause.Occupied)
	case errors.Is(err, stage.ErrUnlisted): // the directory that an overwrite replaces has other files
		return outcome.Failf(outcome.NeedsIntervention, resume, "%w; move those files away and resume", err).Because(cause.Occupied)
	case errors.Is(err, source.ErrChanged):
		return outcome.Failf(outcome.NeedsIntervention, runner.Command("abandon %s", run),
			"%w; restore the source and resume, or abandon the run", err).Because(cause.ChangedFiles)
	case errors.As(err, new(keyranges.ReadError)):
		if errors.Is(err, stage.ErrRefused) {
			err = fmt.Errorf("%w\nFix that to continue from the run's checkpoints, or discard them with `%s`", err, runner.Command("abandon %s", run))
		}
		return outcome.Fail(outcome.Incomplete, runner.FinishCommand(ar.State()), outcome.SourceFailure(err)).Because(cause.Unreadable)
	case errors.Is(err, runstate.ErrReplaced): // the state directory was replaced, so resume cannot help
		return outcome.Fail(outcome.Incomplete, nil, err).Because(whyStateReplaced)
	}

	return outcome.Fail(outcome.Incomplete, runner.FinishCommand(ar.State()), err).Because(cause.Unstaged)
}

// intervention returns the failure for a run that retrying cannot finish, with the commands that let
// the operator continue. u is the part of err that lists the unfinished files.
func (ar *Active) intervention(u *publish.Unfinished, err error) error {
	runner, run := ar.runner, ar.Export()

	// A conflict in an aborted run means that its journal is out of date.
	if ar.State().Decision == runstate.Abort {
		return outcome.Fail(outcome.NeedsIntervention, runner.Command("abandon --damaged %s --reason '...'", run), err).Because(cause.Damaged)
	}

	var lost []runstate.Handle
	for _, p := range u.Problems {
		if p.Fate == publish.Lost {
			lost = append(lost, p.Handle)
		}
	}
	if len(lost) == 0 {
		return outcome.Fail(outcome.NeedsIntervention, runner.Command("resume %s", run), err).Because(cause.Occupied)
	}

	// A file in doubt may or may not have been delivered, which only its receiver can tell. Status
	// repeats the last line of this message.
	if slices.ContainsFunc(u.Problems, publish.Problem.InDoubt) {
		otherwise := runner.Command("resume %s --rebuild", run)
		if !ar.canRebuild() && !slices.ContainsFunc(u.Problems, ar.canResend) {
			otherwise = ar.skipCommand()
		}
		return outcome.Failf(outcome.NeedsIntervention, nil, "%w\nNothing is sent again until you decide. If the receiver has the files, run `%s`. If not, run `%s`",
			err, runner.Command("resolve %s --all --as published --reason '...'", run), otherwise).Because(cause.InDoubt)
	}

	if !ar.canRebuild() {
		err = fmt.Errorf("%w\nThe files cannot be rebuilt: %v. Declare them lost, or published if a consumer has taken them", err, source.ErrNotReplayable)
		if advice := runner.rewindAdvice(ar.State().Begun, lost, ar.lacksEarlierRows); advice != "" {
			err = fmt.Errorf("%w\nAfter that, %s", err, advice)
		}
		return outcome.Fail(outcome.NeedsIntervention, ar.skipCommand(), err).Because(cause.LostFiles)
	}

	return outcome.Failf(outcome.NeedsIntervention, runner.Command("resume %s --rebuild", run),
		"%w\nIf a consumer has already taken the missing files, run `%s`. Otherwise rebuild them from the source",
		err, runner.Command("resolve %s --all --as published --reason '...'", run)).Because(cause.LostFiles)
}
