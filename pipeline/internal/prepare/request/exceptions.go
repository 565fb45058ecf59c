package request

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// Exceptions is what a command has decided about single tables, by Name, after earlier attempts to export them.
type Exceptions struct {
	Copies    map[string]bool      // their earlier rows are read again
	Postponed map[string]Postponed // they are left out
	// BacksOff also leaves out the postponed tables whose time for another attempt has not come.
	BacksOff bool
}

// Postponed is the failure of a table that is left out.
type Postponed struct {
	Err     error
	Backoff time.Duration
}

// NeedCopies ends an attempt that has found the earlier rows of some tables stale. It has their Names.
type NeedCopies []string

func (NeedCopies) Error() string { return "a table has to be read again" }

// Replan takes the failure of an attempt, and the time for which its run has read rows. It returns the
// exceptions for the next attempt, or false if they would be the same.
func (ts *Tables) Replan(failure error, reading time.Duration) (next Exceptions, changed bool) {
	last := ts.Root.Exceptions
	next = Exceptions{Copies: map[string]bool{}, Postponed: map[string]Postponed{}, BacksOff: last.BacksOff}
	maps.Copy(next.Postponed, last.Postponed)
	stale, _ := errors.AsType[NeedCopies](failure)
	for _, name := range stale {
		next.Copies[name] = true
	}
	for name, err := range ts.failuresByTable(failure) {
		t := ts.named(name)
		switch ts.recovery(name, t, err) {
		case tablechange.Copy:
			t.Log.Warn("copying the table again, because its log has a change that cannot be exported", "error", err)
			next.Copies[name] = true
		case tablechange.Postpone:
			next.Postponed[name] = Postponed{Err: err, Backoff: tablechange.Backoff(ts.readingTimeOf(t, reading))}
		}
	}
	if len(next.Postponed) > len(last.Postponed) { // the earlier copies may have been only for its sake
		return next, true
	}
	maps.Copy(next.Copies, last.Copies)
	return next, len(next.Copies) > len(last.Copies)
}

// MayReplan reports whether a failure could lead to exceptions.
func (req *Request) MayReplan(failure error) bool {
	return req.Plan.Follow && tablename.Errors(failure) != nil
}

// failuresByTable returns the parts of a failure that belong to single tables. An unavailable server and a
// lost race belong to none, whichever table has met them.
func (ts *Tables) failuresByTable(failure error) map[string]error {
	code := outcome.CodeOf(failure)
	isLasting := slices.Contains([]outcome.Code{outcome.Usage, outcome.BadData, outcome.Locked, outcome.NeedsIntervention}, code)
	isLasting = isLasting || errors.Is(failure, tableset.ErrLocked)
	if !isLasting || errors.Is(failure, stage.ErrOvertaken) {
		return nil
	}
	parts := map[string][]error{}
	for _, e := range tablename.Errors(failure) {
		name := e.Table
		if t := ts.Of(e); t != nil {
			name = t.Name
		}
		var part error = e
		if _, hasCode := errors.AsType[*outcome.Failure](e); !hasCode {
			part = outcome.Fail(code, "", e)
		}
		parts[name] = append(parts[name], part)
	}
	failures := map[string]error{}
	for name, errs := range parts {
		failures[name] = outcome.Combine(errs)
	}
	data, isBadData := errors.AsType[*format.DataError](failure)
	if isBadData && data.Column != "" && ts.named("") != nil {
		failures[""] = failure
	}
	return failures
}

// named returns a table of the run, or nil.
func (ts *Tables) named(name string) *Table {
	if i := slices.IndexFunc(ts.All, func(t *Table) bool { return t.Name == name }); i >= 0 {
		return ts.All[i]
	}
	return nil
}

// recovery asks the planner about a failed table. t is nil if it has failed before it was listed.
func (ts *Tables) recovery(name string, t *Table, err error) tablechange.Action {
	copies := t == nil || t.Joins || t.Copied
	f := tablechange.Failure{
		Alone: !ts.Root.Plan.ManyTables(),
		New:   len(ts.Known) > 0 && !IsFollowed(ts.Known[name]),
	}
	data, isBadData := errors.AsType[*format.DataError](err)
	readsOnlyLog := !copies && ts.SourceHolds != nil
	if isBadData && readsOnlyLog && ts.Root.Plan.Follow {
		f.BadChange = outcome.CodeOf(err) == outcome.BadData && !ts.SourceHolds(t, data)
	}
	return tablechange.Recover(tablechange.JobOf(ts.Root.Plan, copies), f)
}

// readingTimeOf estimates how much of a run's time it has spent on reading all of a table, which may be nil.
func (ts *Tables) readingTimeOf(t *Table, reading time.Duration) time.Duration {
	readsAll := func(t *Table) bool { return t.Joins || t.Copied || t.Range == nil }
	if t == nil || !readsAll(t) {
		return 0
	}
	var total int64
	for _, other := range ts.All {
		if readsAll(other) {
			total += max(other.Listed.Bytes, 1)
		}
	}
	return time.Duration(float64(reading) * float64(max(t.Listed.Bytes, 1)) / float64(total))
}

// Advise adds to the failure that has stopped a command the option that would let the other tables commit.
func (ts *Tables) Advise(failure error) error {
	p := ts.Root.Plan
	if !p.Follow || !p.ManyTables() || p.PostponeTables {
		return failure
	}
	p.PostponeTables = true
	if p.CheckModes(ts.Root.Key, ts.Root.Again) != nil || len(ts.failuresByTable(failure)) == 0 {
		return failure
	}
	// The blank line ends any lines for a job file.
	return outcome.Failf(outcome.CodeOf(failure), outcome.FailedResult(failure).Next,
		"%w\n\nTo let the other tables commit while one fails, add %s",
		failure, advice.Value("on_table_error", "postpone"))
}
