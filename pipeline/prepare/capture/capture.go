package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/findings"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A run without changes still commits its position once the log has advanced by this many bytes or
// this much time, so that the source can discard that part of the log.
const (
	idleBytes = 64 << 20
	idleAge   = time.Hour
)

// retries limits the attempts after changes.ErrRetry.
const retries = 5

// Tracker is the position.Tracker of a change capture job. Each run exports one window, which is
// the part of the source's log between two positions. The zero value is ready to use.
type Tracker struct {
	log          changes.Log          // nil until it is needed
	subscription changes.Subscription // log, if the server stores something for the job; otherwise nil
	request      changes.Request      // what to read from the log
	located      bool                 // the request has the job's position
	batch        changes.Batch        // the source of the current run's rows
	window       changes.Window       // what the batch has read
	warned       bool                 // the first window's warnings have been logged
	rows         int64                // the rows committed so far, for progress messages
	kept         bool                 // a commit may rely on what this command has created at the source

	tables  *request.Tables // the tables of the current run
	mirrors *mirrors        // the value of request.Mirrors
	steps   steps

	freshness freshness

	foreign []*foreignMirror // the mirrors that were left alone because other jobs own them
	lostLog string           // why the source no longer has the log after the committed position, or ""

	warnedUnwritable bool // the warning of protectAndWarn has been logged
	warnedGap        bool // and that of planBridge
}

// Advance reads the next window, and leaves out the tables without changes.
func (c *Tracker) Advance(ctx context.Context, j *position.Job, from position.Start) (position.Step, error) {
	step, err := c.read(ctx, j, from)
	if err != nil {
		return step, err
	}

	w, tables := c.window, step.Tables
	if !c.warned {
		c.warned = true
		j.Warn(w.Warnings...)
		warnOfRowKindFilters(tables)
	}

	step.Low = from.At.High
	step.To.High = w.Text
	step.To.Log = w.Position
	step.Changed = step.Changed || w.Noteworthy || w.Skipped > idleBytes || w.Age > idleAge

	c.steps.record(&step, c.request, w)
	c.recordTables(tables, step.Low)
	c.freshness.tables = slices.Clone(tables.All)

	tables.LeaveOut(func(t *request.Table) bool { return !w.Changed[t.Listed.Ref] })
	step.To.Tables = tables.Records()
	step.Found = len(tables.All) > 0
	return step, nil
}

// read reads the window after a position, and retries after temporary failures. It returns
// request.NeedCopies if the log cannot bring some tables up to date, and they may be copied again.
func (c *Tracker) read(ctx context.Context, j *position.Job, from position.Start) (position.Step, error) {
	start := j.Retry.Now()
	attempt := 0
	bridgesGap := false
	for {
		step := j.Stay(from)
		err := c.tryRead(ctx, j, from, step.Tables, bridgesGap)
		if err == nil || errors.Is(err, changes.ErrDryRun) {
			c.reportCopies(ctx, j)
			return step, err
		}

		// The source changed while the run started, as when a table was altered.
		if errors.Is(err, changes.ErrRetry) && attempt < retries {
			attempt++
			continue
		}

		// Another process is running the job. Wait for as long as --wait allows.
		if errors.Is(err, stage.ErrBusy) {
			mayRetry := j.WaitFor(ctx, start, j.Wait, process.LockPoll)
			if mayRetry {
				continue
			}
		}

		diverged, _ := errors.AsType[*changes.Diverged](err)
		unsweepable, _ := errors.AsType[*changes.Unsweepable](err)
		switch {
		case unsweepable != nil:
			name := step.Tables.Of(err).Name
			return step, request.NotInPlace{name: unsweepable.Error()}
		case spill.Failed(err, c.request.TempDir):
			return step, outcome.Fail(outcome.Unavailable, nil, spill.Advise(err)).Because(cause.TemporaryFiles)
		case diverged == nil:
			return step, logFailure(err)
		case !bridgesGap && c.mayBridge(j.Plan, diverged):
			if err := c.planBridge(ctx, j, from, diverged); err != nil {
				return step, err
			}
			bridgesGap = true
		default:
			return step, c.planCopies(ctx, j, from, diverged)
		}
	}
}

// tryRead makes one attempt to read the window after a position into c.batch and c.window. With
// bridgesGap, it restarts the log and copies the tables.
func (c *Tracker) tryRead(ctx context.Context, j *position.Job, from position.Start, tables *request.Tables, bridgesGap bool) error {
	if err := c.open(j, from); err != nil {
		return err
	}
	c.request.Restart = c.request.Restart || bridgesGap
	if !c.request.DryRun {
		c.protectAndWarn(ctx, j.Plan)
	}

	if err := c.nextBatch(ctx, from, tables); err != nil {
		return err
	}
	for _, t := range tables.All {
		if !j.Exceptions.CannotMigrate[t.Name] {
			c.request.Shortcuts[t.Listed.Ref] = tablechange.ShortcutsOf(t.Plan)
		}
	}
	if err := c.chooseCopies(ctx, j, from); err != nil {
		return err
	}

	defer stall.Wait(ctx, "read the changes of source", j.Plan.Source.Path)()
	releaseMirrors := c.mirrors.use(tables)
	defer releaseMirrors()

	err := tables.Begin(ctx, c.batch)
	c.window = c.batch.Window()
	for _, t := range tables.All {
		t.Migration = c.window.Migrations[t.Listed.Ref]
	}
	return err
}

// nextBatch asks the log for a batch for the current request, makes that batch the source of
// tables, and lists them. It does not read the changes yet.
func (c *Tracker) nextBatch(ctx context.Context, from position.Start, tables *request.Tables) error {
	batch, err := c.log.Next(tables.Root.Expanded(), c.request)
	if err != nil {
		return err
	}
	c.batch, c.tables = batch, tables
	tables.Root.Source = batch
	tables.SourceHolds = c.sourceHolds
	return c.listTables(ctx, from)
}

// open closes the previous batch, and builds a new request for the window after a position. It
// fails if the source has no log.
func (c *Tracker) open(j *position.Job, from position.Start) error {
	p := j.Plan
	c.closeBatch()
	if !c.useLog(j.Source) {
		return outcome.Failf(outcome.Usage, nil, "the %s source has no log of changes; use %s", p.Source.Connector, advice.Value("incremental", "cursor")).
			Because(cause.UnsupportedMode)
	}
	source.Close(j.Source) // the source's own snapshot would hold locks

	c.request = requestFor(j.Env, p)
	c.located = true
	c.request.From = from.At.Log
	c.request.Inherits = from.Inherits
	c.request.Copy = map[string]bool{}
	c.request.Shortcuts = map[string]migration.Shortcuts{}
	c.request.Copies = c.steps.rules(j)
	c.request.TempDir = cmp.Or(p.TempDir(), j.Ledger.Sinks.LocalSpool())
	c.request.DryRun = j.Ledger.ReadOnly
	c.mirrors = &mirrors{job: j, readOnly: j.Ledger.ReadOnly}
	c.request.Mirrors = c.mirrors
	c.freshness = freshness{job: j, from: from, claims: map[*request.Table]map[string]int{}}
	return nil
}

// useLog adopts the log of src, unless the tracker already has a log. It reports whether the
// tracker has one afterwards.
func (c *Tracker) useLog(src source.Source) bool {
	if logged, ok := src.(changes.Source); ok && c.log == nil {
		c.log = logged.Log()
		c.subscription, _ = c.log.(changes.Subscription)
	}
	return c.log != nil
}

// requestFor returns the part of a request that does not depend on the position.
func requestFor(env *process.Env, p plan.Plan) changes.Request {
	var addresses []string
	for _, s := range p.RowSinks() {
		addresses = append(addresses, s.To)
	}
	slices.Sort(addresses)

	return changes.Request{
		StepBytes: p.Incremental.Changes.StepBytes,
		Job:       p.Name,
		Owner:     runstate.DigestOf(fmt.Appendf(nil, "%q", addresses)),
		Restart:   p.ResyncsAll(),
		Logger:    env.Log,
	}
}

// UpToDate tells the readers of the job's mirrors that the window had nothing for them.
func (c *Tracker) UpToDate(ctx context.Context) {
	c.freshness.publish(ctx, c.window, c.tables.Absent, c.freshness.from.Slot)
}

// Committed acknowledges the window if the request's own run has finished, which lets the source
// discard that part of its log. It reports whether there is more to export.
func (c *Tracker) Committed(ctx context.Context, req *request.Request, r *outcome.Result) bool {
	if !c.located {
		return false
	}

	c.kept = c.kept || r.Outcome != runstate.Aborted
	if r.Outcome != runstate.Done || r.State().Begun.Run != req.Run {
		return false
	}

	c.closeBatch()
	c.request.From = c.window.Position
	c.acknowledge(ctx, r)
	c.freshness.publish(ctx, c.window, c.tables.Absent, r.State().Begun.Slot+1)
	c.steps.committed(c.window, req.Log)
	hasMore := c.window.More || c.window.MoreCopies
	if !hasMore || r.Code != outcome.Done {
		return false
	}

	c.rows += r.Rows
	req.Log.Info("committed a step", "run", r.Run, "position", c.window.Text, "rows", c.rows)
	return true
}

// Close undoes the setup of a first run that has failed, checks that the application can write to
// the source's tables, and adds the state of the log to the result.
func (c *Tracker) Close(ctx context.Context, req *request.Request, r *outcome.Result) {
	// A command that goes on to build indexes keeps the job's lock. Another run would otherwise find
	// a mirror locked by the build, and postpone it.
	if !req.Plan.KeepDefinitions {
		defer c.Release()
	}
	if c.log == nil {
		return
	}

	c.closeBatch()

	// Clean up even if the command was cancelled.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if r.Code != outcome.Done {
		c.undoSetup(ctx, req)
	}
	c.protectOrFail(ctx, req.Plan, r)
	if !c.located {
		return
	}

	r.Log, _ = c.log.Status(ctx, c.request) // the status is only informative
	c.reportLostLog(req, r)
	c.steps.warnIfStopped(req)
	r.Findings = append(r.Findings, findings.OfCopies(c.steps.unfinished)...)

	if nearsSizeLimit(r.Log) {
		r.Warn(message.Warnf("log_near_limit", "%s", r.Log).WithFix("run the job more often, or raise the server's limit"))
	}
}

func (c *Tracker) closeBatch() {
	source.Close(c.batch)
	c.batch = nil
}

// Release closes the connections to the source, which releases everything that they hold.
func (c *Tracker) Release() {
	c.closeBatch()
	if c.log != nil {
		_ = c.log.Close() // nothing is buffered
	}
}

// Report describes a change capture job at its source.
type Report struct {
	Status   *logstatus.Status // may be nil
	Checks   []stage.Check
	Warnings []message.Message
	Copies   []plan.TableCopy
	Problem  error // why a run would fail
}

// Inspect reports the state of the log, and makes the checks that a run from the given position
// would make. problem is an already known reason why that run would fail, or nil; if it is set, the
// run is not tried. The job's ledger must be read-only.
func (c *Tracker) Inspect(ctx context.Context, j *position.Job, from position.Start, problem error) (Report, error) {
	if err := c.open(j, from); err != nil {
		return Report{}, err
	}

	// Like a real run, start over whenever tables turn out to need a new copy.
	for problem == nil {
		var step position.Step
		step, problem = c.read(ctx, j, from)
		if _, stale := errors.AsType[request.NeedCopies](problem); !stale {
			break
		}
		j = new(*j) // a copy, so that the caller's job keeps its exceptions
		j.Exceptions, _ = step.Tables.Replan(problem, 0)
		problem = nil
	}
	if errors.Is(problem, changes.ErrDryRun) {
		problem = nil
	}

	status, err := c.log.Status(ctx, c.request)
	return Report{
		Status:   status,
		Checks:   append(c.checkWritable(ctx, j.Plan), c.window.Diagnosis.Checks...),
		Warnings: c.window.Warnings,
		Copies:   c.window.Copies,
		Problem:  problem,
	}, logFailure(err)
}

// logFailure assigns an exit code to an error from the source's log. It returns nil for nil.
func logFailure(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, changes.ErrInUse):
		return outcome.Failf(outcome.Locked, nil, "%w; run the command again later", err).Because(cause.BusySource)
	case errors.Is(err, stage.ErrBusy):
		return outcome.Failf(outcome.Locked, nil, "%v; run the command again later, or use --wait", err).Because(cause.JobLocked)
	}
	return outcome.SourceFailure(err)
}
