package export

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/internal/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// finishExisting finishes the job's runs until the request has a result. If the request has no run,
// it calls begin, or returns no result if begin is nil.
func (c *command) finishExisting(ctx context.Context, begin func([]runstore.Entry) (*run.Active, error)) (*outcome.Result, error) {
	start := c.Retry.Now()
	for {
		var r *outcome.Result
		next, err := c.acquire(ctx, begin)
		_, claimed := errors.AsType[*runstate.ClaimedError](err)
		switch {
		case claimed && ctx.Err() == nil: // another process began the run
			continue
		case err != nil:
		case next.other != nil:
			r, err = c.finishOther(ctx, next.other)
		case next.own != nil:
			r, err = c.finishOwn(ctx, next.own)
		case next.ended != nil:
			r, err = c.confirm(ctx, *next.ended)
			if r != nil {
				*r = c.Runner.ContinueExport(ctx, *r, run.OptionsFor(c.req.Plan))
			}
		case next.busy != nil:
			if !c.WaitFor(ctx, start, c.Wait, process.LockPoll) {
				err = c.Store.HeldBy(*next.busy, start)
			}
		default:
			return nil, nil
		}
		if r != nil || err != nil {
			return r, err
		}
	}
}

// acquisition is the next run to work on. At most one field is set.
type acquisition struct {
	other *run.Active     // an interrupted run of another export
	own   *run.Active     // the requested run
	ended *runstore.Entry // the requested run, already committed
	busy  *runstore.Entry // the requested run, owned by another process
}

// acquire selects and locks the next run, under the job lock: first interrupted runs of other exports,
// then the requested one. If the request has no run, it calls begin unless that is nil.
func (c *command) acquire(ctx context.Context, begin func([]runstore.Entry) (*run.Active, error)) (next acquisition, err error) {
	defer stall.Wait(ctx, "lock a run in", c.Store.Home)()
	job, err := c.Store.LockJob(ctx, c.spec.Name)
	if err != nil {
		return next, err
	}
	defer func() { err = errors.Join(err, job.Release()) }()
	runs, err := c.runsFor(c.req)
	if err != nil {
		return next, err
	}
	for _, r := range runs {
		if other := c.lockOther(r); other != nil {
			return acquisition{other: other}, nil
		}
	}
	own, err := c.ownRun(runs)
	switch {
	case own != nil && own.Open():
		return c.lockOwn(*own)
	case own != nil || err != nil || begin == nil:
		return acquisition{ended: own}, err
	}
	next.own, err = begin(runs)
	return next, err
}

// runsFor returns the working set and the ended runs that could satisfy a request.
func (exporter *Exporter) runsFor(req *request.Request) ([]runstore.Entry, error) {
	return exporter.Store.WorkingSet(req.Plan.Name, policyOf(req).commits().indexed...)
}

// lockOther locks r if it is an interrupted run of another export. It records unreadable ones in tried.
func (c *command) lockOther(r runstore.Entry) *run.Active {
	if _, tried := c.tried[r.Run]; tried || !r.Open() {
		return nil
	}
	if r.Err == nil {
		if policyOf(c.req).resumes(r.Begun()) {
			return nil
		}
		l, err := c.Store.Lock(r)
		if err == nil {
			return c.Runner.Attach(l)
		}
		if errors.Is(err, vfs.ErrLocked) { // it is live
			return nil
		}
		r.Err = err
	}
	c.tried[r.Run] = c.Store.Unreadable(r)
	return nil
}

func (c *command) lockOwn(r runstore.Entry) (acquisition, error) {
	l, err := c.Store.Lock(r)
	if errors.Is(err, vfs.ErrLocked) {
		return acquisition{busy: &r}, nil
	}
	if err != nil {
		r.Err = err
		return acquisition{}, c.Store.Unreadable(r)
	}
	if s := l.State(); policyOf(c.req).commits().once && c.req.SamePlan(s.Begun) && s.Decision != runstate.Abort && whyAbort(c.req, s) == "" {
		if err := c.Runner.BindRun(r.Run, nil); err != nil {
			return acquisition{}, errors.Join(err, l.Release())
		}
	}
	return acquisition{own: c.Runner.Attach(l)}, nil
}

// ownRun returns the run that stands for the request: the first incomplete one that it resumes, or
// else the latest that committed it, or nil.
func (c *command) ownRun(runs []runstore.Entry) (ended *runstore.Entry, _ error) {
	mode := policyOf(c.req)
	for _, r := range runs {
		switch _, tried := c.tried[r.Run]; {
		case r.Err != nil: // only the state can tell whether it is the requested keyless export
			mayBeOwn := r.Begun() == nil || mode.is(r.Begun())
			if ended == nil && !mode.commits().recorded && mayBeOwn {
				return nil, c.Store.Unreadable(r)
			}
		case tried:
		case r.Open():
			if mode.resumes(r.Begun()) {
				return &r, nil
			}
		case mode.commits().once && mode.is(r.Begun()) && r.View.State.Ended.Outcome != runstate.Aborted && !r.View.State.Undone():
			ended = &r
		}
	}
	return ended, nil
}

// confirm returns the result for a request whose run has ended, or nil if that run no longer counts.
func (c *command) confirm(ctx context.Context, ended runstore.Entry) (*outcome.Result, error) {
	r := &outcome.Result{Already: true}
	r.Fill(ended.View.State)
	if counts, err := policyOf(c.req).confirm(ctx, c, r); !counts || err != nil {
		c.tried[ended.Run] = nil
		return nil, err
	}
	return r, nil
}

// finishOther finishes an interrupted run of another export under its own plan. Its failure does not
// block the request, which gets a result only if that run turns out to have exported the same rows.
func (c *command) finishOther(ctx context.Context, ar *run.Active) (*outcome.Result, error) {
	req := c.req
	c.tried[ar.ID()] = nil
	c.Log.Debug("resuming an interrupted run", "run", ar.ID(), "handles", len(ar.State().Outstanding()))
	why := whyAbort(req, ar.State())
	r := c.Runner.Finish(ctx, ar, run.ResumeOptions{Abandon: why != "", Why: why})
	if r.State() != nil {
		c.tried[r.State().Begun.Run] = nil // a later link of its chain
	}
	if errors.Is(r.Err(), outcome.ErrPartialRead) && r.Outcome == runstate.Aborted && req.Key == "" {
		// A failure would invite a retry, which without a key exports the rows again.
		c.Log.Warn("aborted an interrupted run, because its source cannot be resumed", "run", r.Run, "key", r.Key)
		return nil, nil
	}
	repeats := c.wouldRepeat(ctx, r)
	if repeats && req.SamePlan(r.State().Begun) {
		return &r, nil
	}
	completed := r.Outcome == runstate.Done && !r.Already
	switch {
	case errors.Is(r.Err(), source.ErrChanged):
		c.leaveToStatus(r, "its source has changed")
	case why != "" && r.Outcome == runstate.Aborted && r.Code == outcome.Done:
		r.Failed(outcome.Failf(outcome.Unavailable, "", "the run was interrupted, and then aborted (%s)", why))
		c.leaveToStatus(r, why)
	case r.Code != outcome.Done || completed:
		c.others = append(c.others, r)
	}
	if u, ok := errors.AsType[*publish.Unfinished](r.Err()); ok && r.State() != nil && slices.ContainsFunc(u.Problems, publish.Problem.InDoubt) {
		if b := r.State().Begun; b.Key == req.Key && b.Again < req.Again {
			return nil, outcome.Failf(outcome.NeedsIntervention, "", "--again was not started, because the receiver may have the files of run %s; decide about that run first", r.Run)
		}
	}
	if repeats {
		return nil, outcome.Failf(outcome.Usage, "", "interrupted run %s exported the same source files to the same destination with a different job configuration; "+
			"no new export was started, because it would duplicate their rows. To export them anyway, use --again %d", r.Run, req.Again+1)
	}
	return nil, nil
}

// leaveToStatus keeps the failure of another export out of the exit code. No retry of the request would help it.
func (c *command) leaveToStatus(r outcome.Result, why string) {
	attempts.Log{Store: c.Store}.Resumed([]outcome.Result{r})
	if r.Outcome == runstate.Aborted {
		c.Log.Warn("aborted an interrupted run ("+why+"); it had published nothing, so it can be run again", "run", r.Run, "key", r.Key)
		return
	}
	c.Log.Warn("an interrupted run cannot be finished", "run", r.Run, "key", r.Key, "error", r.Err(), "next", r.Next)
}

// wouldRepeat reports whether a keyless request would export rows that the run of r, which was
// just resumed, has committed to one of the same destinations.
func (c *command) wouldRepeat(ctx context.Context, r outcome.Result) bool {
	req := c.req
	if policyOf(req).commits().recorded || r.State() == nil || r.State().Decision != runstate.Commit || r.Rows == 0 {
		return false
	}
	b := r.State().Begun
	sharesSink := slices.ContainsFunc(req.Plan.Of(b.Export()).Sinks, func(s plan.Sink) bool { return slices.Contains(r.Sinks, s.To) })
	if b.Key != "" || b.Again != req.Again || !sharesSink {
		return false
	}
	if !req.Plan.Source.Traits().Fingerprinted {
		return req.SamePlan(b)
	}
	if unchanged, _ := req.CompareFiles(b, request.ByContent); len(unchanged) > 0 {
		return true
	}
	sameName, _ := req.CompareFiles(b, request.ByPath)
	return len(sameName) > 0 && c.sourceIntact(ctx, r.State())
}

// sourceIntact reports whether everything that a run read is still in its source.
func (exporter *Exporter) sourceIntact(ctx context.Context, s *runstate.State) bool {
	p, err := outcome.PlanOf(s)
	if err == nil {
		p.Vars = p.RunVars(s.Begun.Key, s.Begun.Export())
		_, _, err = exporter.Catalog.Sources().Reopen(ctx, p, s.Begun.Source, s.Begun.Splits, s.Staged())
	}
	return err == nil
}

// finishOwn finishes the requested run. It returns nothing if that is out of the way without having
// served the request, which must then be looked up again.
func (c *command) finishOwn(ctx context.Context, ar *run.Active) (*outcome.Result, error) {
	req, s, b := c.req, ar.State(), ar.State().Begun
	if s.Ended != nil { // it ended between reading its journal and locking it
		_ = ar.Close() // nothing was written
		return nil, nil
	}
	opts, err := policyOf(req).takeOver(s)
	if outcome.CodeOf(err) == outcome.Usage {
		way := "abandon"
		if s.Decision == runstate.Commit {
			way = "resume"
		}
		err = outcome.Fail(outcome.Usage, c.Command("%s %s", way, b.Export()), err)
	}
	if err != nil {
		return nil, errors.Join(err, ar.Close())
	}
	if req.SamePlan(b) {
		ar.Plan = ar.Plan.WithConnections(req.Plan.Of(b.Export()))
	}
	wasAborting := s.Decision == runstate.Abort
	if !opts.Abandon && !wasAborting && editedExpressions(req, b) {
		c.Log.Warn("an interrupted run has begun to publish, so it is finished with its own filter and select list", "run", b.Export())
	}
	r := c.Runner.Finish(ctx, ar, opts)
	undone := errors.Is(r.Err(), publish.ErrUndone)
	gone := r.Code == outcome.Done || undone
	if !opts.Abandon {
		notResumable := !ar.Fresh && errors.Is(r.Err(), outcome.ErrPartialRead)
		outdated := !ar.Fresh && errors.Is(r.Err(), source.ErrChanged)
		mayReplan := !ar.Fresh && req.MayReplan(r.Err()) // which needs a run of this command's
		doomed := wasAborting || undone || notResumable || outdated || mayReplan
		gone = r.Outcome == runstate.Aborted && doomed
		if gone && outdated && c.req.SelectsFiles() { // the new version may be another delivery
			c.Log.Warn("a source file was replaced before its interrupted run had published it, so only the new version is exported", "run", r.Run, "error", r.Err())
		} else if gone && outdated {
			c.Log.Info("starting again, because the source of the interrupted run has changed", "run", r.Run)
		}
	}
	if gone {
		return nil, nil
	}
	return &r, nil
}

const whyOtherKeys = "the job now encrypts its files, or has other OpenPGP keys"

// whyAbort returns the reason to abort an interrupted run of the request's job instead of finishing it, or "".
// `on_pending: abort` never applies to a chain, whose earlier checkpoints may be published.
func whyAbort(req *request.Request, s *runstate.State) string {
	switch p := req.Plan; {
	case s.Decision != runstate.Undecided:
	case p.OnPending == plan.PendingAbort && s.Begun.Chain == nil:
		return "on_pending: abort"
	case p.Encrypts():
		then := req.Compare(s.Begun)
		otherKeys := p.KeySets != nil && !slices.Equal(then.Plan.KeySets, p.KeySets) // they are unknown if one is unavailable
		if then.SameJob && (otherKeys || !then.Plan.Encrypts()) {
			return whyOtherKeys
		}
	}
	return ""
}
