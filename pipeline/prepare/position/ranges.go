package position

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// With `commit: checkpoint`, a cursor job loads its new rows in ranges of the cursor. Each range is an
// ordinary incremental run with its own position, so after a crash the next command simply continues.
// The ranges of one command share a snapshot and a bound, and so export exactly the rows that a single
// run would.

// rangeSource is a database source that can divide its window, the rows after the position, into
// ranges.
type rangeSource interface {
	source.Source
	source.Windowed

	// Range returns a source for about one checkpoint of the rows after low, without splitting tied
	// values. high is the range's last cursor value, or bound if it is the last range. before is the
	// number of earlier records, after which the range's rows are numbered. The source's columns must
	// be bound, and the previous range must no longer be in use.
	Range(ctx context.Context, low, bound string, limit plan.Checkpoint, before int64) (_ source.Source, high string, _ error)

	// MissingIndex returns the cursor's SQL expression if no index provides its order, or "".
	MissingIndex(ctx context.Context) (string, error)
}

// load is the Tracker for a cursor that is committed in ranges. It keeps the snapshot open from one
// run to the next.
type load struct {
	cursors
	source   rangeSource       // nil until the first range
	intact   func() bool       // reports that the source's snapshot has not been released
	bound    string            // the cursor value at which the window ends
	records  int64             // the records in the window, plus those that earlier commands committed
	findings *request.Findings // the findings of the request that opened the window
	limit    plan.Checkpoint   // the size of one range
	last     runstate.Token    // the latest range that this command has committed
}

// Advance returns a step over all remaining rows, which Reserve later narrows to one range. It
// opens a new window, unless the position is where this command's previous range has left it.
func (l *load) Advance(ctx context.Context, j *Job, from Start) (Step, error) {
	step, at := j.Stay(from), from.At
	p, h := &step.Plan, &step.History
	h.Range = totalsAfter(at.Last)
	l.limit = p.Checkpoint

	// The range is one commit. Tied cursor values can take it past the row limit, which must not
	// start another file.
	p.CommitCheckpoints, p.Checkpoint.Rows = false, 0
	if p.SingleUnit() {
		p.Checkpoint = plan.Checkpoint{}
	}

	// Tell the sinks that write a trigger file whether earlier ranges have published rows.
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		p.Sinks[i].Naming.EarlierRows = s.Naming.Trigger != "" && h.Range.Rows > 0
	}

	// Stay in the open snapshot, and carry over what the previous range has learned about it.
	step.Continues = at.Last != nil && at.Last.Begun.Run == l.last && l.intact()
	if step.Continues {
		previous := rangeOf(at.Last)
		h.Range.SharedLow, h.Range.SharedRecords = previous.from, previous.read
		last := plan.HistoryOf(at.Last.Begun)
		h.Lowest, h.Identity = last.Lowest, last.Identity
		step.Source = l.source
		*step.Findings = *l.findings
		step.Low, step.To.High = at.High, l.bound
		step.Found = true
		return step, nil
	}

	if h.Range.Records() > 0 {
		j.Log.Info("continuing an interrupted load", "position", at.Describe(), "rows", h.Range.Rows)
		step.Changed = true // record the end of the load even if the remaining rows are gone
	}
	err := l.open(ctx, j, &step, from)
	return step, err
}

// open takes a new snapshot, which outlives the current run. It finds the end of the window, and
// counts the rows in it.
func (l *load) open(ctx context.Context, j *Job, step *Step, from Start) error {
	source.Close(l.source)
	l.source = nil
	l.last = ""
	l.intact = yield.Watch(ctx)

	p := step.Plan
	src, _, err := j.Catalog.Sources().Find(ctx, step.Expanded())
	if err != nil {
		return outcome.SourceFailure(err)
	}
	ranged, ok := src.(rangeSource)
	if !ok {
		source.Close(src)
		return outcome.Failf(outcome.Usage, nil, "the %s source cannot be read in ranges; use %s",
			p.Source.Connector, advice.Value("commit", "run")).Because(cause.UnsupportedMode)
	}

	step.Source = src
	l.source = ranged
	l.findings = j.Findings
	if err := l.advance(ctx, j, step, from); err != nil || !step.Found {
		return err
	}

	defer stall.Wait(ctx, "count the new rows of source", p.Source.Path)()
	rows, err := l.source.Count(ctx, from.At.High, step.To.High)
	if err != nil {
		return outcome.SourceFailure(err)
	}
	l.bound = step.To.High
	l.records = step.History.Range.Records() + rows

	// Fail before the first commit if the load would fail even with all of these rows.
	p.History = &step.History
	if err := run.CheckRowCount(p, runstate.Chain{Rows: rows}, false); err != nil {
		return outcome.Fail(outcome.BadData, nil, err).Because(cause.InvalidData)
	}
	return nil
}

// smallLoad is the number of rows below which an index does not matter, and a planner may ignore it.
const smallLoad = 10_000

// Reserve narrows the run to the next range. Advance cannot do that, because the size of a range in
// bytes depends on the columns, which are resolved later.
func (l *load) Reserve(ctx context.Context, _ *history.Scanner, at Placement) (Placement, error) {
	p := &at.Tables.Root.Plan
	defer stall.Wait(ctx, "find the next range of source", p.Source.Path)()
	src, high, err := l.source.Range(ctx, at.Position.Low, l.bound, l.limit, at.History.Range.Records())
	if err != nil {
		return at, outcome.SourceFailure(err)
	}

	at.Tables.All[0].Input = src
	at.Position.High = high
	at.History.Range.More = high != l.bound
	if !at.History.Range.More {
		return at, nil
	}

	// A success marker or an unnumbered trigger file announces the whole load, so only the last range
	// writes it.
	p.Sinks = slices.Clone(p.Sinks)
	for i := range p.Sinks {
		p.Sinks[i].Marker = ""
		if naming := &p.Sinks[i].Naming; !naming.Trigger.Numbered() {
			naming.Trigger = ""
		}
	}

	// Check for an index once per window, if the load is large enough to need one.
	if at.Continues || l.records < smallLoad {
		return at, nil
	}
	expression, err := l.source.MissingIndex(ctx)
	if err != nil {
		return at, outcome.SourceFailure(err)
	}
	if expression != "" {
		message.Warnf("missing_index", "the cursor has no usable index, so every range scans the whole source; create an index on %s, or use larger checkpoints", expression).
			Log(at.Tables.Root.Log, "rows", l.records)
	}
	return at, nil
}

// Committed reports whether r is a range after which the load continues.
func (l *load) Committed(_ context.Context, req *request.Request, r *outcome.Result) bool {
	if !run.UnfinishedLoad(*r) {
		return false
	}

	l.last = r.Run
	done := totalsAfter(r.State()).Records()
	req.Log.Info("committed a range", "run", r.Run, "position", r.State().Begun.Position.Describe(),
		"read", fmt.Sprintf("%d%%", 100*done/max(1, l.records)), "rows", done, "of", l.records)
	return true
}

// Close ends the snapshot.
func (l *load) Close(ctx context.Context, req *request.Request, r *outcome.Result) {
	source.Close(l.source)
	l.cursors.Close(ctx, req, r)
}

// totalsAfter returns the row counts of a load up to and including the commit last, from which the
// next range counts on. They are zero if last is nil or has completed its load.
func totalsAfter(last *runstate.State) plan.CursorRange {
	if last == nil {
		return plan.CursorRange{}
	}

	r := plan.HistoryOf(last.Begun).CursorRange()
	if !r.More {
		return plan.CursorRange{}
	}

	return plan.CursorRange{Rows: r.Rows + last.Rows(), Rejected: r.Rejected + last.Rejected(), Filtered: r.Filtered + last.Filtered()}
}
