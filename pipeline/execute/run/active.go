package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Active is a run that this process has locked and is executing.
type Active struct {
	*runstore.Locked
	runner        *Runner
	Sinks         []*features.Sink // nil until opened
	ManifestSinks []*features.Sink // the manifest_to location of each sink, or nil
	Sources       []source.Source  // the source of each stream, if still open from beginning the run
	Snapshot      source.Source    // the database snapshot, which is closed once its tables are read

	stagingOver   bool         // from now on, a full disk may use the journal's reserved space
	Fresh         bool         // this process began the run
	wasSuspended  bool         // a table has rejected the run before
	damaged       map[int]bool // the sinks at which resolveStuck has met features.ErrDamaged
	unwanted      bool         // the run is to be aborted, at anyone's request
	abandoning    bool         // an operator has asked to abandon this run
	deleted       []string     // the run's destinations that no longer exist
	lostFolder    error        // why one of its own could not be opened; the run can only be aborted
	tablesChecked bool         // checkEmptied has passed in this process

	aggregates unitAggregates

	// The remaining fields are for a link of a chain: one of the consecutive runs that make up an
	// export with `commit: checkpoint`.
	handsOver bool            // the caller will continue with the next link
	next      *Active         // the next link, once it has begun
	input     *chainInput     // the source, which stays open from link to link
	replanned *runstate.Begun // the first record of the link that replaces this one when it aborts
}

// Attach makes a locked run ready to be driven.
func (runner *Runner) Attach(l *runstore.Locked) *Active {
	runner.Sinks.UseTexts(l.Plan)
	l.Plan = runner.Sinks.Restore(l.Plan)
	return &Active{Locked: l, runner: runner, damaged: map[int]bool{}}
}

// Start creates a run whose first journal record is b, and returns it ready to be driven.
// exportDigest and runs are passed on to Store.Begin.
func (runner *Runner) Start(b runstate.Begun, exportDigest string, runs []runstore.Entry) (*Active, error) {
	b.Workflow = runner.Workflow
	l, err := runner.Store.Begin(b, exportDigest, runs, func(line []byte) error {
		// Only the first link of a chain is bound, since that link's ID names the export.
		if b.Continues() {
			return nil
		}
		return runner.BindRun(b.Run, line)
	})
	if err != nil {
		return nil, err
	}

	ar := runner.Attach(l)
	ar.Fresh = true
	return ar, nil
}

// BindRun tells a cluster's coordinator, if there is one, which run carries out its export. line is
// the first line of a new run's journal, or nil for an existing run.
func (runner *Runner) BindRun(run runstate.Token, line []byte) error {
	if runner.OnBind == nil {
		return nil
	}
	return runner.OnBind(run, line)
}

// Close closes the run's sinks and source, and releases its lock. A committed link of a chain passes
// the sinks and the source on to its successor instead of closing them.
func (ar *Active) Close() error {
	var errs []error
	if ar.next != nil && ar.State().Decision == runstate.Commit {
		ar.handOver()
	}

	if ar.input != nil {
		errs = append(errs, ar.input.Close())
	}
	errs = append(errs, sinks.CloseAll(slices.Concat(ar.Sinks, ar.ManifestSinks)))
	return errors.Join(append(errs, ar.Release())...)
}

// reopen opens the journal again after a failed write, since it accepts no more records until then.
// It first frees the disk space that was reserved for ending the run.
func (ar *Active) reopen() error {
	if err := errors.Join(ar.Journal.Close(), runstate.DropReserve(ar.runner.Store.FS, ar.Dir)); err != nil {
		return err
	}

	journal, err := runstate.Open(ar.runner.Store.FS, ar.Dir, ar.runner.Store.Spent())
	if err != nil {
		return err
	}

	ar.Journal = journal
	return nil
}

// openSinks opens the run's destinations, unless they are already open, and verifies that they still
// have the identities that the journal recorded.
func (ar *Active) openSinks(ctx context.Context) error {
	if ar.Sinks != nil {
		return nil
	}

	opened, errs := reopenSinks(ctx, ar)
	for i, id := range ar.State().Begun.Sinks {
		err := errs[i]

		// In a run of many tables, the root (the database or directory that holds them) has opened
		// by now. A placeholder stands in for a table that is gone, so that the run can still end.
		if isDeletedTable(id, err) {
			message.Warnf("lost_export", "a table's destination was deleted or replaced, so it lacks the rows of an unfinished run").
				Log(ar.runner.Log, "run", ar.ID(), "destination", id.To)
			ar.deleted = append(ar.deleted, id.To)
			committed := func() bool { return ar.State().Decision == runstate.Commit }
			opened[i] = sinks.DeletedMember(ar.Plan.Sinks[i], id, committed)
			err = nil
		}

		if err != nil && opened[i] == nil {
			return ar.notOpened(i, errors.Join(err, sinks.CloseAll(opened)))
		}
		if err != nil {
			ar.deleted = append(ar.deleted, id.To)
			ar.lostFolder = ar.notOpened(i, err)
		}
	}

	manifestSinks, err := ar.openManifestSinks(ctx)
	if err != nil && ar.lostFolder == nil { // they may have been deleted too
		return errors.Join(err, sinks.CloseAll(opened))
	}

	sinks.PrepareSwaps(ar.State().Begun, opened)
	ar.Sinks, ar.ManifestSinks = opened, manifestSinks
	return nil
}

// notOpened returns the failure for a sink that could not be opened.
func (ar *Active) notOpened(i int, err error) error {
	sink, to := ar.Plan.Sinks[i], ar.State().Begun.Sinks[i].To
	why, _ := errors.AsType[cause.Cause](err)
	gone := why == cause.MissingTable || errors.Is(err, stage.ErrElsewhere)
	if sink.Records != nil && gone {
		return outcome.Failf(outcome.Incomplete, ar.runner.Command("abandon --damaged %s --reason recreated", ar.ID()),
			"destination %s: %w. If the URL reaches the right server, the run cannot continue: abandon it, and run the job again", to, err).
			Because(whyNotOpened)
	}

	if sink.Records != nil && ar.runner.Sinks.Localize(sink.Place()).URL == "" {
		err = fmt.Errorf("%w; this is the stored URL, so if it had a password or has changed, repeat the job's own command", err)
	}

	next := ar.runner.Command("resume %s", ar.Export())
	if ar.unwanted {
		next = ar.runner.Command("abandon %s", ar.Export())
	}
	return outcome.Failf(outcome.Incomplete, next, "destination %s: %w%s", to, err, ar.runner.Sinks.MissingSinkHint(ar.ID(), err)).
		Because(whyNotOpened)
}

// reopenSinks returns each sink of a run, or its error. A deleted directory without which the run can
// be aborted has both: a placeholder, and the error. The sinks of many tables are opened together.
// After an error that stops the run, the other sinks may have neither.
func reopenSinks(ctx context.Context, ar *Active) ([]*features.Sink, []error) {
	b := ar.State().Begun
	opened := make([]*features.Sink, len(b.Sinks))
	errs := make([]error, len(b.Sinks))
	var failed atomic.Bool
	reopen := func(ctx context.Context, i int) {
		if failed.Load() {
			return
		}

		id := b.Sinks[i]
		opened[i], errs[i] = ar.runner.Sinks.Reopen(ctx, ar.Plan.Sinks[i].Place().Of(b.Run), id)
		switch {
		case errs[i] == nil || isDeletedTable(id, errs[i]):
		case canAbortWithout(ctx, ar, i, errs[i]):
			opened[i] = sinks.DeletedFolder(id)
		default:
			failed.Store(true)
		}
	}

	eachSink(ctx, b, reopen)
	return opened, errs
}

// isDeletedTable reports whether the error of opening a sink shows that one of many tables is gone.
func isDeletedTable(id runstate.SinkID, err error) bool { return id.Stream > 0 && sinks.Deleted(err) }

// eachSink calls do for a run's own sinks in order, and then for those of its many tables together.
func eachSink(ctx context.Context, b *runstate.Begun, do func(ctx context.Context, sink int)) {
	own := len(b.OwnSinks())
	for i := range own {
		do(ctx, i)
	}
	batch.Each(ctx, len(b.Sinks)-own, batch.Width, func(ctx context.Context, i int) { do(ctx, own+i) })
}

// settler returns the publish.Settler that decides, publishes or aborts this run. The run's sinks
// must be open.
func (ar *Active) settler() *publish.Settler {
	runner := ar.runner
	retry := runner.Retry
	retry.Wait = time.Duration(ar.Plan.CommitWait)

	return &publish.Settler{
		Journal:         ar.Journal,
		Sinks:           ar.publishers(),
		Endings:         ar.endings(),
		Here:            ar.CheckOwner,
		Patience:        retry,
		Log:             runner.Log,
		Stop:            runner.Stop,
		Interrupt:       runner.Interrupt,
		Fresh:           ar.Fresh,
		Shared:          runner.Store.SharedState(),
		Redact:          sinks.Redact,
		BeforeMark:      ar.reserveParts,
		BeforeManifests: ar.completeTables,
		BeforeEnd:       ar.beginSuccessor,
		NotCommitted:    ar.undoAlterations,
	}
}

// completeTables records which tables the run has left empty, and applies the schema changes that
// had to wait for its rows. It runs after the rows are published and before the manifests are.
func (ar *Active) completeTables(ctx context.Context) error {
	if err := ar.noteEmptyTables(ctx); err != nil {
		return err
	}
	return ar.tighten(ctx)
}

// endings returns each sink's manifest location and success marker.
func (ar *Active) endings() []publish.Ending {
	var all []publish.Ending
	for i, manifests := range features.Sinks(ar.ManifestSinks) {
		all = append(all, publish.Ending{Marker: ar.Plan.Sinks[i].Marker, Manifests: manifests})
	}
	return all
}

// openManifestSinks opens the run's manifest_to locations and verifies their identities.
func (ar *Active) openManifestSinks(ctx context.Context) ([]*features.Sink, error) {
	manifestSinks, err := ar.runner.Sinks.OpenManifestSinks(ctx, ar.Plan, false)
	for i, sink := range manifestSinks {
		if was := ar.State().Begun.Sinks[i].Manifests; sink != nil && sink.Identity() != was {
			err = errors.Join(err, fmt.Errorf("%w: the ID of %s is %s, expected %s",
				stage.ErrElsewhere, ar.Plan.Sinks[i].ManifestTo.To, sink.Identity(), was))
		}
	}

	if err != nil {
		return nil, outcome.Failf(outcome.Incomplete, ar.runner.Command("resume %s", ar.Export()),
			"%w%s", errors.Join(err, sinks.CloseAll(manifestSinks)), ar.runner.Sinks.MissingSinkHint(ar.ID(), err)).
			Because(whyNotOpened)
	}
	return manifestSinks, nil
}
