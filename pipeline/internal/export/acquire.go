package export

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// acquisition is the outcome of acquire.
type acquisition struct {
	active *run.Active     // a locked run to finish
	own    bool            // active is the requested run
	ended  *runstore.Entry // the requested run, already committed
	busy   *runstore.Entry // the requested run, owned by another process
}

// acquire selects the next run to work on, under the job lock: first interrupted runs of other
// keys, then the requested one. It skips the runs in tried. If the request has no run, it calls
// begin unless that is nil.
func (exporter *Exporter) acquire(ctx context.Context, req Request, tried map[runstate.Token]error, begin func([]runstore.Entry) (*run.Active, error)) (c acquisition, err error) {
	defer stall.Wait(ctx, "lock a run in", exporter.Store.Home)()
	job, err := exporter.Store.LockJob(ctx, req.Plan.Name)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, job.Release()) }()
	runs, err := exporter.runsFor(req)
	if err != nil {
		return c, err
	}
	for _, r := range runs {
		if _, done := tried[r.Run]; done || !r.Open() || r.Err == nil && req.policy.resumes(req, r.View.State.Begun) {
			continue
		}
		if ar, err := exporter.acquireOther(r, tried); ar != nil || err != nil {
			return acquisition{active: ar}, err
		}
	}
	c, err = exporter.acquireOwn(runs, req, tried)
	if err != nil || c != (acquisition{}) || begin == nil {
		return c, err
	}
	c.active, err = begin(runs)
	c.own = true
	return c, err
}

// acquireOther locks an interrupted run of another key. It skips live runs and records unreadable
// ones in tried.
func (exporter *Exporter) acquireOther(r runstore.Entry, tried map[runstate.Token]error) (*run.Active, error) {
	if r.Err != nil {
		tried[r.Run] = exporter.Store.Unreadable(r)
		return nil, nil
	}
	l, err := exporter.Store.Lock(r)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, nil
	}
	if err != nil {
		r.Err = err
		tried[r.Run] = exporter.Store.Unreadable(r)
		return nil, nil
	}
	return exporter.Runner.Attach(l), nil
}

func (exporter *Exporter) acquireOwn(runs []runstore.Entry, req Request, tried map[runstate.Token]error) (acquisition, error) {
	r, err := exporter.ownRun(runs, req, tried)
	if r == nil || !r.Open() {
		return acquisition{ended: r}, err
	}
	l, err := exporter.Store.Lock(*r)
	if errors.Is(err, vfs.ErrLocked) {
		return acquisition{busy: r}, nil
	}
	if err != nil {
		r.Err = err
		return acquisition{}, exporter.Store.Unreadable(*r)
	}
	if s := l.State(); req.sequence().once && req.samePlan(s.Begun) && s.Decision != runstate.Abort && !abortsPending(req.Plan, s) {
		if err := exporter.Runner.BindRun(r.Run, nil); err != nil {
			return acquisition{}, errors.Join(err, l.Release())
		}
	}
	return acquisition{active: exporter.Runner.Attach(l), own: true}, nil
}

// ownRun returns the run that stands for the request: the first incomplete one that it resumes, or
// else the latest that committed it, or nil. It skips the runs in tried.
func (exporter *Exporter) ownRun(runs []runstore.Entry, req Request, tried map[runstate.Token]error) (ended *runstore.Entry, _ error) {
	for _, r := range runs {
		switch _, done := tried[r.Run]; {
		case r.Err != nil: // only the state can tell whether it is the requested keyless export
			if b := r.Begun(); ended == nil && !req.sequence().recorded && (b == nil || req.policy.is(req, b)) {
				return nil, exporter.Store.Unreadable(r)
			}
		case done:
		case r.Open():
			if req.policy.resumes(req, r.Begun()) {
				return &r, nil
			}
		case req.sequence().once && req.policy.is(req, r.Begun()) && r.View.State.Ended.Outcome != runstate.Aborted && !r.View.State.Undone():
			ended = &r
		}
	}
	return ended, nil
}
