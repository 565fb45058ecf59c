package pipeline

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Resume finishes the named jobs and runs, or all incomplete runs if names is empty. Runs owned by
// a live process, and named runs that have ended, are only reported.
func (e *Engine) Resume(ctx context.Context, names []string, opts ResumeOptions) []Result {
	if err := runstate.CheckHome(e.FS, e.State); err != nil {
		return []Result{failedResult(fail(Usage, "", err))}
	}
	entries, err := e.named(names)
	if err != nil {
		return []Result{failedResult(err)}
	}
	e.logRecovered(entries)
	var results []Result
	for _, r := range entries {
		finished := slices.ContainsFunc(results, func(o Result) bool { return o.Run == r.export() })
		if finished { // with an earlier link, unless this one is a stale sibling
			r = e.entry(r.Job, r.Run)
		}
		if !r.open() && (finished || len(names) == 0) {
			continue
		}
		results = append(results, e.resumeOne(ctx, r, opts))
	}
	return results
}

func failedResult(err error) Result {
	var r Result
	r.failed(err)
	return r
}

// named resolves run IDs and job names to runs. Without names it returns all runs.
func (e *Engine) named(names []string) ([]Entry, error) {
	jobs, err := e.Jobs()
	if err != nil {
		return nil, fail(Unavailable, "", err)
	}
	var all, picked []Entry
	for _, job := range jobs {
		runs, err := e.Runs(job)
		if err != nil {
			return nil, fail(Unavailable, "", err)
		}
		all = append(all, runs...)
	}
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		if i := currentRun(all, runstate.Token(name)); i >= 0 {
			picked = append(picked, all[i])
			continue
		}
		n := len(picked)
		for _, r := range all {
			if string(r.Run) == name || r.Job == name && r.open() {
				picked = append(picked, r)
			}
		}
		if n == len(picked) && !slices.Contains(jobs, name) {
			return nil, failf(Usage, e.command("status"), "no job or run named %q in %s", name, e.Home)
		}
	}
	return picked, nil
}

// Find returns the run with the given ID.
func (e *Engine) Find(run runstate.Token) (Entry, error) {
	if _, err := runstate.ParseToken(string(run)); err != nil {
		return Entry{}, fail(Usage, e.command("status"), err)
	}
	runs, err := e.named([]string{string(run)})
	if err != nil {
		return Entry{}, err
	}
	return runs[0], nil
}

func (e *Engine) resumeOne(ctx context.Context, r Entry, opts ResumeOptions) Result {
	l, err := e.take(ctx, r)
	if err != nil {
		out := Result{Run: r.Run, Job: r.Job}
		if r.View != nil {
			out.fill(r.View.State)
		}
		out.failed(err)
		return out
	}
	return e.finish(ctx, e.attach(l), opts)
}

// take locks a run and opens its journal, waiting up to e.Wait.
func (e *Engine) take(ctx context.Context, r Entry) (*lockedRun, error) {
	defer stall.Wait(ctx, "lock a run in", e.Home)()
	start := e.Patience.Now()
	for {
		l, err := e.lockRun(r)
		switch {
		case errors.Is(err, vfs.ErrLocked):
			if !e.waitFor(ctx, start, e.Wait, lockPoll) {
				return nil, e.heldBy(r, start)
			}
		case err != nil:
			r.Err = err
			return nil, e.unreadable(r)
		default:
			return l, nil
		}
	}
}

// Abandon aborts an undecided run. If the run turns out to have a mark, it is finished instead.
func (e *Engine) Abandon(ctx context.Context, run runstate.Token, why string) Result {
	r, err := e.Find(run)
	if err == nil {
		r, err = e.stopCoordinator(ctx, r)
	}
	if err != nil {
		return failedResult(err)
	}
	if r.Err == nil && r.View.State.Ended != nil && r.View.State.Ended.Outcome != runstate.Aborted {
		return failedResult(failf(Usage, "", "run %s has already ended (%s) and cannot be abandoned", run, r.View.State.Ended.Outcome))
	}
	return e.resumeOne(ctx, r, ResumeOptions{Abandon: true, Why: why})
}

// logRecovered logs the number of incomplete runs and of their pending handles, even if it is zero.
func (e *Engine) logRecovered(entries []Entry) {
	runs, handles := 0, 0
	for _, r := range entries {
		if !r.open() {
			continue
		}
		if runs++; r.View != nil {
			handles += len(r.View.State.Outstanding())
		}
	}
	e.Log.Info("recovered", "runs", runs, "handles", handles)
}
