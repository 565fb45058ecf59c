package capture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// freshness maintains the features.FreshnessTable of a job's SQL destinations, for one attempt.
//
// The table is written outside the mirrors' transaction. It stays true across a crash because a time is
// published after the commit that reaches it, and withdrawn before a commit that would make it false.
type freshness struct {
	job  *position.Job
	from position.Start

	tables  []*request.Table                  // all that the window has read, with or without changes
	claims  map[*request.Table]map[string]int // the takeovers of the mirrors that the job owns, by address
	damaged []*request.Table                  // their mirrors have lost rows that the job had written
}

// tableState is what a write says about the mirrors of one table.
type tableState struct {
	ref    string
	sinks  []plan.Sink    // in the order of the job's own
	claims map[string]int // nil if the attempt has left the table out
	state  features.MirrorState
	until  time.Time
}

func (f *freshness) stateOf(t *request.Table, state features.MirrorState) tableState {
	return tableState{ref: t.Listed.Ref, sinks: t.Plan.RowSinks(), claims: f.claims[t], state: state}
}

// withdrawCopies withdraws the times of the tables that the run leaves partly copied, or whose mirrors
// may not have the rows that the stored time refers to. Any other copy keeps those until it commits.
func (f *freshness) withdrawCopies(ctx context.Context) error {
	var copied []*request.Table
	for _, t := range f.tables {
		startsOver := t.Joins || t.Resynced && t.Copied
		if startsOver || isUnderWay(t.Copy) {
			copied = append(copied, t)
		}
	}
	return f.withdraw(ctx, copied)
}

// withdraw marks tables as incomplete until the job's next commit. The run must not go on after an
// error. A role that may not write the table only gets a warning.
func (f *freshness) withdraw(ctx context.Context, tables []*request.Table) error {
	var states []tableState
	for _, t := range tables {
		states = append(states, f.stateOf(t, features.MirrorIncomplete))
	}

	for i, sink := range f.job.Expanded().RowSinks() {
		err := f.write(ctx, sink, f.rowsAt(i, f.from.Slot, states))
		if errors.Is(err, stage.ErrRefused) {
			message.Warnf("not_recorded", "%s", err.Error()).Log(f.job.Log, "destination", sink.To)
		} else if err != nil {
			return outcome.DestinationFailure(sink.To, err)
		}
	}
	return nil
}

// publish writes the state of all tables once the destinations have a window. absent has the records of
// the tables that the window has left out, and nextSlot is where the job commits next.
func (f *freshness) publish(ctx context.Context, w changes.Window, absent []plan.TableRecord, nextSlot int) {
	states := f.absentStates(absent)
	for _, t := range f.tables {
		s := f.stateOf(t, features.MirrorFollowing)
		switch {
		case t.Copy.Phase == plan.CopyWaiting:
			s.state = features.MirrorWaiting
		case isUnderWay(t.Copy):
			s.state = features.MirrorIncomplete
		case w.More:
			s.state = features.MirrorCatchingUp
			s.until = w.CompleteUntil
		default:
			s.until = w.CompleteUntil
		}
		states = append(states, s)
	}

	// A failure only leaves the times behind. A restricted role would be refused in every run, so only
	// withdraw warns of that.
	for i, sink := range f.job.Expanded().RowSinks() {
		err := f.write(ctx, sink, f.rowsAt(i, nextSlot, states))
		if errors.Is(err, features.ErrNeedsAdministrator) {
			f.job.Log.Debug(err.Error(), "destination", sink.To)
		} else if err != nil {
			message.Warnf("not_recorded", "%s", err.Error()).Log(f.job.Log, "destination", sink.To)
		}
	}
}

// absentStates describes the tables that a window has left out.
func (f *freshness) absentStates(absent []plan.TableRecord) (states []tableState) {
	j := f.job
	planner := tableset.Planner{Plan: j.Plan, Key: j.Key, Run: j.Run, Backend: j.Catalog.Backend}
	selects := j.Plan.TableSelector()

	for _, r := range absent {
		s := tableState{ref: r.Table, sinks: planner.SinksOf(tableset.Table{Name: r.TableName(), Ref: r.Table})}
		_, isForeign := errors.AsType[*foreignMirror](j.Exceptions.Postponed[r.Table].Err)
		switch {
		case isForeign:
			s.state = features.MirrorIncomplete
		case r.Postponed != nil:
			s.state = features.MirrorPostponed
		case selects(r) && r.PartitionOf == "":
			s.state = features.MirrorMissing
		default:
			s.state = features.MirrorExcluded
		}
		states = append(states, s)
	}
	return states
}

// rowsAt returns the rows for one of the job's sinks. If two tables have the same mirror, as an excluded
// one and its replacement may, the later one counts. The rows are sorted, so that writers cannot deadlock.
func (f *freshness) rowsAt(sink, nextSlot int, states []tableState) []features.Freshness {
	mirrorsByDefault := outline.TableSinks(f.job.Plan)[sink].Mirrors()

	rows := map[string]features.Freshness{}
	for _, s := range states {
		if len(s.sinks) == 0 { // the destination cannot have a table of its name
			continue
		}
		to := s.sinks[sink].To
		isMirror := s.sinks[sink].Mirrors()
		takeovers := s.claims[to] // a new mirror has no entry
		if s.claims == nil {      // the sinks of a table that is left out have only their addresses
			isMirror = mirrorsByDefault
			takeovers = features.Unclaimed
		}
		if !isMirror {
			continue
		}

		rows[to] = features.Freshness{
			To:            to,
			Job:           f.job.Plan.Name,
			SourceTable:   s.ref,
			State:         s.state,
			CompleteUntil: s.until,
			Sequence:      runstate.DigestOf([]byte(f.from.Sequence)), // which is not plain text
			Revision:      revisionOf(nextSlot, s.state),
			Takeovers:     takeovers,
		}
	}
	return slices.SortedFunc(maps.Values(rows), func(a, b features.Freshness) int { return strings.Compare(a.To, b.To) })
}

// revisionOf orders the writes of a job. Between two commits, the states that advance a table's time come
// first, so that a stalled process cannot restore a time which a later run has withdrawn.
func revisionOf(nextSlot int, state features.MirrorState) int {
	if state == features.MirrorFollowing || state == features.MirrorCatchingUp {
		return 2 * nextSlot
	}
	return 2*nextSlot + 1
}

// write stores rows at one of the job's sinks, if its backend has such a table.
func (f *freshness) write(ctx context.Context, sink plan.Sink, rows []features.Freshness) error {
	backend, _ := f.job.Catalog.Backend(sink.To) // the job has been validated
	writer, ok := backend.Tables.(features.FreshnessWriter)
	if !ok || len(rows) == 0 || f.job.Ledger.ReadOnly {
		return nil
	}

	if err := writer.WriteFreshness(ctx, f.job.Ledger.Sinks.Localize(sink.Place()), rows); err != nil {
		return fmt.Errorf("cannot update %s: %w", features.FreshnessTable, err)
	}
	return nil
}
