// Package export decides which run a request needs: an existing one, a new one or none. Start reading
// at command.run.
package export

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/capture"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Exporter serves requests.
type Exporter struct {
	*history.Scanner
	Schema *schema.Resolver
	Runner *run.Runner
}

// NewRequest is request.New, and makes the plan's credentials available.
func (exporter *Exporter) NewRequest(ctx context.Context, spec plan.Plan, key string, again int) (req *request.Request, missing, err error) {
	exporter.Sinks.UseCredentials(spec)
	process.TrackExport(ctx, spec, "")
	return request.New(ctx, exporter.Env, spec, key, again)
}

// Run exports a plan under an idempotency key. Without a key, the plan and the source's fingerprint
// identify the export. The job's interrupted runs are finished first. The last result is that of
// the requested export.
func (exporter *Exporter) Run(ctx context.Context, spec plan.Plan, key string, again int) []outcome.Result {
	c := &command{Exporter: exporter, spec: spec, tracker: position.TrackerOf(spec), tried: map[runstate.Token]error{}}
	ctx, c.guard = yield.New(ctx, exporter.Log, time.Duration(spec.YieldAfter))
	if spec.CapturesChanges() && spec.Amendment == nil {
		tracker := &capture.Tracker{}
		defer tracker.Release()
		tracker.Protect(ctx, exporter.Env, spec)
		c.tracker = tracker
	}
	c.log = newWarningFilter(exporter.Log.Handler())
	resyncs := spec.CapturesChanges() && spec.Incremental.Changes.Resync != nil
	c.exceptions.BacksOff = spec.PostponeTables && !resyncs
	c.spec, c.err = exporter.followMoves(ctx, spec, key, again)
	if c.err == nil {
		c.req, c.missing, c.err = exporter.NewRequest(ctx, c.spec, key, again)
	}
	if c.err != nil {
		return []outcome.Result{outcome.FailedExport(spec.Name, key, c.err)}
	}
	defer func() { source.Close(c.req.Source) }()
	exporter.Warn(c.req.KeyWarnings)
	c.run(ctx)
	c.recordPaths(ctx, spec)
	return c.results(ctx)
}

// command is one call of Run.
type command struct {
	*Exporter
	spec     plan.Plan
	req      *request.Request // renewed for each further run
	missing  error            // why its source cannot be opened
	tracker  position.Tracker
	guard    *yield.Guard  // nil if it is read-only
	log      warningFilter // for its requests
	readOnly bool          // it only reports what Run would do

	// The last step has left a result, an error or, if the request has no run yet, neither.
	result *outcome.Result
	err    error

	others     []outcome.Result         // of the job's other runs
	total      *outcome.Result          // of the parts that another has followed
	tried      map[runstate.Token]error // the runs not to work on again, and why any were unreadable
	readSource bool                     // a new run has been prepared, which a pipe allows only once
	exceptions request.Exceptions       // for the next attempt
	tables     *request.Tables          // of the last one, or nil
	compared   []schema.Change          // likewise
	findings   []health.Finding         // for the request's result
	mayRetract bool
	infersAll  bool // a sample has not been enough
	restarts   int  // in a row
	reloading  bool // a warning has said that a committed key is exported again
}

// step is what a command does next.
type step int

const (
	finishRuns step = iota // finish the job's interrupted runs, the requested one last
	followKey              // without a source, only a commit record can satisfy the request
	beginRun               // begin a run and finish it
	retract                // a table has rejected a run: take it back, if a new one can succeed
	nextPart               // a part of a load or log is committed, and more follows
	startOver              // the run has released its snapshot, to let the application go first
	replan                 // some tables are stale or have failed, so a new run copies them or leaves them out
	inferAll               // a row does not fit the sampled types, which the job may still change
	redoEmpty              // the key is committed, but its replace had no rows and has kept the old ones
	restart                // the run has lost a race, or the result is a predecessor's
	done
)

// maxRestarts limits how often in a row one command starts over after losing a race.
const maxRestarts = 3

var errStoppedLoad = errors.New("the load was stopped between two ranges")

// run takes steps until the request has its result or error.
func (c *command) run(ctx context.Context) {
	for next := finishRuns; next != done; next = c.decide(ctx) {
		switch next {
		case finishRuns:
			c.result, c.err = c.finishInterrupted(ctx)
		case followKey:
			if mark := c.committedMark(ctx, c.req); mark != nil {
				c.result = new(c.followKey(ctx, mark))
			} else {
				c.err = c.missing
			}
		case beginRun:
			c.result, c.err = c.beginNew(ctx)
		case retract:
			c.mayRetract = false
			if runs, _ := c.Store.WorkingSet(c.spec.Name); c.retractCorrected(ctx, runs, true) {
				c.result, c.err = nil, nil
			}
		case nextPart:
			c.total = c.withEarlierParts(*c.result)
			c.exceptions.Copies = nil
			c.result, c.err, c.restarts = nil, errStoppedLoad, 0
			if c.guard.Err() != nil {
				c.startOver(ctx)
			} else if !c.Stopped() {
				c.guard.Reset()
				c.err = c.renew(ctx)
			}
		case startOver:
			c.log.attempt++
			c.startOver(ctx)
		case replan:
			c.replan(ctx)
		case inferAll:
			c.Log.Info("a row does not fit the sampled types, so they are inferred again from the whole source")
			c.infersAll = true
			c.log.attempt++
			c.result, c.err = nil, c.renew(ctx)
		case redoEmpty:
			c.req.Again++
			c.result, c.err = nil, c.renew(ctx)
		case restart:
			if r := c.result; r != nil && r.Outcome == runstate.Done && !r.Already && !r.State().Ended.Superseded {
				c.others = append(c.others, *r)
			}
			c.result = nil
			pipeRead := c.readSource && c.spec.Source.Connector == plan.ConnectorPipe
			if c.restarts == maxRestarts || pipeRead {
				c.err = cmp.Or[error](c.err, outcome.Failf(outcome.Locked, "", "another process committed to the same destination first; run the command again"))
				return
			}
			c.restarts++
			c.exceptions.Copies = nil // the other process may have made them
			c.err = c.renew(ctx)
		}
	}
}

// decide chooses the step that follows the command's result or error.
func (c *command) decide(ctx context.Context) step {
	r := c.result
	switch {
	case r == nil && c.err == nil && c.missing != nil:
		return followKey
	case r == nil && c.err == nil:
		return beginRun
	case c.mayRetract && errors.Is(c.failure(), run.ErrSuspended):
		return retract
	case r != nil && r.Run == c.req.Run && c.tracker.Committed(ctx, c.req, r):
		return nextPart
	case c.failure() != nil && c.guard.Err() != nil:
		return startOver
	case errors.Is(c.failure(), errRedoEmpty):
		return redoEmpty
	case c.sampleFailed():
		return inferAll
	case c.amendExceptions():
		return replan
	case c.mustRestart():
		return restart
	}
	return done
}

// sampleFailed reports whether an attempt whose types came from a sample has met a bad row, and left nothing.
func (c *command) sampleFailed() bool {
	bad, isBadRow := errors.AsType[*format.DataError](c.failure())
	if !isBadRow || c.infersAll {
		return false
	}
	var p plan.Plan
	if c.result == nil && c.tables != nil {
		p = c.tables.Root.Plan
	} else if c.result != nil && c.result.Outcome == runstate.Aborted {
		p, _ = plan.Decode(c.result.State().Begun.Plan) // an unreadable plan is not repeated
	}
	isDeclared := !p.Infers(bad.Column) || slices.ContainsFunc(p.Types, func(c runstate.Column) bool { return c.Name == bad.Column })
	isOfColumn := bad.Column != "" || bad.Reason == cause.UndeclaredKey
	hasProvisionalType := p.Resolved.Provisional && isOfColumn && !isDeclared
	return p.Resolved.Sampled || hasProvisionalType
}

// amendExceptions reports whether the last attempt calls for other exceptions, and can be taken back.
func (c *command) amendExceptions() (changed bool) {
	suspended := errors.Is(c.failure(), run.ErrSuspended) && c.spec.PostponeTables
	leftNothing := c.result == nil || c.result.Outcome == runstate.Aborted
	mayTakeBack := leftNothing || suspended
	if c.tables == nil || !mayTakeBack {
		return false
	}
	var reading time.Duration
	if c.result != nil {
		reading = c.Retry.Now().Sub(c.req.Run.Began())
	}
	c.exceptions, changed = c.tables.Replan(c.failure(), reading)
	return changed
}

// replan prepares the attempt with those exceptions. Upserts that a suspended run has applied stay, and are
// applied again. If that run cannot be retracted, its failure is the command's.
func (c *command) replan(ctx context.Context) {
	suspended := errors.Is(c.failure(), run.ErrSuspended)
	c.log.attempt++
	c.guard.Reset()
	err := c.renew(ctx)
	if suspended {
		runs, _ := c.Store.WorkingSet(c.spec.Name)
		if err != nil || !c.retractCorrected(ctx, runs, true) {
			return
		}
	}
	c.result, c.err = nil, err
}

// startOver prepares the next attempt after one that has lost its snapshot, or sets the command's failure.
func (c *command) startOver(ctx context.Context) {
	err := c.StartOver(ctx, c.guard, c.failure())
	switch {
	case err == nil:
		c.result, c.err = nil, c.renew(ctx)
	case c.result == nil:
		c.err = err
	case c.result.Outcome == runstate.Aborted: // an unfinished run keeps its own failure
		c.result.Code = outcome.CodeOf(err)
		c.result.Failed(err)
	}
}

// failure returns the error of the last step or of its result.
func (c *command) failure() error {
	if c.result != nil {
		return c.result.Err()
	}
	return c.err
}

func (c *command) mustRestart() bool {
	switch r := c.result; {
	case r == nil || r.Outcome == "":
		return errors.Is(c.err, stage.ErrOvertaken) || errors.Is(c.err, publish.ErrRetracted)
	case r.Outcome == runstate.Aborted:
		return errors.Is(r.Err(), publish.ErrSlotLost) || errors.Is(r.Err(), publish.ErrRetracted)
	default:
		return !policyOf(c.req).satisfiedBy(r.State())
	}
}

// finishInterrupted checks the state, and finishes what earlier commands have left in it.
func (c *command) finishInterrupted(ctx context.Context) (*outcome.Result, error) {
	if err := runstate.CheckHome(c.Store.FS, c.Store.Dir); err != nil {
		return nil, outcome.Fail(outcome.Usage, "", err)
	}
	if c.missing != nil {
		if _, err := c.Store.FS.Stat(c.Store.Dir); errors.Is(err, fs.ErrNotExist) && c.committedMark(ctx, c.req) == nil {
			return nil, c.missing // no state, so nothing to finish
		}
	}
	c.mayRetract = c.missing == nil
	if runs, err := c.Store.WorkingSet(c.spec.Name); err == nil { // acquire reports the error
		c.Store.LogRecovered(runs)
		c.locateOpen(ctx, c.req, runs)
		c.retractCorrected(ctx, runs, false)
		if err := checkBookmarkKept(c.req, runs); err != nil {
			return nil, err
		}
	}
	return c.finishExisting(ctx, nil)
}

// renew replaces the request by one with a new run ID and a new view of the source.
func (c *command) renew(ctx context.Context) error {
	source.Close(c.req.Source)
	c.req.Source, c.missing, c.tables, c.mayRetract = nil, nil, nil, false
	req, missing, err := c.NewRequest(ctx, c.spec, c.req.Key, c.req.Again)
	if err == nil {
		c.req = req
	}
	return cmp.Or(err, missing)
}

// beginNew begins and finishes a new run, unless the destinations show that none is needed.
func (c *command) beginNew(ctx context.Context) (*outcome.Result, error) {
	c.readSource = true
	c.req.Exceptions = c.exceptions
	c.req.Env = new(*c.Env)
	c.req.Log = slog.New(c.log)
	d := c.newDraft(false)
	d.sampling = schema.TrySample
	if c.infersAll {
		d.sampling = schema.InferAll
	}
	p, err := d.prepare(ctx, c.req, c.tracker)
	defer p.opened.close()
	defer d.index.Close()
	c.tables, c.compared = p.tables, p.compared
	c.others, c.findings = append(c.others, p.finished...), p.findings
	switch {
	case errors.Is(err, position.ErrUpToDate):
		p.tables.Root.WarnAboutSource()
		return &outcome.Result{Job: c.spec.Name, UpToDate: true}, nil
	case errors.Is(err, errOutdated):
		return p.opened.outdated(), nil
	case err != nil:
		return nil, err
	case p.mark != nil && c.req.Key != "":
		return new(c.followKey(ctx, p.mark)), nil
	case p.mark != nil:
		r := c.Runner.Follow(ctx, p.mark, c.req.Digest, c.req.Plan)
		return new(c.Runner.ContinueExport(ctx, r, run.OptionsFor(c.req.Plan))), nil
	}
	if err := c.guard.Err(); err != nil {
		return nil, err
	}
	holdsLocks := yield.Holding(ctx)
	return c.finishExisting(ctx, func(runs []runstore.Entry) (*run.Active, error) { return p.opened.begin(p.record, holdsLocks, runs) })
}
