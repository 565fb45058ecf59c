package request

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// A postponed table is left out of a run after a failure, so that the other tables can commit. The
// commit passes the table's record on as it was, with a plan.Postponement added.

// postpone removes the postponed tables from planned, and returns their records. These are the
// tables that have failed in this command. With Exceptions.BacksOff, tables that failed earlier may
// also be left waiting. If no table remains, it returns the failures as an error.
func (ts *Tables) postpone(planned *tableset.Planned) (records []plan.TableRecord, _ error) {
	req := ts.Root
	now := req.Retry.Now().UTC().Truncate(time.Second)
	failed := req.Exceptions.Postponed
	backsOff := req.Exceptions.BacksOff && !ts.backoffEnds(now)

	// rest collects the tables that have not failed in this command. Each is either due or waiting.
	var rest, due []tableset.Request
	var waiting []plan.TableRecord
	for _, r := range planned.Tables {
		record, known := ts.Known[r.Table.Ref]
		if failure, ok := failed[r.Table.Ref]; ok {
			record = identify(record, r.Table)
			record.Postponed = failure.record(record.Postponed, !known, now)
			records = append(records, record)
			continue
		}

		rest = append(rest, r)
		if p := record.Postponed; p != nil && p.RetryAt.After(now) && backsOff {
			waiting = append(waiting, record)
		} else {
			due = append(due, r)
		}
	}

	// If no table is due, try the waiting tables instead of running without any.
	planned.Tables = rest
	if len(due) > 0 {
		planned.Tables = due
		records = append(records, waiting...)
	}

	// The problems of a table that is left out must not stop the run.
	isLeftOut := map[string]bool{}
	for _, r := range records {
		isLeftOut[r.Table] = true
	}
	planned.Problems = slices.DeleteFunc(planned.Problems, func(err error) bool {
		e, ok := errors.AsType[*tablename.Error](err)
		return ok && isLeftOut[e.Table]
	})

	if len(planned.Tables) > 0 {
		return records, nil
	}

	var problems []error
	for _, r := range records {
		problems = append(problems, failed[r.Table].Err)
	}
	return records, outcome.Combine(problems)
}

// backoffEnds reports whether any postponed table has waited long enough. All postponed tables are
// then tried, since a foreign key may let them return only together.
func (ts *Tables) backoffEnds(now time.Time) bool {
	for _, r := range ts.Known {
		if p := r.Postponed; p != nil && !p.RetryAt.IsZero() && !p.RetryAt.After(now) {
			return true
		}
	}
	return false
}

// record returns what a commit stores about a table's failure. earlier is the table's postponement
// in the previous commit, or nil. isNew means that the previous commit did not know the table.
func (p Postponed) record(earlier *plan.Postponement, isNew bool, now time.Time) *plan.Postponement {
	next := &plan.Postponement{Since: now, New: isNew, Reason: outcome.TableReason(p.Err)}
	if earlier != nil {
		next.Since, next.New = earlier.Since, earlier.New
	}
	if p.Backoff > 0 {
		next.RetryAt = now.Add(p.Backoff).Truncate(time.Second)
	}
	return next
}

// ChangesPostponements reports whether a run must commit even without rows, to record that a table is
// postponed, or no longer is. The reason alone does not count, since it may vary from run to run.
func (ts *Tables) ChangesPostponements() bool {
	records := ts.Records()
	if len(records) != len(ts.Known) {
		return true
	}

	return slices.ContainsFunc(records, func(r plan.TableRecord) bool {
		was, now := ts.Known[r.Table].Postponed, r.Postponed
		if was == nil || now == nil {
			return was != now
		}
		return !now.RetryAt.Equal(was.RetryAt)
	})
}

// StaleTables describes the tables among records that the job selects but does not keep up to date.
func (req *Request) StaleTables(records []plan.TableRecord) (all []outcome.StaleTable) {
	selects := req.Plan.TableSelector()
	for _, r := range records {
		if t, stale := outcome.StaleTableOf(r); stale && selects(r) {
			all = append(all, t)
		}
	}
	return all
}

// Stale describes the tables that are not up to date: those that the previous commit or this run
// has postponed, and those that have disappeared from the source.
func (ts *Tables) Stale() []outcome.StaleTable {
	records := maps.Clone(ts.Known)
	maps.DeleteFunc(records, func(_ string, r plan.TableRecord) bool { return r.Postponed == nil })
	for _, r := range ts.Absent {
		records[r.Table] = r
	}
	return ts.Root.StaleTables(slices.SortedFunc(maps.Values(records), byTable))
}

// ReportPostponed adds the stale tables to a successful result, and turns the result into a failure
// if any table is postponed. records are the table records that the run has passed on.
func (req *Request) ReportPostponed(r *outcome.Result, records []plan.TableRecord) {
	if r.Code != outcome.Done {
		return
	}
	r.Stale = req.StaleTables(records)

	var names []string
	var problems []error
	for _, record := range records {
		if record.Postponed != nil {
			names = append(names, record.Table)
			problems = append(problems, req.explain(record))
		}
	}
	if names == nil {
		return
	}

	next := "The others are up to date, and each run tries these again"
	if req.Key != "" {
		next = "The others are committed, and the next key tries these again"
	}
	r.Failed(outcome.Failf(outcome.NeedsIntervention, nil, "%s postponed: %s. %s\n%w",
		outcome.Count(int64(len(names)), "table is", "tables are"), outcome.Abbreviate(names), next, errors.Join(problems...)).
		Because(cause.Postponed))
	r.Reason = string(cause.Postponed)
}

// ReportPaused turns a completed result into a failure if a copy in steps cannot advance.
func (e Exceptions) ReportPaused(r *outcome.Result) {
	if len(e.Paused) == 0 {
		return
	}

	problems := []error{r.Err()}
	for _, name := range slices.Sorted(maps.Keys(e.Paused)) {
		problems = append(problems, advice.Errorf(
			"%w\n  The table's copy is paused, and its changes are still applied. Remove the cause, and the next run continues the copy",
			e.Paused[name]))
	}
	r.Failed(outcome.Fail(outcome.NeedsIntervention, nil, errors.Join(problems...)).Because(cause.Postponed))
	r.Reason = string(cause.Postponed)
}

// explain returns an error that says why a table is postponed, since when, and what to do about it.
func (req *Request) explain(record plan.TableRecord) error {
	p := record.Postponed

	// The record has only a reason. If this command has tried the table, use the full error.
	stale, _ := outcome.StaleTableOf(record)
	err := tablename.Wrap(record.Table, errors.New(stale.Reason))
	if failure, tried := req.Exceptions.Postponed[record.Table]; tried {
		err = failure.Err
	}

	// A sink knows the table only by its address, but the output groups tables by their names.
	if e, ok := errors.AsType[*tablename.Error](err); !ok || e.Table != record.Table {
		err = tablename.Blame(record.Table, err)
	}

	text := advice.Textf("%s has been stale since %s", record.Table, p.Since.Format(time.RFC3339))
	if p.New {
		text = advice.Textf("%s has not been exported since it first failed at %s", record.Table, p.Since.Format(time.RFC3339))
	}
	if next := outcome.FailedResult(err).Next; next != nil {
		text = advice.Textf("%s. To repair it, run `%s`", text, next)
	}
	if p.RetryAt.After(req.Retry.Now()) && req.Plan.PostponeTables {
		text = advice.Textf("%s. Reading it is expensive, so the next attempt is after %s; to try now, run once with %s",
			text, p.RetryAt.Format(time.RFC3339), advice.Value("on_table_error", "fail"))
	}

	return advice.Errorf("%w\n  %s", err, text)
}
