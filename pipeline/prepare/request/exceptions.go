package request

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// Exceptions holds what a command has decided about single tables after earlier attempts to export
// them. The maps are keyed by Table.Name.
type Exceptions struct {
	Copies    map[string]bool      // the tables whose earlier rows are read again
	Postponed map[string]Postponed // the tables that are left out, so that the others can commit

	CannotMigrate CannotMigrate

	// For copies in steps.
	Paused     map[string]error // the failures of unfinished copies; their tables only follow the log
	NotInPlace NotInPlace

	// BacksOff also leaves out the postponed tables whose time for another attempt has not come.
	BacksOff bool

	Waiting Waiting
}

// Postponed is the failure of a table that is left out.
type Postponed struct {
	Err     error
	Backoff time.Duration // how long later runs wait before they try the table again
}

// NeedCopies is the error of an attempt that has found the exported rows of some tables to be
// stale. It lists each Table.Name.
type NeedCopies []string

func (NeedCopies) Error() string { return "a table has to be read again" }

// NotInPlace says why the mirrors of some tables cannot keep their rows during a copy in steps. It is also
// the error of the attempt that finds this out.
type NotInPlace map[string]string

func (NotInPlace) Error() string { return "a table has to be copied in one step" }

// Unwrap asks for new copies of the tables.
func (n NotInPlace) Unwrap() error { return NeedCopies(slices.Sorted(maps.Keys(n))) }

// CannotMigrate has the tables whose mirrors have refused to repeat a migration. It is also the error of
// the attempt that finds this out.
type CannotMigrate map[string]bool

func (CannotMigrate) Error() string { return "a mirror cannot repeat a migration" }

// Unwrap asks for new copies of the tables.
func (c CannotMigrate) Unwrap() error { return NeedCopies(slices.Sorted(maps.Keys(c))) }

// Replan decides which tables the next attempt copies again or postpones. failure is the error of
// the last attempt, and reading is how long its run has read rows. changed is false if there is no
// new exception and no lock to wait for, so that another attempt would be the same.
func (ts *Tables) Replan(failure error, reading time.Duration) (next Exceptions, changed bool) {
	last := ts.Root.Exceptions
	next = Exceptions{Copies: map[string]bool{}, Postponed: map[string]Postponed{}, BacksOff: last.BacksOff}
	maps.Copy(next.Postponed, last.Postponed)
	next.Paused = maps.Collect(maps.All(last.Paused))
	next.NotInPlace = maps.Collect(maps.All(last.NotInPlace))
	next.Waiting = last.Waiting
	next.Waiting.Pause = 0

	whole, _ := errors.AsType[NotInPlace](failure)
	maps.Copy(next.NotInPlace, whole)

	refused, _ := errors.AsType[CannotMigrate](failure)
	next.CannotMigrate = maps.Collect(maps.All(last.CannotMigrate))
	maps.Copy(next.CannotMigrate, refused)

	stale, _ := errors.AsType[NeedCopies](failure)
	for _, name := range stale {
		next.Copies[name] = true
		delete(next.Paused, name)
	}

	for name, err := range ts.failuresByTable(failure) {
		t := ts.named(name)
		job, facts := ts.describeFailure(name, t, err)
		switch tablechange.Recover(job, facts) {
		case tablechange.Copy:
			message.Warnf("copying_again", "copying the table again, because its log has a change that cannot be exported").
				Log(t.Log, "error", err)
			next.Copies[name] = true
			delete(next.Paused, name)
		case tablechange.Pause:
			next.Paused[name] = err
		case tablechange.Wait:
			next.Waiting.extend(t, facts.Wait, err)
		case tablechange.Postpone:
			warnOfCopy(t, facts)
			delete(next.Paused, name)
			next.Postponed[name] = Postponed{Err: err, Backoff: tablechange.Backoff(ts.readingTimeOf(t, reading))}
		}
	}

	// Once another table is postponed, forget the earlier copies, which may have been needed only
	// for the sake of that table.
	if len(next.Postponed) > len(last.Postponed) {
		return next, true
	}

	maps.Copy(next.Copies, last.Copies)
	changesSteps := len(next.Paused) > len(last.Paused) || len(next.NotInPlace) > len(last.NotInPlace)
	changesCopies := len(next.Copies) > len(last.Copies) || len(next.CannotMigrate) > len(last.CannotMigrate)
	return next, changesSteps || changesCopies || next.Waiting.Pause > 0
}

// MayReplan reports whether a failure could lead to exceptions.
func (req *Request) MayReplan(failure error) bool {
	return req.Plan.Follow && tablename.Errors(failure) != nil
}

// failuresByTable returns the parts of a failure that belong to single tables, by Table.Name. An
// unavailable server and a lost race belong to no table, whichever one has met them.
func (ts *Tables) failuresByTable(failure error) map[string]error {
	code := outcome.CodeOf(failure)
	isLasting := slices.Contains([]outcome.Code{outcome.Usage, outcome.BadData, outcome.Locked, outcome.NeedsIntervention}, code)
	isLasting = isLasting || errors.Is(failure, tableset.ErrLocked)
	if !isLasting || errors.Is(failure, stage.ErrOvertaken) {
		return nil
	}

	// An error may name a table by its destination, which ts.Of resolves. A part without an exit
	// code inherits the code of the whole failure.
	parts := map[string][]error{}
	for _, e := range tablename.Errors(failure) {
		name := e.Table
		if t := ts.Of(e); t != nil {
			name = t.Name
		}
		var part error = e
		if _, hasCode := errors.AsType[*outcome.Failure](e); !hasCode {
			part = outcome.Fail(code, nil, e).Because(cause.Unexportable)
		}
		parts[name] = append(parts[name], part)
	}

	failures := map[string]error{}
	for name, errs := range parts {
		failures[name] = outcome.Combine(errs)
	}

	// A job's only table has the name "". An error about a column belongs to that table even if it
	// names no table.
	data, isBadData := errors.AsType[*format.DataError](failure)
	if isBadData && data.Column != "" && ts.named("") != nil {
		failures[""] = failure
	}

	return failures
}

// named returns the run's table with the given name, or nil.
func (ts *Tables) named(name string) *Table {
	if i := slices.IndexFunc(ts.All, func(t *Table) bool { return t.Name == name }); i >= 0 {
		return ts.All[i]
	}
	return nil
}

// describeFailure collects the facts for tablechange.Recover. t is nil if the table failed before it
// was listed.
func (ts *Tables) describeFailure(name string, t *Table, err error) (tablechange.Job, tablechange.Failure) {
	copies := t == nil || t.Joins || t.Copied
	f := tablechange.Failure{
		Alone:  !ts.Root.Plan.ManyTables(),
		New:    len(ts.Known) > 0 && !IsFollowed(ts.Known[name]),
		Locked: isLockFailure(err),
		Wait:   ts.lockWait(t),
	}

	if t != nil && t.Unfinished {
		f.Unfinished = true
		f.Paused = ts.Root.Exceptions.Paused[name] != nil
	}

	// A copy gets past a bad value in the log of changes, unless the source still has the value.
	data, isBadData := errors.AsType[*format.DataError](err)
	readsSlice := f.Unfinished && !f.Paused
	readsOnlyLog := !copies && !readsSlice && ts.SourceHolds != nil
	if isBadData && readsOnlyLog && ts.Root.Plan.Follow {
		f.BadChange = outcome.CodeOf(err) == outcome.BadData && !ts.SourceHolds(t, data)
	}

	return tablechange.JobOf(ts.Root.Plan, copies), f
}

// readingTimeOf estimates how much of a run's reading time was spent on t. It divides the time
// among the tables that are read in full, by their sizes. It returns 0 if t is nil or is read only
// from its position on.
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

// Advise returns the failure that has stopped a command. It adds the advice to set on_table_error
// to postpone if that would let the other tables commit.
func (ts *Tables) Advise(failure error) error {
	p := ts.Root.Plan
	if !p.Follow || !p.ManyTables() || p.PostponeTables {
		return failure
	}

	// Suggest the setting only if it is valid for this job, and single tables have failed.
	p.PostponeTables = true
	if p.CheckModes(ts.Root.Key, ts.Root.Again) != nil || len(ts.failuresByTable(failure)) == 0 {
		return failure
	}

	// The failure may end with lines to paste into a job file. The blank line sets the advice
	// apart.
	return outcome.Failf(outcome.CodeOf(failure), outcome.FailedResult(failure).Next,
		"%w\n\nTo let the other tables commit while one fails, add %s",
		failure, advice.Value("on_table_error", "postpone")).Because(outcome.ReasonOf(failure))
}
