package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Active is a locked run that this process drives.
type Active struct {
	*runstore.Locked
	runner        *Runner
	Sinks         []*features.Sink // nil until opened
	ManifestSinks []*features.Sink // the manifest_to location of each sink, or nil
	Sources       []source.Source  // of each stream, if still open from beginning the run
	Snapshot      source.Source    // of a database; it is closed once its tables are read
	stagingOver   bool             // staging is over, so a full disk may use the journal's reserve
	Fresh         bool             // this process began the run
	wasSuspended  bool             // a table has rejected the run before
	damaged       map[int]bool     // the sinks at which resolveStuck has met features.ErrDamaged
	deleted       []string         // the destinations of its tables that are gone
	tablesChecked bool             // checkEmptied has passed in this process

	// For a link of a chain.
	handsOver bool    // the caller continues with next
	next      *Active // the successor, once it is begun
	input     *chainInput
	replanned *runstate.Begun // replaces this link when it aborts
}

// Attach makes a locked run ready to be driven.
func (runner *Runner) Attach(l *runstore.Locked) *Active {
	return &Active{Locked: l, runner: runner, damaged: map[int]bool{}}
}

// Start creates a run and returns it ready to be driven. The arguments are those of begin.
func (runner *Runner) Start(b runstate.Begun, exportDigest string, runs []runstore.Entry) (*Active, error) {
	b.Workflow = runner.Workflow
	l, err := runner.Store.Begin(b, exportDigest, runs, func(line []byte) error {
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

// BindRun tells a cluster's coordinator which run is its export.
func (runner *Runner) BindRun(run runstate.Token, line []byte) error {
	if runner.OnBind == nil {
		return nil
	}
	return runner.OnBind(run, line)
}

// Close closes the run's sinks and source, and releases it.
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

// reopen releases the reserved space and reopens the journal after a failed write.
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

// openSinks opens the run's destinations and verifies their identities.
func (ar *Active) openSinks(ctx context.Context) error {
	if ar.Sinks != nil {
		return nil
	}
	var opened []*features.Sink
	for i, id := range ar.State().Begun.Sinks {
		s, err := ar.runner.Sinks.Reopen(ctx, ar.Plan.Sinks[i].Place().Of(ar.ID()), id)
		if id.Stream > 0 && sinks.Deleted(err) { // its root has opened
			ar.runner.Log.Warn("a table's destination was deleted or replaced, so it lacks the rows of an unfinished run", "run", ar.ID(), "destination", id.To)
			ar.deleted = append(ar.deleted, id.To)
			committed := func() bool { return ar.State().Decision == runstate.Commit }
			s = sinks.DeletedMember(ar.Plan.Sinks[i], id, committed)
			err = nil
		}
		if err != nil {
			sink := ar.Plan.Sinks[i]
			why, _ := errors.AsType[cause.Cause](err)
			gone := why == cause.MissingTable || errors.Is(err, stage.ErrElsewhere)
			if sink.Records != nil && gone {
				return outcome.Failf(outcome.Incomplete, ar.runner.Command("abandon --damaged %s --reason recreated", ar.ID()),
					"destination %s: %w. If the URL reaches the right server, the run cannot continue: abandon it, and run the job again", id.To, errors.Join(err, sinks.CloseAll(opened)))
			}
			if sink.Records != nil && ar.runner.Sinks.Localize(sink.Place()).URL == "" {
				err = fmt.Errorf("%w; this is the stored URL, so if it had a password or has changed, repeat the job's own command", err)
			}
			err = errors.Join(err, sinks.CloseAll(opened))
			return outcome.Failf(outcome.Incomplete, ar.runner.Command("resume %s", ar.Export()),
				"destination %s: %w%s", id.To, err, ar.runner.Sinks.MissingSinkHint(ar.ID(), err))
		}
		opened = append(opened, s)
	}
	manifestSinks, err := ar.openManifestSinks(ctx)
	if err != nil {
		return errors.Join(err, sinks.CloseAll(opened))
	}
	sinks.PrepareSwaps(ar.State().Begun, opened)
	ar.Sinks, ar.ManifestSinks = opened, manifestSinks
	return nil
}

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
		Fresh:           ar.Fresh,
		Shared:          runner.Store.SharedState(),
		BeforeMark:      ar.reserveParts,
		BeforeManifests: ar.completeTables,
		BeforeEnd:       ar.beginSuccessor,
	}
}

// completeTables does the work on the run's tables that has to follow their rows.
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
			"%w%s", errors.Join(err, sinks.CloseAll(manifestSinks)), ar.runner.Sinks.MissingSinkHint(ar.ID(), err))
	}
	return manifestSinks, nil
}
