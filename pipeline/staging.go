package pipeline

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// maxRounds limits how often one process restages data that disappears before the decision.
const maxRounds = 4

var errCommitOnly = errors.New("the run has not started to commit; resume it without --commit-only")

// stageAll stages until the journaled units cover the source and the run is ready to commit. It
// returns early if a destination proves that the run was already decided.
func (ar *activeRun) stageAll(ctx context.Context, settler *publish.Settler, opts ResumeOptions) (err error) {
	if opts.MaxRejects != nil {
		ar.plan.MaxRejects = *opts.MaxRejects
	}
	if !ar.plan.Source.Traits().Rereadable {
		return ar.stageSnapshot(ctx, settler, opts)
	}
	var src source.Source
	for round := 0; ; round++ {
		if err := settler.Survey(ctx); err != nil || ar.state().Decision != runstate.Undecided {
			return err
		}
		if opts.CommitOnly {
			return errCommitOnly
		}
		if err := ar.plan.CheckRejects(ar.state().Totals().Rejected, nil); err != nil {
			return err
		}
		if ar.engine.stopped() {
			return publish.ErrStopped
		}
		if round == 0 {
			if src, err = ar.reopenSource(ctx); err != nil {
				return err
			}
		}
		open := ar.state().Open()
		if len(open) == 0 && !ar.emptyToWrite() {
			return ar.checkComplete(ctx, src)
		}
		if len(open) > 0 && ar.state().Committable() == nil {
			return nil // a link commits what it has
		}
		if round == maxRounds {
			return fmt.Errorf("staged files disappeared %d times before the commit; check whether a cleanup job deletes from %s", maxRounds, stage.Hidden)
		}
		if round == 0 {
			if err := ar.startAttempt(ctx, src, opts); err != nil {
				return err
			}
		}
		if err := ar.stageRanges(ctx, src, open); err != nil {
			return err
		}
	}
}

// startAttempt journals a new attempt and cleans up after the earlier ones.
func (ar *activeRun) startAttempt(ctx context.Context, src source.Source, opts ResumeOptions) error {
	subtasks := ar.plan.Subtasks
	if opts.Subtasks > 0 && !ar.plan.Serial() {
		subtasks = opts.Subtasks
	}
	if err := ar.newAttempt(subtasks); err != nil {
		return err
	}
	// With a lease, this process could stall here and then delete its successor's files. The
	// orphans are removed when the run ends instead.
	if !ar.fresh && !ar.engine.sharedState() {
		ar.sweepOrphans(ctx)
	}
	ar.engine.Progress.keep(sizeOf(src, slices.Concat(ar.state().Covered()...)))
	return ar.register(ctx)
}

// stageRanges divides ranges among the attempt's subtasks and stages them. Without ranges it
// stages the empty file of `on_empty: write`.
func (ar *activeRun) stageRanges(ctx context.Context, src source.Source, open []runstate.Range) error {
	if len(open) > 0 && ar.engine.divisible(ar.plan, src) != nil {
		defer stall.Wait(ctx, "hear from the workers that read source", ar.plan.Source.Path)()
		return ar.stageRemotely(ctx, src, open)
	}
	cfg, err := ar.taskConfig(ctx, src, ar.sinks)
	if err != nil {
		return err
	}
	s := ar.state()
	if len(open) == 0 {
		return task.WriteEmpty(ctx, cfg, s.NextCheckpoint(0))
	}
	var work []task.Assignment
	for n, ranges := range task.Assign(open, s.Attempts[len(s.Attempts)-1].Subtasks, src.Size) {
		ar.engine.Progress.assign(n, sizeOf(src, ranges))
		work = append(work, task.Assignment{Subtask: n, Checkpoint: s.NextCheckpoint(n), Ranges: ranges})
	}
	return task.Run(ctx, cfg, work)
}

// taskConfig connects the data path to the run's sinks, journal and progress.
func (ar *activeRun) taskConfig(ctx context.Context, src source.Source, sinks []*features.Sink) (cfg task.Config, err error) {
	e, s := ar.engine, ar.state()
	cfg = task.Config{
		Plan: ar.plan, Source: src, Splits: s.Begun.Splits,
		Run: ar.run(), Attempt: len(s.Attempts), Rejected: s.Totals().Rejected, Workers: e.Workers,
		Stop: e.Stop, Now: e.Patience.Now, Progress: e.Progress.read, Warn: e.warn,
		Emit: func(u runstate.Unit) error {
			defer stall.Wait(ctx, "write the journal in", e.Home)()
			return ar.journal.Append(runstate.Record{Prepared: &u})
		},
	}
	cfg.Plan.Vars = ar.plan.RunVars(s.Begun.Key, s.Begun.Export())
	input, chained := src.(*chainInput)
	if chained && input.sinks != nil {
		cfg.Sinks = input.sinks
		return cfg, nil
	}
	head, err := ar.head(ctx, src)
	if err != nil {
		return cfg, err
	}
	if cfg.Sinks, err = e.withStagers(cfg.Plan, cfg.Run, sinks, head); chained {
		input.sinks = cfg.Sinks
	}
	return cfg, err
}

// head returns the source's header if the plan copies records without decoding them.
func (ar *activeRun) head(ctx context.Context, src source.Source) ([]byte, error) {
	if ar.plan.Copied || len(ar.plan.Columns) == 0 {
		return src.Head(ctx)
	}
	return nil, nil
}

// withStagers returns a plan's open sinks, each with a Stager. head is the header for passthrough mode.
func (e *Engine) withStagers(p plan.Plan, run runstate.Token, open []*features.Sink, head []byte) ([]*features.Sink, error) {
	all := slices.Clone(open)
	for i, s := range p.Sinks {
		if s.Rejects {
			head = nil // the rejects sink is last
		}
		if open[i].Stager != nil {
			continue
		}
		if open[i].Bytes == nil {
			return nil, fmt.Errorf("%s cannot be used as a destination", s.To)
		}
		w, err := e.writer(s)
		if err != nil {
			return nil, err
		}
		if r, ok := w.(format.Revisioned); ok { // all files of a run are encoded alike, across upgrades
			if w = r.Revision(max(p.Revision, 1)); w == nil {
				return nil, fmt.Errorf("run %s was started by a newer clinkctl: resume it with that version", run)
			}
		}
		all[i] = open[i].Formatted(w, head)
	}
	return all, nil
}

func sizeOf(src source.Source, ranges []runstate.Range) (bytes int64) {
	for _, r := range ranges {
		bytes += src.Size(r)
	}
	return bytes
}

// checkComplete is the last check of a fully staged run before the decision.
func (ar *activeRun) checkComplete(ctx context.Context, src source.Source) error {
	if err := ar.checkRowCount(); err != nil {
		return err
	}
	ranges := ar.state().Staged()
	if ar.input != nil {
		ranges = append(ranges, ar.input.committed...)
	}
	defer stall.Wait(ctx, "check source", ar.plan.Source.Path)()
	warnings, err := src.Check(ctx, ranges)
	ar.engine.warn(warnings)
	return err
}

// checkRowCount enforces on_empty, expect_rows and min_rows.
func (ar *activeRun) checkRowCount() error {
	p, rows, rejected := ar.plan, ar.state().Totals().Rows, ar.state().Totals().Rejected
	filtered := ar.state().Totals().Filtered
	var reason string
	switch {
	case len(ar.state().Begun.Supersedes) > 0 && rows == 0 && p.OnEmpty != plan.EmptyWrite:
		reason = "the source has no rows, so the previous export was kept; set on_empty: write to replace it with an empty one"
	case p.OnEmpty == plan.EmptyFail && rows == 0:
		reason = "the source has no rows, and on_empty is fail"
	case p.ExpectRows != nil && rows+rejected+filtered != *p.ExpectRows:
		reason = fmt.Sprintf("the source has %s, but expect_rows is %d", count(rows+rejected+filtered, "record", "records"), *p.ExpectRows)
	case rows < p.MinRows:
		reason = fmt.Sprintf("the export has %s, but min_rows is %d", count(rows, "row", "rows"), p.MinRows)
	default:
		return nil
	}
	if filtered > 0 {
		reason += "; the filter removed " + count(filtered, "row", "rows")
	}
	if rejected > 0 {
		reason += "; " + count(rejected, "record was rejected", "records were rejected")
	}
	return &format.DataError{Offset: format.Unplaced, Reason: reason}
}

// reopener is a source.Opener, or a source that reopens itself to avoid a second copy of its file list.
type reopener interface {
	Reopen(ctx context.Context, p plan.Plan, own json.RawMessage, splits []runstate.Split, kept []runstate.Range) (source.Source, []string, error)
}

// reopenSource opens the run's source and verifies the ranges that are already staged or committed.
func (ar *activeRun) reopenSource(ctx context.Context) (source.Source, error) {
	b := ar.state().Begun
	ar.plan.Vars = ar.plan.RunVars(b.Key, b.Export())
	if ar.input != nil {
		return ar.input, nil
	}
	committed, err := ar.committedRanges(ctx, b.Splits)
	if err != nil {
		return nil, err
	}
	defer stall.Wait(ctx, "open source", ar.plan.Source.Path)()
	opener, ok := ar.source.(reopener)
	if !ok {
		opener = ar.engine.Catalog.Sources()
	}
	src, warnings, err := opener.Reopen(ctx, ar.plan, b.Source, b.Splits, slices.Concat(committed, ar.state().Staged()))
	ar.engine.warn(warnings)
	if err != nil {
		return nil, err
	}
	if b.Position == nil {
		for _, name := range src.Unmatched(ctx) {
			ar.engine.Log.Warn("a file was added to the source after the run started and will not be exported by it", "file", name)
		}
	}
	if b.Chain == nil {
		return src, nil
	}
	ar.input = &chainInput{Source: src, ctx: ctx, committed: committed, parked: map[runstate.Range]*chainReader{}}
	return ar.input, nil
}

func (ar *activeRun) emptyToWrite() bool {
	if ar.plan.OnEmpty != plan.EmptyWrite || ar.state().Totals().Rows > 0 {
		return false
	}
	for kept := range ar.state().Kept() {
		if !ar.state().Begun.Sinks[kept.Sink].Rejects {
			return false
		}
	}
	return true
}

// newAttempt journals that this process starts staging.
func (ar *activeRun) newAttempt(subtasks int) error {
	var id [16]byte
	if _, err := io.ReadFull(ar.engine.Random, id[:]); err != nil {
		return fmt.Errorf("generate an attempt ID: %w", err)
	}
	p := ar.engine.Process
	a := runstate.Attempt{Number: len(ar.state().Attempts) + 1, Host: p.Host, Process: p.PID, ID: hex.EncodeToString(id[:]), Subtasks: subtasks,
		Workflow: ar.engine.workflow()}
	if ar.plan.Rejects() {
		most := ar.plan.MaxRejects
		a.MaxRejects = &most
	}
	return ar.journal.Append(runstate.Record{Attempt: &a})
}

// sweepOrphans deletes data that earlier attempts staged but never journaled. This frees space, and
// names that a journal restored from a backup would reuse.
func (ar *activeRun) sweepOrphans(ctx context.Context) {
	for i, sink := range ar.sinks {
		sweeper := sink.Sweeper
		if sweeper == nil {
			continue
		}
		var live []runstate.Handle
		for kept := range ar.state().Kept() {
			if kept.Sink == i {
				live = append(live, kept)
			}
		}
		if err := sweeper.Sweep(ctx, ar.run(), live); err != nil {
			ar.engine.Log.Warn("could not delete the staged files of earlier attempts; will retry when the run ends", "sink", ar.state().Begun.Sinks[i].To, "error", err)
		}
	}
}

// writer returns a sink's output format.
func (e *Engine) writer(p plan.Sink) (format.Writer, error) {
	f, err := e.Catalog.Format(p.Format, p.Options)
	if err != nil {
		return nil, err
	}
	w, ok := f.(format.Writer)
	if !ok {
		return nil, fmt.Errorf("format %s cannot be written", p.Format)
	}
	return w, nil
}
