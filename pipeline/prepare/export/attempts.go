package export

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/runstate"
)

// This file has the steps of command.loop that try to give the request a result.

// finishInterrupted finishes the runs that earlier commands have left incomplete. The ending has a
// result if an existing run is the requested export, or a predecessor that must commit before it.
func (c *command) finishInterrupted(ctx context.Context) ending {
	if err := c.reviewState(ctx); err != nil {
		return c.endingOf(nil, err)
	}

	result, err := c.setAsideOtherJobs(ctx)
	if result == nil && err == nil {
		result, err = c.finishExisting(ctx, nil)
	}
	end := c.endAttempt(ctx, result, err)
	end.mayRetract = c.missing == nil // replacing a retracted run needs the source
	return end
}

// reviewState checks the state directory and logs the handles that it has recovered. It also
// retracts the runs that a table has rejected, if their job or source has been corrected since.
func (c *command) reviewState(ctx context.Context) error {
	if err := runstate.CheckHome(c.Store.FS, c.Store.Dir); err != nil {
		return outcome.Fail(outcome.Usage, nil, err).Because(cause.UnreliableLock)
	}

	// Without a source, a state or a commit record, there is nothing to export or to finish.
	if c.missing != nil {
		_, err := c.Store.FS.Stat(c.Store.Dir)
		if errors.Is(err, fs.ErrNotExist) && c.committedMark(ctx, c.req) == nil {
			return c.missing
		}
	}

	runs, err := c.Store.WorkingSet(c.spec.Name)
	if err != nil {
		return nil // finishExisting lists the runs again, and reports the error
	}
	c.Store.LogRecovered(runs)
	c.locateOpen(ctx, c.req, runs)
	c.retractCorrected(ctx, runs, false)
	return checkBookmarkKept(c.req, runs)
}

// findCommit serves a request whose source cannot be opened. That is no failure if a destination
// has the key's commit record, as when a file was deleted after its export.
func (c *command) findCommit(ctx context.Context) ending {
	mark := c.committedMark(ctx, c.req)
	if mark == nil {
		return c.endingOf(nil, c.missing)
	}

	result := c.followKey(ctx, mark)
	return c.endAttempt(ctx, &result, nil)
}

// beginRun makes an attempt with a new run.
func (c *command) beginRun(ctx context.Context, last ending) ending {
	c.drainedPipe = c.spec.Source.Capabilities().Piped
	c.req.Exceptions = c.exceptions

	// The request gets a copy of the environment, so that only its own log is filtered.
	c.req.Env = new(*c.Env)
	c.req.Log = slog.New(c.log)

	result, err := c.prepareAndFinish(ctx)
	end := c.endAttempt(ctx, result, err)
	end.mayRetract = last.mayRetract // a destination may have a rejected run that the state lacks
	return end
}

// prepareAndFinish prepares a new run and executes it, unless the preparation shows that
// no new run is needed.
func (c *command) prepareAndFinish(ctx context.Context) (*outcome.Result, error) {
	d := c.newDraft(false)
	d.sampling = c.sampling
	d.exceeded = c.exceeded
	d.requested = c.requested
	p, err := d.prepare(ctx, c.req, c.tracker)
	defer p.opened.close()
	defer d.index.Close()

	// What the preparation has found is reported even if it has failed.
	c.tables = p.tables
	c.compared = p.compared
	c.findings = p.findings
	c.others = append(c.others, p.finished...)

	switch {
	case errors.Is(err, position.ErrUpToDate):
		p.tables.Root.WarnAboutSource()
		return &outcome.Result{Job: c.spec.Name, UpToDate: true}, nil
	case repeatedResult(err) != nil:
		return repeatedResult(err), nil
	case errors.Is(err, errOutdated):
		return p.opened.outdated(), nil
	case err != nil:
		return nil, err
	}

	// A commit record (mark) shows that another run has decided this export, so follow that run.
	if p.mark != nil {
		if c.req.Key != "" {
			return new(c.followKey(ctx, p.mark)), nil
		}
		r := c.Runner.Follow(ctx, p.mark, c.req.Digest, c.req.Plan)
		return new(c.Runner.ContinueExport(ctx, r, run.OptionsFor(c.req.Plan))), nil
	}

	c.copied.Add(p.tables)

	// The source's snapshot may have been released during the preparation.
	if err := c.guard.Err(); err != nil {
		return nil, err
	}

	holdsLocks := yield.Holding(ctx)
	return c.finishExisting(ctx, func(runs []runstore.Entry) (*run.Active, error) {
		return p.opened.begin(p.record, holdsLocks, runs)
	})
}

// endAttempt tells the position tracker how the request's own run has ended, and returns the
// attempt's ending. In a change capture job, this is where the source's log is acknowledged.
func (c *command) endAttempt(ctx context.Context, result *outcome.Result, err error) ending {
	hasMoreParts := false
	if result != nil && result.Run == c.req.Run {
		hasMoreParts = c.tracker.Committed(ctx, c.req, result)
	}

	end := c.endingOf(result, err)
	end.hasMoreParts = hasMoreParts
	return end
}
