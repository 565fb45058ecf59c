package export

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// This file deals with the runs that the job's state already has. The request's "own" run is the
// one that its policy accepts as the requested export, even if an earlier command began it. All
// the rest are "other" runs. A run that is incomplete, and that no process has locked, is
// interrupted. Either kind may be unwanted, because the request does not describe it; see unwanted.go.

// beginFunc creates and locks a new run. It is called under the job lock, with the job's runs.
type beginFunc func(runs []runstore.Entry) (*run.Active, error)

// finishExisting finishes the job's interrupted runs one by one, until the request has a result or
// an error. If the request has no run of its own, begin creates one, which is finished too. If
// begin is nil, finishExisting returns nil, nil in that case.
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
		case next.unwanted != nil:
			r, err = c.setAside(ctx, next.unwanted, next.differences)
		case next.other != nil:
			err = c.finishOther(ctx, next.other)
		case next.own != nil:
			r, err = c.finishOwn(ctx, next.own)
		case next.ended != nil:
			r, err = c.confirm(ctx, *next.ended)
			if r != nil { // an export that commits each checkpoint may have more to do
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

// acquisition is the next run to work on. It has at most one.
type acquisition struct {
	unwanted    *run.Active // an interrupted run that the request does not describe
	differences []string    // why

	other *run.Active     // an interrupted run of another export
	own   *run.Active     // the requested run
	ended *runstore.Entry // the requested run, already committed
	busy  *runstore.Entry // the requested run, owned by another process
}

// acquire selects the next run to work on, and locks it if it is interrupted or new. Interrupted
// runs of other exports come first, and then the request's own run. If there is neither, acquire
// calls begin, or returns an empty acquisition if begin is nil. It holds the job lock throughout.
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
		other := c.lockOther(r)
		if other == nil {
			continue
		}
		if differences := c.differences(other.State()); len(differences) > 0 {
			return acquisition{unwanted: other, differences: differences}, nil
		}
		if c.hasStagedRequest(ctx, other.State()) {
			return acquisition{own: other}, nil
		}
		return acquisition{other: other}, nil
	}

	own := c.ownRun(runs)
	switch {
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

// hasStagedRequest reports whether an interrupted plain run of the same request has staged rows that a new
// run would add again: all rows of a database or pipe, or the start of files that have grown since. Such
// runs may run side by side while they are alive, so none has the request's place before it is locked.
func (c *command) hasStagedRequest(ctx context.Context, s *runstate.State) bool {
	req := c.req
	if !req.IsPlain() || req.Plan.Overwrite || s.Decision == runstate.Abort || !req.SameDates(s.Begun) {
		return false
	}
	if !req.Plan.Source.Traits().Fingerprinted {
		return s.Tiled() == nil
	}

	samePath, _ := req.CompareFiles(s.Begun, request.ByPath)
	return len(samePath) > 0 && c.sourceIntact(ctx, s)
}

// runsFor returns the job's working set (its incomplete and latest runs) together with the ended
// runs that could satisfy a request, oldest first.
func (exporter *Exporter) runsFor(req *request.Request) ([]runstore.Entry, error) {
	if wantsKeyOnce(req) {
		return exporter.Store.WorkingSet(req.Plan.Name, runstore.ExportName(req.Key, ""))
	}
	return exporter.Store.WorkingSet(req.Plan.Name)
}

// lockOther locks and returns r if it is an interrupted run of another export, and this command has
// not tried it yet. Otherwise it returns nil. If the run cannot be read, the reason goes into
// c.tried, to be reported with the command's results.
func (c *command) lockOther(r runstore.Entry) *run.Active {
	if _, tried := c.tried[r.Run]; tried || !r.Open() || c.ownRunOnly {
		return nil
	}
	if r.Err != nil {
		c.tried[r.Run] = c.Store.Unreadable(r)
		return nil
	}
	if policyOf(c.req).resumes(r.Begun()) {
		return nil // it is the request's own run
	}
	if slices.Contains(c.req.Plan.IgnoredRuns, r.Export()) {
		return nil
	}

	l, err := c.Store.Lock(r)
	if errors.Is(err, vfs.ErrLocked) { // another process is working on it
		c.warnOfWorkflow(r.View.State)
		return nil
	}
	if err != nil {
		r.Err = err
		c.tried[r.Run] = c.Store.Unreadable(r)
		return nil
	}
	return c.Runner.Attach(l)
}

// warnOfWorkflow warns of an unwanted run that a cluster is still working on. Stopping its command has
// only stopped the waiting for it.
func (c *command) warnOfWorkflow(s *runstate.State) {
	if s.Workflow() == nil || s.Decision != runstate.Undecided || s.Begun.Key != c.req.Key {
		return
	}
	differences := c.differences(s)
	warning := message.Warnf("earlier_run", "%s is still running on Temporal, and differs from this command (%s). Unless it is wanted, stop it with `%s`",
		run.Describe(s.Begun), strings.Join(differences, ", "), c.Command("abandon %s", s.Begun.Export()))
	if len(differences) > 0 && !slices.ContainsFunc(c.warnings, warning.Repeats) {
		c.warnings = append(c.warnings, warning)
	}
}

// lockOwn locks the request's incomplete run, or returns it as busy if another process has the
// lock.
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
	if differences := c.differences(s); len(differences) > 0 {
		return acquisition{unwanted: c.Runner.Attach(l), differences: differences}, nil
	}

	// Tell a cluster's coordinator, if there is one, that this run carries out its export. That does
	// not hold for a run that will be aborted or followed by a new one.
	if policyOf(c.req).commitsOnce() && s.Decision != runstate.Abort && whyAbort(c.req, s) == "" {
		if err := c.Runner.BindRun(r.Run, nil); err != nil {
			return acquisition{}, errors.Join(err, l.Release())
		}
	}

	return acquisition{own: c.Runner.Attach(l)}, nil
}

// ownRun returns the run that stands for the request: the first incomplete run that the request
// resumes, or else the latest ended run that has committed its key, or nil. It skips the runs in
// c.tried. runs must be sorted oldest first.
func (c *command) ownRun(runs []runstore.Entry) (ended *runstore.Entry) {
	for _, r := range runs {
		if _, tried := c.tried[r.Run]; tried || r.Err != nil {
			continue
		}
		if r.Open() {
			if policyOf(c.req).resumes(r.Begun()) {
				return &r
			}
			continue
		}

		s := r.View.State
		if wantsKeyOnce(c.req) && isRequested(c.req, s.Begun) && s.Ended.Outcome != runstate.Aborted && !s.Undone() {
			ended = &r
		}
	}
	return ended
}

// confirm checks the request's ended run against the destinations, and returns its result. It
// returns nil if the run no longer counts, as when its output is gone. ownRun then skips that run.
func (c *command) confirm(ctx context.Context, ended runstore.Entry) (*outcome.Result, error) {
	r := &outcome.Result{Already: true}
	r.Fill(ended.View.State)
	if counts, err := c.confirmKey(ctx, r); !counts || err != nil {
		c.tried[ended.Run] = nil
		return nil, err
	}
	return r, nil
}

// finishOther finishes an interrupted run of another export under that run's own plan. Its failure does
// not block the request, unless that could now deliver the run's rows twice.
func (c *command) finishOther(ctx context.Context, ar *run.Active) error {
	req := c.req
	c.tried[ar.ID()] = nil
	c.Log.Debug("resuming an interrupted run", "run", ar.ID(), "handles", len(ar.State().Outstanding()))

	why := whyAbort(req, ar.State())
	r := c.Runner.Finish(ctx, ar, run.ResumeOptions{Abandon: why != "", Why: why, Unasked: true})
	if r.State() != nil {
		c.tried[r.State().Begun.Run] = nil // with commit: checkpoint, this may be a later run
	}

	// The request makes up for an aborted run of its own key, but not for that of another.
	if r.Key != req.Key && !yield.Holding(ctx) {
		results := c.Continue(ctx, r)
		c.others = append(c.others, results[:len(results)-1]...)
		r = results[len(results)-1]
		c.tried[r.Run] = nil
	}

	if errors.Is(r.Err(), outcome.ErrPartialRead) && r.Outcome == runstate.Aborted && req.Key == "" {
		// The run had read part of a source that cannot be read again. Reporting that as a failure
		// would invite a retry of the command, which without a key exports the rows again.
		message.Warnf("aborted", "aborted an interrupted run, because its source cannot be resumed").
			Log(c.Log, "run", r.Run, "key", r.Key)
		return nil
	}

	c.reportOther(r, why)
	if isEarlierCopyInDoubt(req, r) {
		return outcome.Failf(outcome.NeedsIntervention, nil,
			"--again was not started, because the receiver may have the files of run %s; decide about that run first", r.Run).
			Because(cause.EarlierInDoubt)
	}
	return nil
}

// reportOther reports how the run of another export has ended, either in the command's results
// or only in the log and the job's status. why is this command's reason to abort the run, or "".
func (c *command) reportOther(r outcome.Result, why string) {
	abortedOnPurpose := why != "" && r.Outcome == runstate.Aborted && r.Code == outcome.Done
	completedNow := r.Outcome == runstate.Done && !r.Already

	switch {
	case errors.Is(r.Err(), source.ErrChanged):
		c.leaveToStatus(r, "its source has changed")
	case errors.Is(r.Err(), run.ErrStale):
		c.leaveToStatus(r, run.ErrStale.Error())
	case errors.Is(r.Err(), run.ErrDeleted):
		c.leaveToStatus(r, run.ErrDeleted.Error())
	case r.Code == outcome.BadData && r.Outcome == runstate.Aborted && c.req.Compare(r.State().Begun).Plan.Source.ByRanges:
		c.leaveToStatus(r, "its source still has a bad row")
	case abortedOnPurpose:
		r.Failed(outcome.Failf(outcome.Unavailable, nil, "the run was interrupted, and then aborted (%s)", why).
			Because(cause.Aborted))
		c.leaveToStatus(r, why)
	case r.Code != outcome.Done || completedNow:
		c.others = append(c.others, r)
	}
}

// isEarlierCopyInDoubt reports whether the request repeats the export of r with a higher
// --again, while it is unknown whether a receiver has collected that run's files.
func isEarlierCopyInDoubt(req *request.Request, r outcome.Result) bool {
	unfinished, ok := errors.AsType[*publish.Unfinished](r.Err())
	if !ok || r.State() == nil || !slices.ContainsFunc(unfinished.Problems, publish.Problem.InDoubt) {
		return false
	}

	b := r.State().Begun
	return b.Key == req.Key && b.Again < req.Again
}

// leaveToStatus logs the failure of another export and records it for the status command. The
// failure stays out of the exit code, because no retry of the request would help that export.
func (c *command) leaveToStatus(r outcome.Result, why string) {
	attempts.Log{Store: c.Store}.Resumed([]outcome.Result{r})
	if r.Outcome == runstate.Aborted {
		message.Warnf("aborted", "aborted an interrupted run (%s); it had published nothing, so it can be run again", why).
			Log(c.Log, "run", r.Run, "key", r.Key)
		return
	}
	message.Warnf("earlier_run", "an interrupted run cannot be finished").
		Log(c.Log, "run", r.Run, "key", r.Key, "error", r.Err(), "next", r.Next)
}

// sourceIntact reports whether everything that a run read is still in its source. It returns false
// if that cannot be checked.
func (exporter *Exporter) sourceIntact(ctx context.Context, s *runstate.State) bool {
	p, err := outcome.PlanOf(s)
	if err != nil {
		return false
	}

	p.Vars = p.RunVars(s.Begun.Key, s.Begun.Export())
	_, err = exporter.Catalog.Sources().Reopen(ctx, p, s.Begun.Source, s.Begun.Splits, s.Staged())

	// A file that has grown still has the run's rows, which a new export would repeat.
	why, _ := errors.AsType[cause.Cause](err)
	return err == nil || why == cause.GrowingFile
}

// finishOwn finishes the request's own run, new or interrupted, and returns its result. It
// returns nil, nil if the run has ended without giving the request a result, as when it was
// abandoned to make way for a new run. The caller must then look for the request's run again.
func (c *command) finishOwn(ctx context.Context, ar *run.Active) (*outcome.Result, error) {
	req := c.req
	s := ar.State()
	b := s.Begun
	if s.Ended != nil { // it ended between reading its journal and locking it
		_ = ar.Close() // nothing was written
		return nil, nil
	}

	// Use the job's current connection options, which may have changed since the run began.
	opts := policyOf(req).takeOver(s)
	ar.Plan = ar.Plan.WithConnections(req.Plan.Of(b.Export()))

	wasAborting := s.Decision == runstate.Abort
	r := c.Runner.Finish(ctx, ar, opts)

	// An abandoned run has a result for the request only if abandoning it has failed.
	if opts.Abandon {
		if r.Code == outcome.Done {
			return nil, nil
		}
		return &r, nil
	}

	resumed := !ar.Fresh
	if !c.needsReplacement(r, resumed, wasAborting) {
		return &r, nil
	}
	if resumed {
		c.logReplacement(r)
	}
	return nil, nil
}

// needsReplacement reports whether the request's run has been aborted for a reason that calls
// for a new run instead of a failure. resumed means that an earlier command began the run, and
// wasAborting that its abort was already decided when this command locked it.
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

	// A new run reads the source as it is now. Copying or postponing a failed table (replanning)
	// also needs a run that this command has prepared.
	cannotResume := errors.Is(r.Err(), outcome.ErrPartialRead) || errors.Is(r.Err(), source.ErrChanged) || errors.Is(r.Err(), run.ErrDeleted)
	return cannotResume || errors.Is(r.Err(), run.ErrStale) || c.req.MayReplan(r.Err())
}

// logReplacement reports that an interrupted run was aborted because of a change to its source or
// destination.
func (c *command) logReplacement(r outcome.Result) {
	switch err := r.Err(); {
	case errors.Is(err, run.ErrFilesGone) || errors.Is(err, run.ErrDeleted) || errors.Is(err, run.ErrStale):
		message.Warnf("starting_over", "starting the export again").Log(c.Log, "reason", r.State().Why, "run", r.Run)
	case errors.Is(err, source.ErrChanged):
		c.Log.Info("starting again, because the source of the interrupted run has changed", "run", r.Run, "error", err)
	}
}

// whyOtherKeys is the reason to abort a run whose files are not encrypted as the job now requires.
const whyOtherKeys = "the job now encrypts its files, or has other OpenPGP keys"

// whySnapshot is the reason to abort a run in key ranges whose job no longer accepts them.
const whySnapshot = "the job now asks for one snapshot"

// whyAbort returns the reason to abort an interrupted run of the request's job instead of finishing
// it, or "". Only a run that has not yet decided to commit or abort can have one.
func whyAbort(req *request.Request, s *runstate.State) string {
	if s.Decision != runstate.Undecided {
		return ""
	}

	// on_pending: abort never applies to a chain (an export that commits each checkpoint), because
	// its earlier checkpoints may be published.
	p := req.Plan
	if p.OnPending == plan.PendingAbort && s.Begun.Chain == nil {
		return "on_pending: abort"
	}

	then := req.Compare(s.Begun)
	if then.SameJob && then.Plan.Source.ByRanges && !p.Source.ByRanges {
		return whySnapshot
	}
	if !p.Encrypts() {
		return ""
	}

	// KeySets is nil if one of the OpenPGP keys is unavailable, so that they cannot be compared.
	otherKeys := p.KeySets != nil && !slices.Equal(then.Plan.KeySets, p.KeySets)
	if then.SameJob && (otherKeys || !then.Plan.Encrypts()) {
		return whyOtherKeys
	}
	return ""
}
