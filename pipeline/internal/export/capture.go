package export

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/logstatus"
	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A change capture job is an incremental one whose position is in its source's log. A command commits
// one window after another until it has reached the moment at which it began, and acknowledges each once
// every sink has it. docs/model has the rules.

// An idle run commits its position only to let the source free this much log.
const (
	idleBytes = 64 << 20
	idleAge   = time.Hour
)

// capture is the series of a change capture job, and the kind of its position.
type capture struct {
	cursor
	totals
	log     changes.Log // nil until it is needed
	request changes.Request
	batch   changes.Batch // of the current run
	window  changes.Window
	present uint64 // where the command began
	kept    bool   // a commit relies on what the log has created
}

// captured is the mode whose runs are the windows of a capture.
type captured struct {
	incremental
	capture *capture
}

func (c *capture) policyFor(Request) policy { return captured{incremental{increments: c}, c} }

func (*capture) at(context.Context, *positioner, string) (history.Position, error) {
	return history.Position{Cursor: runstate.LogCursor}, nil
}

// rebase leaves the proof to the source, which knows its log.
func (*capture) rebase(_ context.Context, _ *positioner, from history.Position, _ plan.Source) (history.Position, bool, error) {
	return from, from.Cursor == runstate.LogCursor, nil
}

// advance reads the next window.
func (c *capture) advance(ctx context.Context, n *positioner, position *history.Position) (bool, error) {
	tables, err := c.begin(ctx, n, *position)
	if err != nil {
		return false, err
	}
	w := c.window
	if c.present == 0 {
		c.present = w.Present
	}
	n.begun.Position.Low, position.High, position.Log = position.High, w.Text, w.Position
	n.repositioned = n.repositioned || w.Noteworthy || w.Skipped > idleBytes || w.Age > idleAge
	return tables.export(w, position), nil
}

// begin reads a window, with copies of the tables that need one.
func (c *capture) begin(ctx context.Context, n *positioner, from history.Position) (tables capturedTables, err error) {
	const retries = 5
	p, start, recopy := n.request.Plan, n.exporter.Retry.Now(), map[string]bool{}
	for attempt := 0; ; {
		tables, err = c.try(ctx, n, from, recopy)
		diverged, _ := errors.AsType[*changes.Diverged](err)
		switch {
		case errors.Is(err, changes.ErrRetry) && attempt < retries:
			attempt++
		case errors.Is(err, stage.ErrBusy):
			if !n.exporter.WaitFor(ctx, start, n.exporter.Wait, process.LockPoll) {
				return nil, logFailure(err)
			}
		case diverged == nil && err != nil && !errors.Is(err, changes.ErrDryRun):
			return nil, outcome.SourceFailure(err)
		case diverged == nil:
			return tables, err
		case !n.readOnly && n.positionMoved(ctx):
			return nil, outcome.Fail(outcome.Locked, "", overtaken{publish.ErrSlotLost})
		case !tables.recopies(diverged, recopy):
			return nil, n.exporter.divergence(p, diverged)
		default:
			for _, table := range slices.Sorted(maps.Keys(diverged.Tables)) {
				n.exporter.Log.Warn("copying a table again, because "+diverged.Tables[table], "table", table)
				recopy[table] = true
			}
		}
	}
}

func (c *capture) try(ctx context.Context, n *positioner, from history.Position, recopy map[string]bool) (_ capturedTables, err error) {
	c.closeBatch()
	if err := c.open(n, from); err != nil {
		return nil, err
	}
	c.request.Copy = maps.Clone(recopy)
	if c.batch, err = c.log.Next(n.request.Plan.Of(n.request.Run), c.request); err != nil {
		return nil, err
	}
	var tables capturedTables = &oneCapturedTable{positioner: n}
	if n.request.Plan.ManyTables() {
		tables = manyCapturedTables{n}
	}
	if err := tables.list(ctx, c.batch, from); err != nil {
		return tables, err
	}
	if err := c.chooseCopies(ctx, tables); err != nil {
		return tables, err
	}
	err = tables.begin(ctx, c.batch)
	c.window = c.batch.Window()
	return tables, err
}

// open prepares the log and the request for a position.
func (c *capture) open(n *positioner, from history.Position) error {
	p := n.request.Plan
	if c.log == nil {
		src, ok := n.request.Source.(changes.Source)
		if !ok {
			return outcome.Failf(outcome.Usage, "", "the %s source has no log of changes; use incremental: cursor", p.Source.Connector)
		}
		c.log = src.Log()
	}
	source.Close(n.request.Source) // its snapshot would hold locks
	var sinks []string
	for _, s := range p.RowSinks() {
		sinks = append(sinks, s.To)
	}
	c.request = changes.Request{Changes: *p.Incremental.Changes, Job: p.Name, Owner: runstate.DigestOf(fmt.Appendf(nil, "%q", slices.Sorted(slices.Values(sinks)))),
		From: from.Log, Restart: p.ResyncsAll(), Inherits: n.inherits, TempDir: n.exporter.Sinks.LocalSpool(), DryRun: n.readOnly}
	return nil
}

// positionMoved reports whether another process has committed since the run read its position.
func (n *positioner) positionMoved(ctx context.Context) bool {
	tail, err := n.key().Tail(ctx)
	return err == nil && tail.Mark != nil && tail.Mark.Run != n.begun.Follows && tail.Next > n.begun.Slot
}

func (c captured) reserve(ctx context.Context, n *newRun) (*publish.Mark, error) {
	if n.empty {
		return nil, nil
	}
	r := c.capture.request
	if n.tables == nil {
		return nil, n.checkFirstCopy(ctx, r.From == nil && !r.Restart)
	}
	return nil, n.tables.each(ctx, func(t *tableRun, ctx context.Context) error {
		first := t.joins && !r.Copy[t.table.Ref]
		if r.From == nil { // the other tables are likely to need it too
			return t.checkFirstCopy(ctx, first)
		}
		return t.checkFirstCopy(ctx, first, t.table.Ref)
	})
}

// advise says how to get past a change that cannot be exported, which stays in the log.
func (c captured) advise(exporter *Exporter, req Request, err error) error {
	if outcome.CodeOf(err) != outcome.BadData {
		return err
	}
	var widen string
	if !req.Plan.Evolve {
		widen = "If a column was widened at the source, add --on-schema-change evolve. "
	}
	if len(c.capture.request.Resync) > 0 {
		return outcome.Failf(outcome.BadData, outcome.FailedResult(err).Next, "%w\nA copy cannot skip a value that the source still has. %s"+
			"If the destination's column cannot be altered, rename that table, and repeat this command with --create-table to get a new one. "+
			"If the value is only in another table's log, copy that table too", err, widen)
	}
	if c.capture.request.From == nil {
		return err
	}
	return outcome.Failf(outcome.BadData, outcome.FailedResult(err).Next, "%w\nThe log keeps this change. %sIf the source or a destination cannot be made to fit it, "+
		"pass it by copying its table again, along with those that refer to it, or all tables: `%s`", err, widen, exporter.resync())
}

// committed acknowledges a run's window, and reports whether there is more of the log to export.
func (c *capture) committed(ctx context.Context, exporter *Exporter, req Request, r *outcome.Result) bool {
	if r == nil || r.Run != req.Run || c.log == nil {
		return false
	}
	if c.kept = c.kept || r.Outcome != runstate.Aborted; r.Outcome != runstate.Done || r.State().Begun.Run != req.Run {
		return false
	}
	c.closeBatch()
	if err := c.log.Acknowledge(ctx, c.window.Position); err != nil {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the source keeps the exported part of its log until the next run: %v", err))
	}
	if c.window.End >= c.present || r.Code != outcome.Done {
		return false
	}
	c.total = c.plus(*r)
	exporter.Log.Info("committed a step", "run", r.Run, "position", c.window.Text, "rows", c.total.Rows)
	return true
}

func (c *capture) report(ctx context.Context, exporter *Exporter, others []outcome.Result, r *outcome.Result, err error) ([]outcome.Result, *outcome.Result, error) {
	if others, r, err = c.combine("steps", others, r, err); c.log == nil {
		return others, r, err
	}
	c.closeBatch()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	failed := err != nil || r.Code != outcome.Done
	if created := c.log.Created(); failed && created != "" && (c.kept || c.log.Undo(ctx) != nil) {
		exporter.Log.Warn("the source keeps its log for this job from now on; finish the job's first run, or remove what it has created with `"+
			exporter.Command("position %s --drop-slot", outcome.JobArguments)+"`", "created", created)
	}
	status, _ := c.log.Status(ctx, c.request) // it is only reported
	if r == nil && status != nil {
		r = &outcome.Result{Job: c.request.Job}
		r.Failed(err)
		err = nil
	}
	if r != nil {
		r.Log, r.Warnings = status, append(r.Warnings, warnAboutLog(status)...)
	}
	return others, r, err
}

// warnAboutLog warns if a slot has used up more than half of what the server allows it.
func warnAboutLog(s *logstatus.Status) []string {
	if s == nil || s.Lost || s.Margin == nil || *s.Margin >= s.Retained {
		return nil
	}
	return []string{s.String() + "; run the job more often, or raise the server's limit"}
}

func (c *capture) closeBatch() {
	if c.batch != nil {
		source.Close(c.batch)
		c.batch = nil
	}
}

func (c *capture) close() {
	if c.closeBatch(); c.log != nil {
		_ = c.log.Close() // the server releases everything with the connection
	}
}
