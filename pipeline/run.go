package pipeline

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The delivery guarantees of runs with and without an idempotency key.
const (
	LabelKeyed   = "exactly_once"
	LabelUnkeyed = "exactly_once from this state directory"
)

// Run exports a plan under an idempotency key. Without a key, the plan and the source's fingerprint
// identify the export. The job's interrupted runs are finished first. The last result is that of
// the requested export.
func (e *Engine) Run(ctx context.Context, spec plan.Plan, key string, again int) []Result {
	results, err := e.runAll(ctx, spec, key, again)
	if err != nil {
		r := Result{Job: spec.Name, Key: key}
		r.failed(err)
		results = append(results, r)
	}
	return results
}

func (e *Engine) runAll(ctx context.Context, spec plan.Plan, key string, again int) ([]Result, error) {
	req, missing, err := e.newRequest(ctx, spec, key, again)
	if err != nil {
		return nil, err
	}
	defer func() { source.Close(req.source) }()
	if err := runstate.CheckHome(e.FS, e.State); err != nil {
		return nil, fail(Usage, "", err)
	}
	if missing != nil {
		if _, err := e.FS.Stat(e.State); errors.Is(err, fs.ErrNotExist) {
			return nil, missing // no state, so nothing to finish
		}
	}
	if runs, err := e.workingSet(spec.Name); err == nil { // acquire reports the error
		e.logRecovered(runs)
	}
	tried := map[runstate.Token]error{}
	others, r, err := e.finishExisting(ctx, req, tried, nil)
	if r == nil && err == nil {
		err = missing
	}
	started := r == nil && err == nil // a pipe can be read only once
	if started {
		others, r, err = e.beginNew(ctx, req, tried, others)
	}
	for restarts := 0; req.startsOver(r, err); restarts++ {
		if r != nil && r.Outcome == runstate.Done && !r.Already {
			others = append(others, *r)
		}
		if r = nil; restarts == maxRestarts || started && spec.Source.Connector == plan.ConnectorPipe {
			err = cmp.Or[error](err, failf(Locked, "", "another process committed to the same destination first; run the command again"))
			break
		}
		source.Close(req.source)
		if req, missing, err = e.newRequest(ctx, spec, key, again); err == nil && missing == nil {
			others, r, err = e.beginNew(ctx, req, tried, others)
		}
		started, err = true, errors.Join(err, missing)
	}
	if r != nil && r.Code == Done && r.Outcome == runstate.Done && r.Run != req.run {
		e.compareWithCommitted(ctx, req, r)
	}
	for _, run := range slices.Sorted(maps.Keys(tried)) {
		if tried[run] != nil {
			o := Result{Run: run, Job: spec.Name}
			o.failed(tried[run])
			others = append(others, o)
		}
	}
	if r != nil {
		others = append(others, *r)
	}
	return others, err
}

// maxRestarts limits how often one command starts over after losing a race.
const maxRestarts = 3

// startsOver reports whether the request needs a new run: its own lost a race, or r is the result
// of a predecessor.
func (req request) startsOver(r *Result, err error) bool {
	switch {
	case r == nil || r.Outcome == "":
		return errors.Is(err, stage.ErrOvertaken)
	case r.Outcome == runstate.Aborted:
		return errors.Is(r.err, publish.ErrSlotLost)
	}
	return !req.policy.satisfiedBy(req, r.state)
}

// finishExisting finishes the job's runs until the request has a result. If the request has no run,
// it calls begin, or returns no result if begin is nil.
func (e *Engine) finishExisting(ctx context.Context, req request, tried map[runstate.Token]error, begin func([]Entry) (*activeRun, error)) (others []Result, r *Result, err error) {
	start := e.Patience.Now()
	for {
		c, err := e.acquire(ctx, req, tried, begin)
		if _, claimed := errors.AsType[*runstate.ClaimedError](err); claimed && ctx.Err() == nil {
			continue // another process began the run
		}
		switch {
		case err != nil:
			return others, nil, err
		case c.ended != nil:
			r, err := e.alreadyEnded(ctx, *c.ended, req, false)
			if r != nil {
				*r = e.continueExport(ctx, *r, optionsFor(req.plan))
			}
			if r != nil || err != nil {
				return others, r, err
			}
			tried[c.ended.Run] = nil // a keyless export whose output is gone does not count
		case c.busy != nil:
			if !e.waitFor(ctx, start, e.Wait, lockPoll) {
				return others, nil, e.heldBy(*c.busy, start)
			}
		case c.active == nil:
			return others, nil, nil
		case c.own:
			r, again, err := e.finishOwn(ctx, c.active, req)
			if again {
				continue
			}
			return others, r, err
		default:
			tried[c.active.run()] = nil
			o := e.finishOther(ctx, c.active, req.plan)
			if o.state != nil {
				tried[o.state.Begun.Run] = nil // a later link of its chain
			}
			if errors.Is(o.err, errPartialRead) && o.Outcome == runstate.Aborted && req.key == "" {
				// A failure would invite a retry, which without a key exports the rows again.
				e.Log.Warn("aborted an interrupted run, because its source cannot be resumed", "run", o.Run, "key", o.Key)
				continue
			}
			repeats := e.wouldRepeat(ctx, req, o)
			if repeats && req.samePlan(o.state.Begun) {
				return others, &o, nil
			}
			if o.Code != Done || o.Outcome == runstate.Done && !o.Already {
				others = append(others, o)
			}
			if repeats {
				return others, nil, failf(Usage, "", "interrupted run %s exported the same source files to the same destination with a different job configuration; "+
					"no new export was started, because it would duplicate their rows. To export them anyway, use --again %d", o.Run, req.again+1)
			}
		}
	}
}

// finishOther finishes an interrupted run of another key under its own plan. Its failure does not
// block the requested export.
func (e *Engine) finishOther(ctx context.Context, ar *activeRun, now plan.Plan) Result {
	e.Log.Debug("resuming an interrupted run", "run", ar.run(), "handles", len(ar.state().Outstanding()))
	opts := ResumeOptions{}
	if abortsPending(now, ar.state()) {
		opts = ResumeOptions{Abandon: true, Why: "on_pending: abort"}
	}
	return e.finish(ctx, ar, opts)
}

// finishRun drives a run, releases it and returns its result. If another run committed the key, the
// result is that run's.
func (e *Engine) finishRun(ctx context.Context, ar *activeRun, opts ResumeOptions) Result {
	var r Result
	err := ar.drive(ctx, opts)
	r.fill(ar.state())
	r.Changes = ar.changes(ctx)
	if e.OnLeft != nil {
		left := r
		if err != nil && r.Outcome == "" {
			left.failed(err)
		}
		e.OnLeft(left)
	}
	digest := ar.state().Begun.PlanDigest
	if closed := ar.close(); closed != nil && err == nil {
		err = fail(Incomplete, e.command("resume %s", r.Run), closed)
	}
	if foreign, ok := errors.AsType[*publish.ForeignMark](err); ok && r.Outcome == runstate.Aborted {
		if ar.state().Begun.Follows != "" { // later commits in a sequence may have different plans
			return e.settle(ctx, foreign.Mark)
		}
		return e.follow(ctx, foreign.Mark, digest, ar.plan)
	}
	if err != nil {
		r.failed(err)
		return r
	}
	switch {
	case r.Outcome == runstate.Partial:
		r.failed(partial(ar.state()))
	case r.Outcome == runstate.Aborted && opts.Abandon && ar.state().Begun.Continues():
		r.Outcome = runstate.Partial
	case r.Outcome == runstate.Aborted && ar.next == nil && ar.state().Begun.Continues():
		r.failed(publish.ErrSlotLost) // the destination shows what became of the chain
	case r.Outcome == runstate.Aborted && !opts.Abandon && ar.next == nil:
		r.failed(failf(Unavailable, "", "run %s was aborted: %s", r.Run, ar.state().Why))
	}
	return r
}

// finishOwn finishes the requested run. again means that the caller must look up the key again.
func (e *Engine) finishOwn(ctx context.Context, ar *activeRun, req request) (r *Result, again bool, err error) {
	s, b := ar.state(), ar.state().Begun
	if s.Ended != nil { // it ended between reading its journal and locking it
		return nil, true, ar.close()
	}
	opts, err := req.policy.takeOver(req, s)
	if err != nil {
		return nil, false, errors.Join(err, ar.close())
	}
	if req.samePlan(b) {
		ar.plan = ar.plan.WithConnections(req.plan.Of(b.Export()))
	}
	wasAborting := s.Decision == runstate.Abort
	o := e.finish(ctx, ar, opts)
	if opts.Abandon {
		return &o, o.Code == Done, nil
	}
	return &o, o.Outcome == runstate.Aborted && (wasAborting || !ar.fresh && errors.Is(o.err, errPartialRead)), nil
}

// abortsPending reports whether `on_pending: abort` applies to a run. It never does to a chain, whose
// earlier checkpoints may be published.
func abortsPending(p plan.Plan, s *runstate.State) bool {
	return p.OnPending == plan.PendingAbort && s.Decision == runstate.Undecided && s.Begun.Chain == nil
}

// planMismatch returns the failure for a key that a run with a different plan already uses. has
// describes that run's state, and ways the remedies.
func planMismatch(now plan.Plan, b *runstate.Begun, has, ways string) error {
	then, err := plan.Decode(b.Plan)
	if err != nil {
		return fail(NeedsIntervention, "", err)
	}
	diff := now.Of(b.Export()).Differences(then)
	verdict := classify(now, b)
	switch _, records := then.Records(); {
	case ways != exportedWays:
	case !verdict.Replaceable():
		ways = "That export " + verdict.Why + ", so use a different key"
	case records:
		ways = "Restore the previous configuration, or use a new key"
	}
	if len(diff) == 0 {
		diff = []string{"defaults differ between clinkctl versions"}
	}
	return failf(Usage, "", "run %s %s with a different job configuration (%s). %s", b.Export(), has, strings.Join(diff, "; "), ways)
}

// Message fragments for planMismatch.
const (
	openKey      = "is incomplete and uses this key"
	openWays     = "Restore the previous configuration, use a new key, or abandon that run"
	committedKey = "already committed this key"
	exportedWays = "Restore the previous configuration, use --overwrite to replace exported files, or use a new key"
)

// samePlan reports whether a run has the plan p, whose digest is given, apart from tuning options.
func samePlan(p plan.Plan, digest string, b *runstate.Begun) bool {
	if b.PlanDigest == digest || b.Position != nil && p.Incremental != nil {
		return true
	}
	then, err := plan.Decode(b.Plan)
	return err == nil && p.Of(b.Export()).SameExport(then)
}
