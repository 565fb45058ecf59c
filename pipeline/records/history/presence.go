package history

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Presence is what a ledger's sinks show of a committed run.
type Presence struct {
	Losses
	// Interrupted means that a sink has the commit, but shows no end of the run.
	Interrupted bool

	traces []publish.Trace // how far the run has come at each of the ledger's open sinks
}

// Finished reports whether a sink shows the run's end, which follows its publication at every sink.
func (p Presence) Finished() bool {
	return !p.Interrupted && slices.ContainsFunc(p.traces, func(t publish.Trace) bool { return t > publish.Committed })
}

// Builds reports whether a run adds to the output of its predecessor, as an incremental run or a
// later checkpoint of an export does. A sink must not receive such a run without the predecessor.
func Builds(b *runstate.Begun) bool {
	if h := outline.History(b); h == nil || h.Moved || b.Follows == "" {
		return false
	}
	return b.Position != nil || b.Continues()
}

// LastRows returns the latest run with rows that a commit's output or position relies on, or "".
func LastRows(s *runstate.State) runstate.Token {
	h := outline.History(s.Begun)
	switch {
	case s.Rows() > 0:
		return s.Begun.Run
	case s.Totals().Rows > 0 || h == nil:
		// An earlier checkpoint of the export had rows, or the plan does not record which run had.
		return s.Begun.Follows
	default:
		return h.LastRows
	}
}

// Presence looks for a committed run at the sinks, ignoring those that it did not write to.
func (l *Ledger) Presence(ctx context.Context, s *runstate.State) (p Presence, err error) {
	b := s.Begun
	defer func() {
		if err != nil {
			err = fmt.Errorf("look for the output of run %s: %w", b.Export(), err)
		}
	}()

	// First find out whether the run has ended anywhere, since that decides what a missing trace
	// means.
	journal := l.Store.Entry(b.Job, b.Run)
	ended := !journal.Open() && !journal.View.State.Undone()
	p.traces = make([]publish.Trace, len(l.Open))

	for i, sink := range l.Open {
		if !Wrote(b, sink) {
			continue
		}
		p.traces[i], err = publish.TraceAt(ctx, sink, b)
		if err != nil {
			return p, err
		}
		ended = ended || p.traces[i] > publish.Committed
	}

	// Then interpret each sink's trace.
	for i, sink := range l.Open {
		if !Wrote(b, sink) {
			continue
		}
		state, err := p.stateAt(ctx, sink, &p.traces[i], s, ended)
		if err == nil {
			err = l.keepEvidence(ctx, sink, LastRows(s), state == Dropped)
		}
		if err != nil {
			return p, err
		}
		if state != Present {
			p.Losses = append(p.Losses, l.lossAt(l.Plans[i], state))
		}
	}

	if p.Interrupted || !s.Final() {
		p.Losses.markRollbacksPartial()
	}
	return p, nil
}

// markRollbacksPartial records that each rollback may have left some of the export's rows.
func (all Losses) markRollbacksPartial() {
	for i := range all {
		if all[i].State == RolledBack {
			all[i].State = RolledBackInPart
		}
	}
}

// stateAt interprets a run's trace at a sink. ended says that the journal or any sink shows the
// run's end. stateAt may refresh *trace, and sets p.Interrupted if the run has not ended at this
// sink.
func (p *Presence) stateAt(ctx context.Context, sink *features.Sink, trace *publish.Trace, s *runstate.State, ended bool) (_ State, err error) {
	b := s.Begun

	// A live run may have reached the sink and ended since the trace was read, so read it again.
	if ended && *trace == publish.NoTrace {
		*trace, err = publish.TraceAt(ctx, sink, b)
		if err != nil {
			return Present, err
		}
	}

	// Runs of older releases, whose plans have no history, left only the manifest. A consumer may
	// take that from a directory, so its absence proves nothing there.
	leavesTrace := outline.History(b) != nil || sink.Stager != nil
	switch {
	case *trace == publish.Deleted:
		return Present, nil // the output was deleted on purpose
	case *trace == publish.NoTrace && ended && leavesTrace:
		return Restored, nil
	case *trace == publish.NoTrace && Builds(b):
		// The run may not have come this far yet, but its predecessor must have.
		if before, err := publish.EndAt(ctx, sink, b.Follows); before == publish.NoTrace || err != nil {
			return Restored, err
		}
	}

	// An unfinished run also needs the earlier rows that it adds to.
	if *trace <= publish.Committed {
		p.Interrupted = p.Interrupted || leavesTrace
		if state, err := tableState(ctx, sink, predecessorRows(b)); state != Present || err != nil {
			return state, err
		}
	}
	return tableState(ctx, sink, LastRows(s))
}

// Seal adds the done notes that a finished run lacks, as runs of older releases do. A done note
// shows the run's end even after a consumer has taken the manifest. p must come from this ledger.
func (l *Ledger) Seal(ctx context.Context, p Presence, b *runstate.Begun, result runstate.Outcome) error {
	for i, sink := range l.Open {
		if p.traces[i] < publish.Finished && Wrote(b, sink) {
			if err := publish.PutDone(ctx, sink, b.Run, result); err != nil {
				return err
			}
		}
	}
	return nil
}

// Latest returns what the sinks show of last, the latest commit record of a key. It also reports a
// loss if later commit records have disappeared.
func (l *Ledger) Latest(ctx context.Context, key publish.Key, last *publish.Mark) (Presence, error) {
	p, err := l.Presence(ctx, last.State())
	if err != nil {
		return p, err
	}

	later, err := l.LostAfter(ctx, key, last)
	p.Losses = append(p.Losses, later...)
	return p, err
}

// LostAfter detects that a key's home, the sink that stores its commit records, was restored from a
// backup. It returns a loss for the home if another sink has seen a commit after last. last is the
// home's latest record, or nil if it has none.
func (l *Ledger) LostAfter(ctx context.Context, key publish.Key, last *publish.Mark) (Losses, error) {
	var run runstate.Token
	if last != nil {
		run = last.Run
	}

	isHome := func(sink *features.Sink) bool { return sink.Identity() == key.Home().Identity() }
	for _, sink := range l.Open {
		if isHome(sink) {
			continue
		}
		later, err := key.After(ctx, sink, run)
		if err != nil {
			return nil, err
		}
		if len(later) == 0 {
			continue
		}

		// Nothing is lost if another process has committed since last was read, or if the position
		// has moved to another sequence.
		tail, err := key.Tail(ctx)
		committedSince := tail.Mark != nil && tail.Mark.Run != run
		if err != nil || committedSince {
			return nil, err
		}
		_, _, err = key.Holder(ctx, tail, features.Sinks(l.Open))
		if errors.Is(err, publish.ErrMoved) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}

		// Nor is anything lost if the later commits were taken back before they had any effect.
		unapplied, err := key.Unapplied(ctx, tail)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(later, func(m *publish.Manifest) bool { return !unapplied[m.Run] }) {
			continue
		}

		return Losses{l.lossAt(l.Plans[slices.IndexFunc(l.Open, isHome)], Restored)}, nil
	}
	return nil, nil
}

// tableLosses looks for a run's rows at the sinks of one of many tables, which it opens and closes.
// written has the identities of the sinks that the run wrote to.
func (l *Ledger) tableLosses(ctx context.Context, rows []plan.Sink, written []string, run runstate.Token) (Losses, error) {
	table, err := l.OpenMember(ctx, rows)
	defer table.Release()
	if err != nil {
		return nil, err
	}

	return table.MemberLosses(ctx, written, run, nil)
}

// MemberLosses looks for a run's rows at the ledger's sinks, which must be those of one of many
// tables. A sink counts as Replaced if it is absent or its identity is not in written, unless a cleanup
// by age explains that. Unless columns is nil, mirrors are also compared with the columns that their last commit has written.
func (l *Ledger) MemberLosses(ctx context.Context, written []string, run runstate.Token, columns *MirrorColumns) (losses Losses, err error) {
	for _, s := range l.Absent {
		isCleaned, err := l.wasCleanedUp(ctx, s, run)
		if err != nil {
			return nil, outcome.DestinationFailure(s.To, err)
		}

		if !isCleaned {
			losses = append(losses, l.lossAt(s, Replaced))
		}
	}

	for i, sink := range l.Open {
		isSame := slices.Contains(written, sink.Identity())
		if !isSame {
			isSame, err = l.wasCleanedUp(ctx, l.Plans[i], run)
		}

		state := Replaced
		if isSame && err == nil {
			state, err = tableState(ctx, sink, run)
		}
		if err == nil {
			err = l.keepEvidence(ctx, sink, run, state == Dropped)
		}

		loss := l.lossAt(l.Plans[i], state)
		if err == nil && state == Present {
			loss.Detail, err = l.alteration(ctx, i, run, columns)
		}
		if err != nil {
			return nil, outcome.DestinationFailure(l.Plans[i].To, err)
		}

		if loss.Detail != "" {
			loss.State = Altered
		}
		if loss.State != Present {
			losses = append(losses, loss)
		}
	}
	return losses, nil
}

// LostPredecessor reports whether a table has lost the rows that a run adds to. It is for a run that
// has not finished, whose own rows would hide that.
func LostPredecessor(ctx context.Context, tables []*features.Sink, b *runstate.Begun) (bool, error) {
	run := predecessorRows(b) // once, because the plan grows with the number of tables
	for _, table := range tables {
		if state, err := tableState(ctx, table, run); state != Present || err != nil {
			return err == nil, err
		}
	}
	return false, nil
}

// predecessorRows returns the latest earlier run with rows that a run adds to, or "".
func predecessorRows(b *runstate.Begun) runstate.Token {
	switch {
	case !Builds(b):
		return ""
	case b.Continues():
		return b.Follows
	}
	return outline.History(b).LastRows
}
