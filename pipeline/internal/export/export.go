// Package export decides which run a request needs: an existing one, a new one or none. Each
// export mode is a policy.
package export

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Exporter serves requests.
type Exporter struct {
	*process.Env
	Store  *runstore.Store
	Sinks  *sinks.Opener
	Schema *schema.Resolver
	Runner *run.Runner
}

// Run exports a plan under an idempotency key. Without a key, the plan and the source's fingerprint
// identify the export. The job's interrupted runs are finished first. The last result is that of
// the requested export.
func (exporter *Exporter) Run(ctx context.Context, spec plan.Plan, key string, again int) []outcome.Result {
	results, err := exporter.runAll(ctx, spec, key, again)
	if err != nil {
		r := outcome.Result{Job: spec.Name, Key: key}
		r.Failed(err)
		results = append(results, r)
	}
	return results
}

func (exporter *Exporter) runAll(ctx context.Context, spec plan.Plan, key string, again int) ([]outcome.Result, error) {
	req, missing, err := exporter.NewRequest(ctx, spec, key, again)
	if err != nil {
		return nil, err
	}
	defer func() { source.Close(req.Source) }()
	steps := seriesOf(spec)
	defer steps.close()
	req.policy = steps.policyFor(req)
	if err := runstate.CheckHome(exporter.Store.FS, exporter.Store.Dir); err != nil {
		return nil, outcome.Fail(outcome.Usage, "", err)
	}
	if missing != nil {
		if _, err := exporter.Store.FS.Stat(exporter.Store.Dir); errors.Is(err, fs.ErrNotExist) && exporter.committedMark(ctx, req) == nil {
			return nil, missing // no state, so nothing to finish
		}
	}
	if runs, err := exporter.Store.WorkingSet(spec.Name); err == nil { // acquire reports the error
		exporter.Store.LogRecovered(runs)
		exporter.locateOpen(ctx, req, runs)
		exporter.retractCorrected(ctx, req, runs, false)
	}
	tried := map[runstate.Token]error{}
	others, r, err := exporter.finishExisting(ctx, req, tried, nil)
	if r == nil && err == nil && missing != nil {
		if mark := exporter.committedMark(ctx, req); mark != nil {
			r = new(exporter.followKey(ctx, req, mark))
		} else {
			err = missing
		}
	}
	started := r == nil && err == nil // a pipe can be read only once
	if started {
		others, r, err = exporter.beginNew(ctx, req, tried, others)
	}
	if errors.Is(err, run.ErrSuspended) || r != nil && errors.Is(r.Err(), run.ErrSuspended) {
		if runs, _ := exporter.Store.WorkingSet(spec.Name); missing == nil && exporter.retractCorrected(ctx, req, runs, true) {
			started = true
			others, r, err = exporter.beginNew(ctx, req, tried, others)
		}
	}
	beginAnother := func() {
		source.Close(req.Source)
		r = nil
		if req, missing, err = exporter.NewRequest(ctx, spec, key, again); err == nil && missing == nil {
			req.policy = steps.policyFor(req)
			others, r, err = exporter.beginNew(ctx, req, tried, others)
		}
		started, err = true, errors.Join(err, missing)
	}
	for restarts := 0; ; restarts++ {
		for steps.committed(ctx, exporter, req, r) {
			if r, restarts, err = nil, 0, errStoppedLoad; !exporter.Stopped() {
				beginAnother()
			}
		}
		if !req.startsOver(r, err) {
			break
		}
		if r != nil && r.Outcome == runstate.Done && !r.Already && !r.State().Ended.Superseded {
			others = append(others, *r)
		}
		if r = nil; restarts == maxRestarts || started && spec.Source.Connector == plan.ConnectorPipe {
			err = cmp.Or[error](err, outcome.Failf(outcome.Locked, "", "another process committed to the same destination first; run the command again"))
			break
		}
		beginAnother()
	}
	if r != nil && r.Code == outcome.Done && r.Outcome == runstate.Done && r.Run != req.Run {
		exporter.compareWithCommitted(ctx, req, r)
	}
	failure := err
	if r != nil && err == nil {
		failure = r.Err()
	}
	if done := exporter.refilled(ctx, req, failure); done != nil {
		r, err = done, nil
	}
	if err = req.policy.advise(exporter, req, err); r != nil && r.Err() != nil {
		r.Failed(req.policy.advise(exporter, req, r.Err()))
	}
	others, r, err = steps.report(ctx, exporter, others, r, err)
	if r != nil && r.Outcome == runstate.Done && !r.Already {
		exporter.Runner.Reassess(ctx, others)
	}
	for _, run := range slices.Sorted(maps.Keys(tried)) {
		if tried[run] != nil {
			o := outcome.Result{Run: run, Job: spec.Name}
			o.Failed(tried[run])
			others = append(others, o)
		}
	}
	if r != nil {
		exporter.reportCursor(req, r)
		exporter.reportTables(req, r)
		others = append(others, *r)
	}
	return others, err
}

// maxRestarts limits how often in a row one command starts over after losing a race.
const maxRestarts = 3

// startsOver reports whether the request needs a new run: its own lost a race, or r is the result
// of a predecessor.
func (req Request) startsOver(r *outcome.Result, err error) bool {
	switch {
	case r == nil || r.Outcome == "":
		return errors.Is(err, stage.ErrOvertaken) || errors.Is(err, publish.ErrRetracted)
	case r.Outcome == runstate.Aborted:
		return errors.Is(r.Err(), publish.ErrSlotLost) || errors.Is(r.Err(), publish.ErrRetracted)
	}
	return !req.policy.satisfiedBy(req, r.State())
}

// finishExisting finishes the job's runs until the request has a result. If the request has no run,
// it calls begin, or returns no result if begin is nil.
func (exporter *Exporter) finishExisting(ctx context.Context, req Request, tried map[runstate.Token]error, begin func([]runstore.Entry) (*run.Active, error)) (others []outcome.Result, r *outcome.Result, err error) {
	start := exporter.Retry.Now()
	for {
		c, err := exporter.acquire(ctx, req, tried, begin)
		if _, claimed := errors.AsType[*runstate.ClaimedError](err); claimed && ctx.Err() == nil {
			continue // another process began the run
		}
		switch {
		case err != nil:
			return others, nil, err
		case c.ended != nil:
			r, err := exporter.alreadyEnded(ctx, *c.ended, req, false)
			if r != nil {
				*r = exporter.Runner.ContinueExport(ctx, *r, run.OptionsFor(req.Plan))
			}
			if r != nil || err != nil {
				return others, r, err
			}
			tried[c.ended.Run] = nil // a keyless export whose output is gone does not count
		case c.busy != nil:
			if !exporter.WaitFor(ctx, start, exporter.Wait, process.LockPoll) {
				return others, nil, exporter.Store.HeldBy(*c.busy, start)
			}
		case c.active == nil:
			return others, nil, nil
		case c.own:
			r, again, err := exporter.finishOwn(ctx, c.active, req)
			if again {
				continue
			}
			return others, r, err
		default:
			tried[c.active.ID()] = nil
			o := exporter.finishOther(ctx, c.active, req.Plan)
			if o.State() != nil {
				tried[o.State().Begun.Run] = nil // a later link of its chain
			}
			if errors.Is(o.Err(), outcome.ErrPartialRead) && o.Outcome == runstate.Aborted && req.Key == "" {
				// A failure would invite a retry, which without a key exports the rows again.
				exporter.Log.Warn("aborted an interrupted run, because its source cannot be resumed", "run", o.Run, "key", o.Key)
				continue
			}
			repeats := exporter.wouldRepeat(ctx, req, o)
			if repeats && req.samePlan(o.State().Begun) {
				return others, &o, nil
			}
			if o.Code != outcome.Done || o.Outcome == runstate.Done && !o.Already {
				others = append(others, o)
			}
			if err := req.checkDoubt(o); err != nil {
				return others, nil, err
			}
			if repeats {
				return others, nil, outcome.Failf(outcome.Usage, "", "interrupted run %s exported the same source files to the same destination with a different job configuration; "+
					"no new export was started, because it would duplicate their rows. To export them anyway, use --again %d", o.Run, req.Again+1)
			}
		}
	}
}

// finishOther finishes an interrupted run of another key under its own plan. Its failure does not
// block the requested export.
func (exporter *Exporter) finishOther(ctx context.Context, ar *run.Active, now plan.Plan) outcome.Result {
	exporter.Log.Debug("resuming an interrupted run", "run", ar.ID(), "handles", len(ar.State().Outstanding()))
	opts := run.ResumeOptions{}
	if abortsPending(now, ar.State()) {
		opts = run.ResumeOptions{Abandon: true, Why: "on_pending: abort"}
	}
	return exporter.Runner.Finish(ctx, ar, opts)
}

// finishOwn finishes the requested run. again means that the caller must look up the key again.
func (exporter *Exporter) finishOwn(ctx context.Context, ar *run.Active, req Request) (r *outcome.Result, again bool, err error) {
	s, b := ar.State(), ar.State().Begun
	if s.Ended != nil { // it ended between reading its journal and locking it
		return nil, true, ar.Close()
	}
	opts, err := req.policy.takeOver(req, s)
	if outcome.CodeOf(err) == outcome.Usage {
		err = outcome.Fail(outcome.Usage, exporter.Command("abandon %s", b.Export()), err)
	}
	if err != nil {
		return nil, false, errors.Join(err, ar.Close())
	}
	if req.samePlan(b) {
		ar.Plan = ar.Plan.WithConnections(req.Plan.Of(b.Export()))
	}
	if !opts.Abandon && s.Decision != runstate.Abort && editedExpressions(req.Plan, b) {
		exporter.Log.Warn("an interrupted run has begun to publish, so it is finished with its own filter and select list", "run", b.Export())
	}
	wasAborting := s.Decision == runstate.Abort
	o := exporter.Runner.Finish(ctx, ar, opts)
	if opts.Abandon {
		return &o, o.Code == outcome.Done || errors.Is(o.Err(), publish.ErrUndone), nil
	}
	return &o, o.Outcome == runstate.Aborted && (wasAborting || errors.Is(o.Err(), publish.ErrUndone) || !ar.Fresh && errors.Is(o.Err(), outcome.ErrPartialRead)), nil
}

// abortsPending reports whether `on_pending: abort` applies to a run. It never does to a chain, whose
// earlier checkpoints may be published.
func abortsPending(p plan.Plan, s *runstate.State) bool {
	return p.OnPending == plan.PendingAbort && s.Decision == runstate.Undecided && s.Begun.Chain == nil
}
