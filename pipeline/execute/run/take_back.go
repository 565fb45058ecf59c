package run

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/execute/recovery"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A decision that has changed no table can be taken back. The run is first fenced, in one of two ways:
//
//   - Tables that are written in steps are suspended. That can be undone, and it stops the whole run,
//     because every process writes those tables before all others.
//   - Without such a table, each artifact is revoked. That is final, so a note first records the
//     intent. A process that finds the note continues the work, instead of publishing the artifacts
//     that were not revoked yet.

// revokingNote names that note, which is stored beside the run's commit record.
func revokingNote(run runstate.Token) string { return stage.Hidden + "/revoking-" + string(run) }

// ErrOnlyCopy reports that a decision was not taken back, because that would lose the run's rows.
var ErrOnlyCopy = errors.New("its staged rows are their only copy")

// These are the usual values of KeptError.Why.
const (
	whyUnprovable = "a part of it may be visible, which only PostgreSQL and MySQL tables can rule out"
	whyWritten    = "it has already changed a table"
)

// KeptError is a publish.ErrDecided that says why the decision cannot be taken back.
type KeptError struct{ Why string }

func (e *KeptError) Error() string { return fmt.Sprintf("%v, because %s", publish.ErrDecided, e.Why) }

func (e *KeptError) Unwrap() error { return publish.ErrDecided }

// takeBack takes back a decided run that nobody wants, and returns publish.ErrRetracted. If the
// decision stands, it returns a *KeptError, or ErrOnlyCopy if onlyCopy is the one obstacle.
func takeBack(ctx context.Context, ar *Active, settler *publish.Settler, onlyCopy bool) error {
	settler.Stop = nil // a half-fenced run would only have to be fenced again
	r := &recoverer{run: ar, settler: settler}
	r.noteJob()
	r.facts.Unwanted = true
	r.facts.OnlyCopy = onlyCopy

	var err error
	r.facts.Unprovable, r.facts.Written, err = r.readWrites(ctx)
	if err != nil {
		return err
	}
	return r.loop(ctx)
}

// continueTakingBack completes an interrupted takeBack that had begun to revoke artifacts. It returns
// nil if there is none, or if the decision stands.
func continueTakingBack(ctx context.Context, ar *Active, settler *publish.Settler) error {
	if len(settler.Tables()) > 0 || !onlySQLTables(ar) {
		return nil
	}

	_, err := homeOf(ar).Note(ctx, revokingNote(ar.ID()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = takeBack(ctx, ar, settler, false)
	}
	if errors.Is(err, publish.ErrDecided) {
		return nil
	}
	return err
}

// homeOf returns the sink that has a run's commit record.
func homeOf(ar *Active) *features.Sink {
	return features.Of(publish.KeyOf(ar.State().Begun, features.Sinks(ar.Sinks)).Home())
}

// onlySQLTables reports whether the run can be fenced at every sink that receives rows.
func onlySQLTables(ar *Active) bool {
	for i, s := range ar.Plan.Sinks {
		receivesRows := !s.Rejects && s.Tables == ""
		if receivesRows && ar.Sinks[i].Revoker == nil {
			return false
		}
	}
	return ar.State().Begun.MarkKey() != ""
}

// readWrites reports whether a destination is unable to prove that it has none of the export's writes,
// and otherwise whether one has any.
func (r *recoverer) readWrites(ctx context.Context) (unprovable, written bool, _ error) {
	ar, s := r.run, r.run.State()
	if !onlySQLTables(ar) {
		return true, false, nil
	}

	// A decision without artifacts has had its whole effect.
	handles := slices.Collect(s.Kept())
	if s.Begun.Continues() || len(handles) == 0 || len(s.Outstanding()) < len(handles) {
		return false, true, nil
	}

	// The receipt of a table that is written in steps covers all its artifacts.
	tables := r.settler.Tables()
	standings := make([]features.Standing, len(tables))
	err := batch.UntilError(ctx, len(tables), batch.Width, func(ctx context.Context, i int) (err error) {
		standings[i], err = tables[i].Standing(ctx, ar.ID())
		return err
	})
	if err != nil {
		return false, false, err
	}
	for _, standing := range standings {
		unprovable = unprovable || !standing.Atomic
		written = written || !isUntouched(standing)
	}

	handles = slices.DeleteFunc(handles, func(h runstate.Handle) bool { return ar.Sinks[h.Sink].Retractor != nil })
	published := make([]bool, len(handles))
	err = batch.UntilError(ctx, len(handles), batch.Width, func(ctx context.Context, i int) error {
		e, err := ar.Sinks[handles[i].Sink].Inspect(ctx, handles[i])
		published[i] = e.State != stage.Staged && e.State != stage.Gone
		return err
	})
	return unprovable, written || slices.Contains(published, true), err
}

func isUntouched(s features.Standing) bool { return !s.Complete && s.Rows+s.Missing == 0 }

// fenceAll stops the run at every table, and then reads again whether any has its writes.
func (r *recoverer) fenceAll(ctx context.Context) (e *recovery.Evidence, err error) {
	if len(r.settler.Tables()) > 0 {
		e, err = r.suspendAll(ctx)
	} else {
		e, err = r.revokeAll(ctx)
	}
	if err != nil {
		return nil, err
	}

	_, written, err := r.readWrites(ctx)
	e.Untouched = !written
	return e, err
}

func (r *recoverer) suspendAll(ctx context.Context) (*recovery.Evidence, error) {
	retractable, err := r.settler.Retractable(ctx)
	if err != nil || !retractable {
		return &recovery.Evidence{}, err
	}
	if err := r.settler.Suspend(ctx); err != nil {
		return nil, err
	}

	// A table that has lost the run's claim, as in a restore, cannot record the suspension.
	for _, t := range r.settler.Tables() {
		standing, err := t.Standing(ctx, r.run.ID())
		if err != nil || !standing.Suspended {
			return &recovery.Evidence{}, err
		}
	}
	return &recovery.Evidence{Fenced: true, Retractable: true}, nil
}

func (r *recoverer) revokeAll(ctx context.Context) (*recovery.Evidence, error) {
	ar := r.run
	handles := ar.State().Outstanding()
	retractable, err := publish.CanRetractUnapplied(ctx, r.settler, handles)
	if err != nil || !retractable {
		return &recovery.Evidence{}, err
	}
	if err := putNote(ctx, homeOf(ar), revokingNote(ar.ID()), ""); err != nil {
		return nil, err
	}

	handles = slices.DeleteFunc(handles, func(h runstate.Handle) bool { return ar.Plan.Sinks[h.Sink].Rejects })
	err = batch.UntilError(ctx, len(handles), batch.Width, func(ctx context.Context, i int) error {
		h := handles[i]
		if err := ar.Sinks[h.Sink].Revoker.Revoke(ctx, h); err != nil {
			return fmt.Errorf("fence the run in %s: %w", h.Place, err)
		}
		return nil
	})
	return &recovery.Evidence{Fenced: true, Retractable: true}, err
}

// retractUnwanted replaces the commit record of a fenced run, and returns publish.ErrRetracted.
func (r *recoverer) retractUnwanted(ctx context.Context) error {
	tables := r.settler.Tables()
	if len(tables) == 0 {
		return publish.RetractUnapplied(ctx, r.settler)
	}

	if err := r.run.Sinks[tables[0].Sink].Retractor.Finalize(ctx, r.run.ID(), isUntouched); err != nil {
		return err
	}
	return r.settler.Retract(ctx, tables[0])
}

// whyKept says why an unwanted run's decision stands.
func (r *recoverer) whyKept() string {
	switch f := r.facts; {
	case f.Unprovable:
		return whyUnprovable
	case f.Written || f.Evidence != nil && !f.Evidence.Untouched:
		return whyWritten
	case f.Resyncs:
		return "its commit is the only record of its --resync"
	}
	return "its destination has lost or completed the records of the run"
}
