package pipeline

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"
	"time"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// lockedRun is a run whose lock this process holds and whose journal is open.
type lockedRun struct {
	dir     string
	lock    *runstate.Lock
	journal *runstate.Journal
	plan    plan.Plan
}

// release closes the journal and releases the lock.
func (l *lockedRun) release() (err error) {
	if l.journal != nil {
		err = l.journal.Close()
	}
	return errors.Join(err, l.lock.Release())
}

// activeRun is a locked run that this process drives.
type activeRun struct {
	*lockedRun
	engine        *Engine
	sinks         []*features.Sink // nil until opened
	manifestSinks []*features.Sink // the manifest_to location of each sink, or nil
	sources       []source.Source  // of each stream, if still open from beginning the run
	ending        bool             // staging is over, so a full disk may use the journal's reserve
	fresh         bool             // this process began the run

	// For a link of a chain.
	handsOver bool       // the caller continues with next
	next      *activeRun // the successor, once it is begun
	input     *chainInput
	replanned *runstate.Begun // replaces this link when it aborts
}

// attach makes a locked run ready to be driven.
func (e *Engine) attach(l *lockedRun) *activeRun { return &activeRun{lockedRun: l, engine: e} }

// start creates a run and returns it ready to be driven. The arguments are those of begin.
func (e *Engine) start(b runstate.Begun, exportDigest string, runs []Entry) (*activeRun, error) {
	b.Workflow = e.workflow
	l, err := e.begin(b, exportDigest, runs, func(line []byte) error {
		if b.Continues() {
			return nil
		}
		return e.bindRun(b.Run, line)
	})
	if err != nil {
		return nil, err
	}
	ar := e.attach(l)
	ar.fresh = true
	return ar, nil
}

// bindRun tells a cluster's coordinator which run is its export.
func (e *Engine) bindRun(run runstate.Token, line []byte) error {
	if e.onBind == nil {
		return nil
	}
	return e.onBind(run, line)
}

// state returns the journal's state.
func (l *lockedRun) state() *runstate.State { return l.journal.State() }

// run returns the run's ID.
func (l *lockedRun) run() runstate.Token { return l.state().Begun.Run }

// export returns the ID to show to users.
func (l *lockedRun) export() runstate.Token { return l.state().Begun.Export() }

// checkOwner fails if the run was taken over or its directory was replaced.
func (l *lockedRun) checkOwner() error {
	if err := l.lock.StillHere(); err != nil {
		return err
	}
	return l.journal.StillHere()
}

// close closes the run's sinks and source, and releases it.
func (ar *activeRun) close() error {
	var errs []error
	if ar.next != nil && ar.state().Decision == runstate.Commit {
		ar.handOver()
	}
	if ar.input != nil {
		errs = append(errs, ar.input.Close())
	}
	errs = append(errs, closeAll(slices.Concat(ar.sinks, ar.manifestSinks)))
	return errors.Join(append(errs, ar.release())...)
}

// open opens the journal of a locked run. On a full disk it releases the reserved space.
func (e *Engine) open(dir string, lock *runstate.Lock) (*lockedRun, error) {
	journal, err := runstate.Open(e.FS, dir, e.options())
	if errors.Is(err, syscall.ENOSPC) {
		if err := runstate.DropReserve(e.FS, dir); err != nil {
			return nil, err
		}
		journal, err = runstate.Open(e.FS, dir, e.spent())
	}
	if err != nil {
		return nil, err
	}
	return withPlan(dir, lock, journal)
}

// withPlan completes a locked run. After an error it closes the journal.
func withPlan(dir string, lock *runstate.Lock, journal *runstate.Journal) (*lockedRun, error) {
	p, err := planOf(journal.State())
	if err != nil {
		return nil, errors.Join(err, journal.Close())
	}
	return &lockedRun{dir: dir, lock: lock, journal: journal, plan: p}, nil
}

// reopen releases the reserved space and reopens the journal after a failed write.
func (ar *activeRun) reopen() error {
	if err := errors.Join(ar.journal.Close(), runstate.DropReserve(ar.engine.FS, ar.dir)); err != nil {
		return err
	}
	journal, err := runstate.Open(ar.engine.FS, ar.dir, ar.engine.spent())
	if err != nil {
		return err
	}
	ar.journal = journal
	return nil
}

// openSinks opens the run's destinations and verifies their identities.
func (ar *activeRun) openSinks(ctx context.Context) error {
	if ar.sinks != nil {
		return nil
	}
	var sinks []*features.Sink
	for i, id := range ar.state().Begun.Sinks {
		s, err := ar.engine.reopenSink(ctx, ar.plan.Sinks[i].Place().Of(ar.run()), id)
		if err != nil {
			if sink := ar.plan.Sinks[i]; sink.Records != nil && ar.engine.localize(sink.Place()).URL == "" {
				err = fmt.Errorf("%w; a password in the URL is not stored, so repeat the original command if it had one", err)
			}
			err = errors.Join(err, closeAll(sinks))
			return failf(Incomplete, ar.engine.command("resume %s", ar.export()), "destination %s: %w%s", id.To, err, ar.engine.missingSinkHint(ar.run(), err))
		}
		sinks = append(sinks, s)
	}
	manifestSinks, err := ar.openManifestSinks(ctx)
	if err != nil {
		return errors.Join(err, closeAll(sinks))
	}
	prepareSwaps(ar.state().Begun, sinks)
	ar.sinks, ar.manifestSinks = sinks, manifestSinks
	return nil
}

// missingSinkHint returns advice if err means that a destination is missing or was replaced.
func (e *Engine) missingSinkHint(run runstate.Token, err error) string {
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, stage.ErrElsewhere) {
		return ""
	}
	return fmt.Sprintf("; check that its volume is mounted. If the destination is permanently gone, run: %s", e.command("abandon --damaged %s --reason '...'", run))
}

// reopenSink opens an existing destination and verifies its identity.
func (e *Engine) reopenSink(ctx context.Context, at stage.Place, id runstate.SinkID) (*features.Sink, error) {
	s, err := e.openPlace(ctx, at, false)
	if err != nil {
		return nil, err
	}
	if s.Identity() != id.Identity {
		err := fmt.Errorf("%w: its ID is %s, expected %s", stage.ErrElsewhere, s.Identity(), id.Identity)
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (ar *activeRun) settler() *publish.Settler {
	e := ar.engine
	p := e.Patience
	p.Wait = time.Duration(ar.plan.CommitWait)
	return &publish.Settler{Journal: ar.journal, Sinks: features.Sinks(ar.sinks), Endings: ar.endings(), Here: ar.checkOwner, Patience: p, Log: e.Log, Stop: e.Stop,
		Fresh: ar.fresh, Shared: e.sharedState(), BeforeEnd: ar.beginSuccessor}
}
