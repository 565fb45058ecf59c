package run

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// With `commit: checkpoint`, an export is a chain of ordinary runs, called links. A key has a
// sequence of numbered slots at the destination. Each link commits by creating its mark (its commit
// record) in the next slot, and records how far the export has come.
//
// A link's successor is created before the link ends, so an incomplete export always has an
// incomplete run in the state directory.

// Finish finishes a run and, if it is a link, the rest of its export.
func (runner *Runner) Finish(ctx context.Context, ar *Active, opts ResumeOptions) outcome.Result {
	r := runner.ContinueExport(ctx, runner.finishLinks(ctx, ar, opts), opts)

	// Crashes can leave several links incomplete here while a process with another state directory
	// completes the export. End those links too. A failure only stops this cleanup, because the
	// export is complete and the status command reports what remains.
	for r.Code == outcome.Done && r.Outcome == runstate.Done && r.State().Begun.Chain != nil {
		open, _ := runner.Store.OpenLink(r.State().Begun)
		if open == nil {
			break
		}

		stale, err := runner.Store.Lock(*open)
		if err != nil {
			break
		}
		result := runner.finishRun(ctx, runner.Attach(stale), ResumeOptions{})
		if result.Outcome == "" || runner.Store.Entry(open.Job, open.Run).Open() {
			break
		}
	}

	return r
}

// finishLinks finishes a run and then each successor that it begins, and returns the last result.
func (runner *Runner) finishLinks(ctx context.Context, ar *Active, opts ResumeOptions) outcome.Result {
	for {
		ar.handsOver = true
		r := runner.finishRun(ctx, ar, opts)
		if ar.next == nil {
			return r
		}
		if r.Code != outcome.Done {
			_ = ar.next.Close() // r has the error that matters, and the link can be resumed
			return r
		}

		if ar.replanned != nil {
			// Re-plan only once, or a source that keeps growing would never be read.
			opts.replanned = true
		}
		ar = ar.next
		opts.Resolve = nil // the operator's verdict was about the link that has just ended
	}
}

// ContinueExport returns r if its export has ended or failed. Otherwise it reads from the
// destination how far the chain has come, by any process, and continues from there.
func (runner *Runner) ContinueExport(ctx context.Context, r outcome.Result, opts ResumeOptions) outcome.Result {
	opts.Resolve = nil
	for UnfinishedChain(r) {
		b := r.State().Begun
		tail, err := runner.tailOf(ctx, b)
		if err != nil {
			r.Outcome = ""
			r.Failed(cmp.Or[error](outcome.KeyFailure(err), outcome.Fail(outcome.Incomplete, nil, err).Because(whyNoNextLink)))
			return r
		}

		// A later export has replaced or followed this one.
		if tail.Mark.State().Begun.Export() != b.Export() {
			return runner.settle(ctx, tail.Mark)
		}

		// The link that committed last must have ended before another one follows it.
		r = runner.settle(ctx, tail.Mark)
		if !UnfinishedChain(r) {
			return r
		}

		if tail.Closed {
			r.Outcome = runstate.Partial
			r.SetState(r.State(), true)
			r.Failed(outcome.Failf(outcome.NeedsIntervention, nil, "export %s was abandoned after publishing %s; %s",
				r.Run, outcome.Count(r.Rows, "row", "rows"), outcome.RedoHint(b)).Because(cause.Partial))
			return r
		}

		ar, err := runner.nextLink(ctx, tail)
		if err != nil {
			r.Outcome, r.Already = "", false
			r.Failed(err)
			return r
		}
		r = runner.finishLinks(ctx, ar, opts)
	}
	return r
}

// UnfinishedChain reports whether the export of r has to be continued. That is so if r is about a
// link that succeeded and was not the last, or about a link after the first that lost its slot.
func UnfinishedChain(r outcome.Result) bool {
	if r.State() == nil || r.State().Begun.Chain == nil {
		return false
	}
	if r.Outcome == runstate.Aborted {
		return r.State().Begun.Continues() && errors.Is(r.Err(), publish.ErrSlotLost)
	}
	return r.Code == outcome.Done && r.Outcome == runstate.Done && !r.State().Final()
}

// tailOf reads the end of the sequence of slots in which b, or a link before it, has committed.
// Unless there is an error, the tail has a mark.
func (runner *Runner) tailOf(ctx context.Context, b *runstate.Begun) (tail publish.Tail, err error) {
	opened, _, err := runner.Sinks.OpenAll(ctx, runstore.Entry{Run: b.Run}, b)
	if err == nil {
		tail, err = publish.KeyOf(b, features.Sinks(opened)).Begin(ctx)
	}
	if err == nil && tail.Mark == nil {
		err = publish.ErrMarkMissing
	}
	return tail, errors.Join(err, sinks.CloseAll(opened))
}

// nextLink locks the export's incomplete link in the state directory, or begins one after tail.
func (runner *Runner) nextLink(ctx context.Context, tail publish.Tail) (*Active, error) {
	last := tail.Mark.State()
	job, err := runner.Store.LockJob(ctx, last.Begun.Job)
	if err != nil {
		return nil, err
	}

	var ar *Active
	open, err := runner.Store.OpenLink(last.Begun)
	if err == nil && open == nil {
		ar, err = runner.beginLink(last.NextLink("", tail.Next))
	}
	_ = job.Release() // the lock is released whatever the error

	if open != nil {
		l, err := runner.Store.Take(ctx, *open)
		if err != nil {
			return nil, err
		}
		return runner.Attach(l), nil
	}

	if err != nil {
		return nil, outcome.Fail(outcome.Incomplete, nil, err).Because(whyNoNextLink)
	}
	return ar, nil
}

// beginLink gives b a run ID and creates its journal.
func (runner *Runner) beginLink(b runstate.Begun) (_ *Active, err error) {
	if b.Run, err = runstate.NewToken(runner.Retry.Now(), runner.Random); err != nil {
		return nil, err
	}
	b.Made = runner.Process.Versions
	return runner.Start(b, "", nil)
}

// beginSuccessor creates the link after ar, if the export needs one, just before ar ends.
func (ar *Active) beginSuccessor(ctx context.Context) (err error) {
	s := ar.State()
	if s.Begun.Chain == nil || ar.next != nil {
		return nil
	}

	var next *runstate.Begun
	if s.Decision == runstate.Abort {
		next, err = ar.linkAfterAbort(ctx)
	} else if ar.handsOver && !s.Final() && s.Outcome() == runstate.Done {
		next = new(s.NextLink("", s.Begun.Slot+1))
		next.Plan, err = json.Marshal(ar.Plan) // with this process's overrides
	}
	if err != nil || next == nil {
		return err
	}

	// The successor may already have been created before a crash.
	if !ar.Fresh || s.Decision == runstate.Abort {
		if open, err := ar.runner.Store.OpenLink(s.Begun); err != nil || open != nil {
			return err
		}
	}

	ar.next, err = ar.runner.beginLink(*next)
	return err
}

// linkAfterAbort returns the link that takes an aborted one's place, or nil if the export has ended.
func (ar *Active) linkAfterAbort(ctx context.Context) (*runstate.Begun, error) {
	b := ar.State().Begun
	if !b.Continues() {
		return nil, nil
	}

	tail, err := ar.runner.tailOf(ctx, b)
	if err != nil || tail.Mark.State().Begun.Export() != b.Export() {
		return nil, err
	}

	r := ar.runner.settle(ctx, tail.Mark)
	if r.Outcome == "" {
		return nil, r.Err()
	}
	if tail.Closed || !UnfinishedChain(r) {
		return nil, nil
	}

	// The re-planned link is valid only if no other link has committed in the meantime.
	if ar.replanned != nil && tail.Mark.Run == b.Follows {
		ar.replanned.Slot = tail.Next
		return ar.replanned, nil
	}
	return new(tail.Mark.State().NextLink("", tail.Next)), nil
}

// handOver passes the open sinks and source to the successor.
func (ar *Active) handOver() {
	next := ar.next
	next.Sinks, next.ManifestSinks = ar.Sinks, ar.ManifestSinks
	next.input = ar.input
	next.tablesChecked = ar.tablesChecked
	if next.input != nil {
		next.input.committed = append(next.input.committed, ar.State().Staged()...)
	}

	ar.Sinks, ar.ManifestSinks = nil, nil
	ar.input = nil
}

// committedRanges returns the source ranges, with their digests, that the earlier links committed.
// Re-planning changes the splits, so each range is renumbered to refer to one of the given splits of
// the same file.
func (ar *Active) committedRanges(ctx context.Context, splits []runstate.Split) (ranges []runstate.Range, err error) {
	b := ar.State().Begun
	if !b.Continues() {
		return nil, nil
	}

	index := map[string]int{}
	for i, split := range splits {
		index[split.Part] = i
	}

	// Visit the marks from the newest back to that of the chain's first link.
	err = publish.KeyOf(b, features.Sinks(ar.Sinks)).Marks(ctx, 0, b.Slot, func(m *publish.Mark) bool {
		link := m.State()
		for _, r := range link.Staged() {
			r.Split = index[link.Begun.Splits[r.Split].Part]
			ranges = append(ranges, r)
		}
		return link.Begun.Continues()
	})

	return runstate.SortRanges(ranges), cmp.Or(outcome.KeyFailure(err), err)
}

// UnfinishedLoad reports whether r is about a successful run that exported one range of a cursor,
// with more ranges of the same load to follow. Only the job's run command can continue the load,
// since that needs the source's credentials.
func UnfinishedLoad(r outcome.Result) bool {
	return r.Code == outcome.Done && r.Outcome == runstate.Done && r.State() != nil && outline.History(r.State().Begun).CursorRange().More
}
