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

type beginFunc func(runs []runstore.Entry) (*run.Active, error)

// finishExisting finishes the job's runs until the request has a result. If the request has no run,
// it calls begin, or returns no result if begin is nil.
func (c *command) finishExisting(ctx context.Context, begin beginFunc) (*outcome.Result, error) {
	start := c.Retry.Now()
	for {
		next, err := c.acquire(ctx, begin)
		if _, claimed := errors.AsType[*runstate.ClaimedError](err); claimed && ctx.Err() == nil {
			continue // another process began the run first, so look again
		}
		if err != nil {
			return nil, err
		}

		var r *outcome.Result
		switch {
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
func (c *command) acquire(ctx context.Context, begin beginFunc) (next acquisition, err error) {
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
	case err != nil:
		return acquisition{}, err
	case own != nil && own.Open():
		return c.lockOwn(*own)
	case own != nil:
		return acquisition{ended: own}, nil
	case begin == nil:
		return acquisition{}, nil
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
	if r.Err != nil {
		c.tried[r.Run] = c.Store.Unreadable(r)
		return nil
	}
	if policyOf(c.req).resumes(r.Begun()) {
		return nil // it is the request's own run
	}

	l, err := c.Store.Lock(r)
	if errors.Is(err, vfs.ErrLocked) {
		return nil // another process is working on it
	}
	if err != nil {
		r.Err = err
		c.tried[r.Run] = c.Store.Unreadable(r)
		return nil
	}
	return c.Runner.Attach(l)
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
	s := l.State()
	isRequested := policyOf(c.req).commits().once && c.req.SamePlan(s.Begun)
	if isRequested && s.Decision != runstate.Abort && whyAbort(c.req, s) == "" {
		if err := c.Runner.BindRun(r.Run, nil); err != nil {
			return acquisition{}, errors.Join(err, l.Release())
		}
	}
	return acquisition{own: c.Runner.Attach(l)}, nil
}

// ownRun returns the run that stands for the request: the first incomplete one that it resumes, or
// else the latest that committed it, or nil.
func (c *command) ownRun(runs []runstore.Entry) (*runstore.Entry, error) {
	mode := policyOf(c.req)
	var ended *runstore.Entry
	for _, r := range runs {
		if r.Err != nil {
			mayBeOwn := r.Begun() == nil || mode.is(r.Begun())
			if ended == nil && !mode.commits().recorded && mayBeOwn {
				return nil, c.Store.Unreadable(r)
			}
			continue
		}
		if _, tried := c.tried[r.Run]; tried {
			continue
		}

		if r.Open() {
			if mode.resumes(r.Begun()) {
				return &r, nil
			}
			continue
		}

		s := r.View.State
		isRequested := mode.commits().once && mode.is(r.Begun())
		if isRequested && s.Ended.Outcome != runstate.Aborted && !s.Undone() {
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
	c.reportOther(r, why)
	if isEarlierCopyInDoubt(req, r) {
		return nil, outcome.Failf(outcome.NeedsIntervention, "",
			"--again was not started, because the receiver may have the files of run %s; decide about that run first", r.Run)
	}
	if repeats {
		return nil, outcome.Failf(outcome.Usage, "",
			"interrupted run %s exported the same source files to the same destination with a different job configuration; "+
				"no new export was started, because it would duplicate their rows. To export them anyway, use --again %d",
			r.Run, req.Again+1)
	}
	return nil, nil
}

func (c *command) reportOther(r outcome.Result, why string) {
	abortedOnPurpose := why != "" && r.Outcome == runstate.Aborted && r.Code == outcome.Done
	completedNow := r.Outcome == runstate.Done && !r.Already
	switch {
	case errors.Is(r.Err(), source.ErrChanged):
		c.leaveToStatus(r, "its source has changed")
	case abortedOnPurpose:
		r.Failed(outcome.Failf(outcome.Unavailable, "", "the run was interrupted, and then aborted (%s)", why))
		c.leaveToStatus(r, why)
	case r.Code != outcome.Done || completedNow:
		c.others = append(c.others, r)
	}
}

func isEarlierCopyInDoubt(req *request.Request, r outcome.Result) bool {
	unfinished, ok := errors.AsType[*publish.Unfinished](r.Err())
	if !ok || r.State() == nil || !slices.ContainsFunc(unfinished.Problems, publish.Problem.InDoubt) {
		return false
	}

	b := r.State().Begun
	return b.Key == req.Key && b.Again < req.Again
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
	committedRows := r.State() != nil && r.State().Decision == runstate.Commit && r.Rows != 0
	if policyOf(req).commits().recorded || !committedRows {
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
	if err != nil {
		return false
	}

	p.Vars = p.RunVars(s.Begun.Key, s.Begun.Export())
	_, _, err = exporter.Catalog.Sources().Reopen(ctx, p, s.Begun.Source, s.Begun.Splits, s.Staged())
	return err == nil
}

// finishOwn finishes the requested run. It returns nothing if that is out of the way without having
// served the request, which must then be looked up again.
func (c *command) finishOwn(ctx context.Context, ar *run.Active) (*outcome.Result, error) {
	req := c.req
	s := ar.State()
	b := s.Begun
	if s.Ended != nil { // it ended between reading its journal and locking it
		_ = ar.Close() // nothing was written
		return nil, nil
	}
	opts, err := policyOf(req).takeOver(s)
	if outcome.CodeOf(err) == outcome.Usage {
		verb := "abandon"
		if s.Decision == runstate.Commit {
			verb = "resume"
		}
		err = outcome.Fail(outcome.Usage, c.Command("%s %s", verb, b.Export()), err)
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
	if opts.Abandon {
		if r.Code == outcome.Done || errors.Is(r.Err(), publish.ErrUndone) {
			return nil, nil
		}
		return &r, nil
	}

	resumed := !ar.Fresh
	if !c.needsReplacement(r, resumed, wasAborting) {
		return &r, nil
	}
	if resumed && errors.Is(r.Err(), source.ErrChanged) {
		c.logChangedSource(r)
	}
	return nil, nil
}

func (c *command) needsReplacement(r outcome.Result, resumed, wasAborting bool) bool {
	if r.Outcome != runstate.Aborted {
		return false
	}

	undoneByRestore := errors.Is(r.Err(), publish.ErrUndone)
	if wasAborting || undoneByRestore {
		return true
	}
	if !resumed {
		return false
	}

	cannotResume := errors.Is(r.Err(), outcome.ErrPartialRead) || errors.Is(r.Err(), source.ErrChanged)
	return cannotResume || c.req.MayReplan(r.Err())
}

func (c *command) logChangedSource(r outcome.Result) {
	if c.req.SelectsFiles() {
		c.Log.Warn("a source file was replaced before its interrupted run had published it, so only the new version is exported",
			"run", r.Run, "error", r.Err())
		return
	}
	c.Log.Info("starting again, because the source of the interrupted run has changed", "run", r.Run)
}

const whyOtherKeys = "the job now encrypts its files, or has other OpenPGP keys"

// whyAbort returns the reason to abort an interrupted run of the request's job instead of finishing it, or "".
// `on_pending: abort` never applies to a chain, whose earlier checkpoints may be published.
func whyAbort(req *request.Request, s *runstate.State) string {
	if s.Decision != runstate.Undecided {
		return ""
	}

	p := req.Plan
	if p.OnPending == plan.PendingAbort && s.Begun.Chain == nil {
		return "on_pending: abort"
	}
	if !p.Encrypts() {
		return ""
	}

	then := req.Compare(s.Begun)
	otherKeys := p.KeySets != nil && !slices.Equal(then.Plan.KeySets, p.KeySets)
	if then.SameJob && (otherKeys || !then.Plan.Encrypts()) {
		return whyOtherKeys
	}
	return ""
}
