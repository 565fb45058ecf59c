package run

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// maxRounds limits how often one process restages data that disappears before the decision.
const maxRounds = 4

var errCommitOnly = errors.New("the run has not started to commit; resume it without --commit-only")

// stageAll stages until the journaled units (checkpoints) cover the source and the run is ready to
// commit. It returns early if a destination proves that the run was already decided.
func (ar *Active) stageAll(ctx context.Context, settler *publish.Settler, opts ResumeOptions) error {
	if opts.MaxRejects != nil {
		ar.Plan.MaxRejects = *opts.MaxRejects
	}

	switch {
	case ar.Plan.Source.ByRanges:
		return stageKeyRanges(ctx, ar, settler, opts)
	case !ar.Plan.Source.Traits().Resumable:
		return ar.stageSnapshot(ctx, settler, opts)
	}

	files := sync.OnceValues(func() ([]*streams.Stream, error) { return ar.reopenStreams(ctx) })
	return ar.stageResumable(ctx, settler, opts, files)
}

// stageResumable stages the open ranges in rounds, until none is left. Each round calls openStreams
// once it knows which units are intact.
func (ar *Active) stageResumable(ctx context.Context, settler *publish.Settler, opts ResumeOptions, openStreams func() ([]*streams.Stream, error)) error {
	for round := 0; ; round++ {
		// Survey drops the units whose staged files are gone, so that their ranges are read again.
		if err := settler.Survey(ctx); err != nil || ar.State().Decision != runstate.Undecided {
			return err
		}
		if opts.CommitOnly {
			return errCommitOnly
		}
		if err := ar.Plan.CheckRejects(ar.State().Totals().Rejected, nil); err != nil {
			return err
		}
		if ar.runner.Stopped() {
			return publish.ErrStopped
		}

		all, err := openStreams()
		if err != nil {
			return err
		}

		// Find what is left to stage: the open ranges first, and then any empty files.
		open := ar.State().Open()
		pending := slices.DeleteFunc(slices.Clone(all), func(s *streams.Stream) bool { return len(s.OpenRanges(open)) == 0 })
		if len(open) == 0 {
			pending = lackingEmptyFile(ar.Plan, ar.State(), all)
		}
		if len(pending) == 0 {
			return ar.checkComplete(ctx, all)
		}
		if len(open) > 0 && ar.State().Committable() == nil {
			return nil // with `commit: checkpoint`, a run commits what it has
		}
		if round == maxRounds {
			return fmt.Errorf("staged files disappeared %d times before the commit; check whether a cleanup job deletes from %s", maxRounds, stage.Hidden)
		}

		if round == 0 {
			if err := ar.startAttempt(ctx, all, opts); err != nil {
				return err
			}
		}
		if err := ar.runner.Executor.Stage(ctx, ar, pending, open); err != nil {
			return err
		}
	}
}

// isFullyStaged reports whether the journaled units cover the source, and no stream lacks its empty file.
func (ar *Active) isFullyStaged(all []*streams.Stream) bool {
	return ar.State().Tiled() == nil && len(lackingEmptyFile(ar.Plan, ar.State(), all)) == 0
}

// startAttempt journals a new attempt, which is one process's turn at staging the run, and cleans up
// after the earlier attempts.
func (ar *Active) startAttempt(ctx context.Context, all []*streams.Stream, opts ResumeOptions) error {
	subtasks := ar.Plan.Subtasks
	if opts.Subtasks > 0 && !ar.Plan.Serial() {
		subtasks = opts.Subtasks
	}
	if ar.Plan.Pairs() {
		subtasks = 1 // the changelog has to be read in order
	}
	if ar.Plan.ManyTables() || ar.Plan.AutoSubtasks > 0 {
		subtasks = max(1, len(ar.State().Begun.Splits)) // each split has its own subtask
	}

	if err := ar.newAttempt(subtasks); err != nil {
		return err
	}

	// With shared state, a run is owned by lease. This process could stall here, lose the lease and
	// then delete its successor's files, so the orphans are removed when the run ends instead.
	if !ar.Fresh && !ar.runner.Store.SharedState() {
		ar.sweepOrphans(ctx)
	}

	// Count what is already staged as progress.
	var kept int64
	covered := slices.Concat(ar.State().Covered()...)
	for _, s := range all {
		kept += s.Size(s.OpenRanges(covered))
	}
	ar.runner.Progress.Keep(kept)

	return ar.register(ctx)
}

// checkComplete is the last check of a fully staged run before the decision. It checks the number of
// rows, and that the source has not changed since it was read.
func (ar *Active) checkComplete(ctx context.Context, all []*streams.Stream) error {
	if err := ar.checkRowCount(); err != nil {
		return err
	}

	ranges := ar.State().Staged()
	if ar.input != nil {
		ranges = append(ranges, ar.input.committed...)
	}
	for _, s := range all {
		done := stall.Wait(ctx, "check source", s.Plan.Source.Path)
		warnings, err := s.Source.Check(ctx, s.Ranges(ranges))
		if err == nil {
			err = checkDigests(ctx, s.Source, ar.State().Begun.Position)
		}
		done()
		ar.runner.Warn(warnings...)
		if err != nil {
			return err
		}
	}
	return nil
}

// digestChecker is a source of files that can compare them with the digests in a position.
type digestChecker interface {
	CheckDigests(ctx context.Context, recorded []runstate.SourceFile) error
}

// checkDigests makes sure that a run has read the versions of the files that its position records. The
// position may be nil.
func checkDigests(ctx context.Context, src source.Source, at *runstate.Position) error {
	if chained, ok := src.(*chainInput); ok {
		src = chained.Source
	}

	checker, ok := src.(digestChecker)
	if !ok || at == nil {
		return nil
	}
	return checker.CheckDigests(ctx, at.Files)
}

// checkRowCount enforces the plan's limits on the number of rows.
func (ar *Active) checkRowCount() error {
	if err := ar.checkShrinkage(); err != nil {
		return err
	}
	if err := ar.checkReplacedRows(); err != nil {
		return err
	}

	// The overwrite of an incremental job that reads nothing was checked when it was planned.
	b := ar.State().Begun
	onlyDeletes := ar.Plan.History.OverwritesPosition() && len(b.Splits) == 0
	return CheckRowCount(ar.Plan, ar.State().Totals(), len(b.Supersedes) > 0 && !onlyDeletes)
}

// CheckRowCount enforces on_empty, expect_rows and min_rows on the totals of a run. replaces says
// that the run overwrites an earlier export. If a cursor's load is committed in several ranges, only
// the last is checked, with the totals of all of them.
func CheckRowCount(p plan.Plan, totals runstate.Chain, replaces bool) error {
	earlier := p.History.CursorRange()
	rows := earlier.Rows + totals.Rows
	rejected := earlier.Rejected + totals.Rejected
	filtered := earlier.Filtered + totals.Filtered

	var reason advice.Text
	switch {
	case earlier.More:
		return nil
	case replaces && rows == 0 && p.OnEmpty != plan.EmptyWrite:
		reason = advice.Textf("the source has no rows, so the previous export was kept; set %s to replace it with an empty one", advice.Value("on_empty", "write"))
	case p.OnEmpty == plan.EmptyFail && rows == 0:
		reason = advice.Textf("the source has no rows, and %s is fail", advice.Key("on_empty"))
	case p.ExpectRows != nil && rows+rejected+filtered != *p.ExpectRows:
		reason = advice.Textf("the source has %s, but %s is %d",
			outcome.Count(rows+rejected+filtered, "record", "records"), advice.Key("expect_rows"), *p.ExpectRows)
	case rows < p.MinRows:
		reason = advice.Textf("the export has %s, but %s is %d", outcome.Count(rows, "row", "rows"), advice.Key("min_rows"), p.MinRows)
	default:
		return nil
	}

	if filtered > 0 {
		reason = advice.Textf("%s; the filter removed %s", reason, outcome.Count(filtered, "row", "rows"))
	}
	if rejected > 0 {
		reason = advice.Textf("%s; %s", reason, outcome.Count(rejected, "record was rejected", "records were rejected"))
	}

	e := &format.DataError{Offset: format.Unplaced}
	e.Reason = reason
	return e
}

// reopener is a source.Opener, or a source that reopens itself to avoid a second copy of its file list.
type reopener interface {
	Reopen(ctx context.Context, p plan.Plan, own json.RawMessage, splits []runstate.Split, kept []runstate.Range) (source.Source, error)
}

// streams returns the run's streams, one for each table. A stream has its source only if that is
// still open from beginning the run.
func (ar *Active) streams() []*streams.Stream {
	all := streams.OfRun(ar.Plan, ar.State().Begun)
	for i, src := range ar.Sources {
		all[i].Source = src
	}
	return all
}

// reopenStreams opens the run's sources and verifies the ranges that are already staged or
// committed. A chain (the runs of an export with `commit: checkpoint`) has one stream, whose source
// stays open in ar.input from one run to the next.
func (ar *Active) reopenStreams(ctx context.Context) ([]*streams.Stream, error) {
	b, all := ar.State().Begun, ar.streams()
	if ar.input != nil {
		all[0].Source = ar.input
		return all, nil
	}

	committed, err := ar.committedRanges(ctx, b.Splits)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		if err := ar.reopenStream(ctx, s, slices.Concat(committed, ar.State().Staged())); err != nil {
			return nil, err
		}
	}

	if b.Chain != nil {
		ar.input = &chainInput{Source: all[0].Source, ctx: ctx, committed: committed, parked: map[runstate.Range]*chainReader{}}
		all[0].Source = ar.input
	}
	return all, nil
}

// reopenStream sets s.Source to the reopened source, after verifying that the kept ranges, which are
// already staged or committed, have not changed.
func (ar *Active) reopenStream(ctx context.Context, s *streams.Stream, kept []runstate.Range) error {
	defer stall.Wait(ctx, "open source", s.Plan.Source.Path)()

	from, ok := s.Source.(reopener)
	if !ok {
		from = ar.runner.Catalog.Sources()
	}
	src, err := from.Reopen(ctx, s.Plan, s.Fingerprint, s.Splits, s.Ranges(kept))
	if err != nil {
		return err
	}
	s.Source = src
	return nil
}

// newAttempt journals that this process starts staging.
func (ar *Active) newAttempt(subtasks int) error {
	var id [16]byte
	if _, err := io.ReadFull(ar.runner.Random, id[:]); err != nil {
		return fmt.Errorf("generate an attempt ID: %w", err)
	}

	p := ar.runner.Process
	a := runstate.Attempt{
		Number:   len(ar.State().Attempts) + 1,
		Host:     p.Host,
		Process:  p.PID,
		ID:       hex.EncodeToString(id[:]),
		Subtasks: subtasks,
		Workflow: ar.runner.Workflow,
	}
	if ar.Plan.Rejects() {
		most := ar.Plan.MaxRejects
		a.MaxRejects = &most
	}
	return ar.Journal.Append(runstate.Record{Attempt: &a})
}

// sweepOrphans deletes data that earlier attempts staged but never journaled. This frees space, and
// names that a journal restored from a backup would reuse.
func (ar *Active) sweepOrphans(ctx context.Context) {
	sweep := func(ctx context.Context, i int) {
		if err := ar.Sinks[i].Sweep(ctx, ar.ID(), ar.keptAt(i)); err != nil {
			message.Warnf("not_deleted", "could not delete the staged files of earlier attempts; will retry when the run ends").
				Log(ar.runner.Log, "sink", ar.State().Begun.Sinks[i].To, "error", err)
		}
	}
	eachSink(ctx, ar.State().Begun, sweep)
}

// keptAt returns the handles of the run's journaled files at one sink, without those of dropped
// units.
func (ar *Active) keptAt(sink int) (handles []runstate.Handle) {
	for h := range ar.State().Kept() {
		if h.Sink == sink {
			handles = append(handles, h)
		}
	}
	return handles
}
