package export

import (
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

var errStoppedLoad = errors.New("the load was stopped between two ranges")

// committed reports whether r is a range of the request after which the load continues. If so, it adds
// r to the total.
func (l *load) committed(exporter *Exporter, req Request, r *outcome.Result) bool {
	if r == nil || r.Run != req.Run || !run.UnfinishedLoad(*r) {
		return false
	}
	l.total, l.last = l.plus(*r), r.Run
	done := rangeAfter(r.State())
	exporter.Log.Info("committed a range", "run", r.Run, "position", r.State().Begun.Position.Describe(),
		"read", fmt.Sprintf("%d%%", 100*done.Records()/max(1, l.records)), "rows", done.Records(), "of", l.records)
	return true
}

// report combines the committed ranges with the request's last result or error. If the load has
// failed, they get a result of their own among the others.
func (l *load) report(others []outcome.Result, r *outcome.Result, err error) ([]outcome.Result, *outcome.Result, error) {
	if l.total == nil {
		return others, r, err
	}
	explain := func(err error) error {
		return outcome.Failf(outcome.CodeOf(err), outcome.FailedResult(err).Next, "%w\nEarlier ranges are committed, up to %s. The same command continues from there",
			err, l.total.State().Begun.Position.Describe())
	}
	switch {
	case err != nil:
		err = explain(err)
	case r.Err() != nil:
		r.Failed(explain(r.Err()))
	case r.UpToDate: // another process has loaded the rest
		return others, l.total, nil
	case r.Outcome == runstate.Done:
		return others, l.plus(*r), nil
	}
	return append(others, *l.total), r, err
}

// plus returns the result of a range with the totals of the earlier ones added.
func (l *load) plus(r outcome.Result) *outcome.Result {
	t := l.total
	if t == nil {
		return &r
	}
	r.Rows, r.Rejected, r.Filtered = r.Rows+t.Rows, r.Rejected+t.Rejected, r.Filtered+t.Filtered
	r.Handles, r.Bytes = r.Handles+t.Handles, r.Bytes+t.Bytes
	r.Warnings = slices.Concat(t.Warnings, slices.DeleteFunc(r.Warnings, func(w string) bool { return slices.Contains(t.Warnings, w) }))
	for _, c := range t.Changes {
		i := slices.IndexFunc(r.Changes, func(o outcome.SinkChanges) bool { return o.To == c.To })
		if i < 0 {
			r.Changes = append(r.Changes, c)
			continue
		}
		sum := &r.Changes[i]
		sum.Upserts, sum.Deletes, sum.Netted = sum.Upserts+c.Upserts, sum.Deletes+c.Deletes, sum.Netted+c.Netted
		sum.Skipped, sum.Reinserted = sum.Skipped+c.Skipped, sum.Reinserted+c.Reinserted
	}
	return &r
}

// rangeAfter returns the totals with which the run after a commit starts. last may be nil.
func rangeAfter(last *runstate.State) plan.CursorRange {
	if last == nil {
		return plan.CursorRange{}
	}
	r := plan.HistoryOf(last.Begun).CursorRange()
	if !r.More {
		return plan.CursorRange{}
	}
	return plan.CursorRange{Rows: r.Rows + last.Rows(), Rejected: r.Rejected + last.Rejected(), Filtered: r.Filtered + last.Filtered()}
}

// snapshotRead returns what the snapshot of a commit has exported up to that commit's position: the
// cursor value after which it began, and the number of source records.
func snapshotRead(commit *runstate.State) (low string, records int64) {
	low, records = commit.Begun.Position.Low, commit.Rows()+commit.Rejected()+commit.Filtered()
	if r := plan.HistoryOf(commit.Begun).CursorRange(); r.SharedRecords > 0 {
		return r.SharedLow, records + r.SharedRecords
	}
	return low, records
}
