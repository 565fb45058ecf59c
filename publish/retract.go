package publish

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A table that is written in steps can reject a row after the decision. Such tables are therefore
// published before all other sinks, and a rejected run is suspended. Retracting it takes three steps,
// which any process can finish:
//
//  1. The receipt of an incomplete table is made final. Now no sink can receive more of the run.
//  2. The other tables follow, and the remaining staged data is deleted.
//  3. The mark is replaced by a tombstone, so that the key or position is as it was before the run.

// ErrRetracted reports that a run's decision was taken back. A new run can export its rows.
var ErrRetracted = errors.New(string(cause.Retracted))

// Table is a sink at which a decided run is applied in steps.
type Table struct {
	features.Retractor
	Sink    int
	Handles []runstate.Handle // in source order
}

// Tables returns those sinks of a decided run.
func (s *Settler) Tables() (tables []Table) {
	bySink := inSourceOrder(s.state())
	for i, sink := range s.Sinks {
		if retractor := features.Of(sink).Retractor; retractor != nil {
			if handles := bySink[i]; len(handles) > 0 {
				tables = append(tables, Table{retractor, i, handles})
			}
		}
	}
	return tables
}

func (s *Settler) atTable(h runstate.Handle) bool {
	return features.Of(s.Sinks[h.Sink]).Retractor != nil
}

// series names the exports that repeat a run after it was retracted.
func series(b *runstate.Begun) string {
	if b.Key == "" && b.Position == nil { // each such export has a sequence of its own
		return fmt.Sprintf("job %q %d", b.Job, b.Again)
	}
	return fmt.Sprintf("key %q %d", b.MarkKey(), b.Again)
}

// inherit lets the run skip the rows that a retracted run of its series has written to a table.
func (s *Settler) inherit(ctx context.Context, table features.Retractor, handles []runstate.Handle) error {
	skipped, err := table.Inherit(ctx, handles, series(s.state().Begun), s.Repeat)
	if err == nil && skipped > 0 {
		message.Warnf("recovering", "skipping the first rows, which the earlier run of this export has written").
			Log(s.Log, "rows", skipped, "destination", handles[0].Place)
	}
	return err
}

// Suspend suspends the run at each of its tables.
func (s *Settler) Suspend(ctx context.Context) error {
	for _, t := range s.Tables() {
		if err := t.Suspend(ctx, t.Handles); err != nil {
			return fmt.Errorf("release %s: %w", s.state().Begun.Sinks[t.Sink].To, err)
		}
	}
	return nil
}

// Retractable reports whether a suspended run has reached only its tables, and its mark can be replaced.
func (s *Settler) Retractable(ctx context.Context) (bool, error) {
	b := s.state().Begun
	if b.MarkKey() == "" || len(s.state().Resolved) > 0 || features.Of(s.key().Home()).NoteReplacer == nil {
		return false, nil
	}
	for i, sink := range s.markedRowSinks {
		if trace, err := TraceAt(ctx, sink, b); err != nil || trace != NoTrace && s.Sinks[i].Identity() != s.key().Home().Identity() {
			return false, err
		}
	}
	for h := range s.state().Kept() { // earlier releases did not publish tables first
		if s.atTable(h) {
			continue
		}
		if e, err := s.at(h.Sink).inspect(ctx, h); err != nil || e.State == stage.Published || s.state().Finished[h.ID()] {
			return false, err
		}
	}
	return true, nil
}

// Retract ends a run that is suspended at the incomplete table first, or whose retraction has begun
// there. It returns ErrRetracted.
func (s *Settler) Retract(ctx context.Context, first Table) error {
	b := s.state().Begun
	isIncomplete := func(standing features.Standing) bool { return !standing.Complete }
	if err := first.Finalize(ctx, b.Run, isIncomplete); err != nil {
		return err
	}
	if err := first.Retract(ctx, b.Run, series(b)); err != nil {
		return err
	}
	if err := s.Suspend(ctx); err != nil {
		return err
	}
	for _, t := range s.Tables() {
		if err := t.Retract(ctx, b.Run, series(b)); err != nil {
			return err
		}
	}
	for _, h := range s.state().Outstanding() {
		if s.atTable(h) {
			continue // end sweeps its spool
		}
		if err := errors.Join(s.abortReplaced(ctx, h), s.Sinks[h.Sink].Abort(ctx, h)); err != nil {
			return fmt.Errorf("delete the staged data in %s: %w", b.Sinks[h.Sink].To, err)
		}
	}
	return s.endRetracted(ctx, fence{})
}

// endRetracted puts a tombstone in the place of the run's mark, and ends the run. It returns ErrRetracted.
func (s *Settler) endRetracted(ctx context.Context, tombstone fence) error {
	if err := s.removeMark(ctx, tombstone); err != nil {
		return fmt.Errorf("retract the commit record: %w", err)
	}
	if err := s.end(ctx, runstate.Ended{Outcome: runstate.Done, Superseded: true, Warnings: []string{runstate.WhyRetracted}}); err != nil {
		return err
	}
	return ErrRetracted
}

// removeMark deletes the copies of the run's mark, replaces it by a tombstone and releases its claims.
func (s *Settler) removeMark(ctx context.Context, tombstone fence) error {
	q, b := s.key().own(), s.state().Begun
	name := q.name(b.Slot)
	for h := range s.state().Kept() {
		if remover := features.Of(s.Sinks[h.Sink]).Directory; h.As != "" && remover != nil {
			if err := remover.Remove(ctx, name); err != nil {
				return err
			}
		}
	}
	old, err := q.home.Note(ctx, name)
	if err != nil {
		return err
	}
	if mark, err := readMark(name, old, nil); err == nil && mark.Run == b.Run {
		tombstone.Run = b.Run
		data, _ := json.Marshal(q.complete(tombstone)) // it has only plain values
		if err := features.Of(q.home).NoteReplacer.ReplaceNote(ctx, name, old, append(data, '\n')); err != nil {
			return err
		}
	}
	return s.fenceSlot(ctx)
}

// untilInterrupt returns a context that ends once Interrupt and Stop are closed. A user who stops a run
// that waits for a lock does not want it to write once the lock is free.
func (s *Settler) untilInterrupt(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		for _, closed := range []<-chan struct{}{s.Interrupt, s.Stop} {
			select {
			case <-closed:
			case <-ctx.Done():
			}
		}
		cancel()
	}()
	return ctx, cancel
}

// publishTables applies the run at its tables. If one fails, it returns that table's handles and
// errors, and the other sinks must wait.
func (s *Settler) publishTables(ctx context.Context, outstanding []runstate.Handle) (held []runstate.Handle, failed map[int]error) {
	ctx, cancel := s.untilInterrupt(ctx)
	defer cancel()

	tables := slices.DeleteFunc(slices.Clone(outstanding), func(h runstate.Handle) bool { return !s.atTable(h) })
	if len(s.state().Begun.Streams) > 0 {
		return s.publishMembers(ctx, tables)
	}
	failed = s.publishGroups(ctx, tables)
	return slices.DeleteFunc(tables, func(h runstate.Handle) bool {
		err, tried := failed[h.Sink]
		return tried && err == nil
	}), failed
}
