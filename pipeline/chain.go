package pipeline

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// With `commit: checkpoint`, an export is a chain of ordinary runs, called links. Each commits in
// the next slot of the key and records how far the export has come. A link's successor is created
// before the link ends, so an incomplete export always has an incomplete run in the state directory.

// finish finishes a run and, if it is a link, the rest of its export.
func (e *Engine) finish(ctx context.Context, ar *activeRun, opts ResumeOptions) Result {
	r := e.continueExport(ctx, e.finishLinks(ctx, ar, opts), opts)
	// Crashes can leave several links incomplete here while another state completes the export.
	for r.Code == Done && r.Outcome == runstate.Done && r.state.Begun.Chain != nil {
		open, _ := e.openLink(r.state.Begun) // the export is complete, and status reports what remains
		if open == nil {
			break
		}
		if stale, err := e.lockRun(*open); err != nil || e.finishRun(ctx, e.attach(stale), ResumeOptions{}).Outcome == "" || e.entry(open.Job, open.Run).open() {
			break
		}
	}
	return r
}

// finishLinks finishes a run and the successors that it hands over to.
func (e *Engine) finishLinks(ctx context.Context, ar *activeRun, opts ResumeOptions) Result {
	for {
		ar.handsOver = true
		r := e.finishRun(ctx, ar, opts)
		if ar.next == nil {
			return r
		}
		if r.Code != Done {
			_ = ar.next.close() // r has the error that matters, and the link can be resumed
			return r
		}
		if ar.replanned != nil {
			opts.replanned = true // once only, or a source that keeps growing would never be read
		}
		ar, opts.resolve = ar.next, nil
	}
}

// continueExport returns r if its export has ended or failed. Otherwise it reads from the
// destination how far the chain has come, by any process, and continues from there.
func (e *Engine) continueExport(ctx context.Context, r Result, opts ResumeOptions) Result {
	opts.resolve = nil
	for unfinishedChain(r) {
		b := r.state.Begun
		tail, err := e.tailOf(ctx, b)
		if err != nil {
			r.Outcome = ""
			r.failed(cmp.Or[error](keyFailure(err), fail(Incomplete, "", err)))
			return r
		}
		if tail.Mark.State().Begun.Export() != b.Export() { // a later export has replaced or followed it
			return e.settle(ctx, tail.Mark)
		}
		if r = e.settle(ctx, tail.Mark); !unfinishedChain(r) {
			return r
		}
		if tail.Closed {
			r.Outcome, r.abandoned = runstate.Partial, true
			r.failed(failf(NeedsIntervention, "", "export %s was abandoned after publishing %s; %s", r.Run, count(r.Rows, "row", "rows"), redoHint(b)))
			return r
		}
		ar, err := e.nextLink(ctx, tail)
		if err != nil {
			r.Outcome, r.Already = "", false
			r.failed(err)
			return r
		}
		r = e.finishLinks(ctx, ar, opts)
	}
	return r
}

// unfinishedChain reports whether r is about a link that succeeded or lost its slot, and was not the last.
func unfinishedChain(r Result) bool {
	if r.state == nil || r.state.Begun.Chain == nil {
		return false
	}
	if r.Outcome == runstate.Aborted {
		return r.state.Begun.Continues() && errors.Is(r.err, publish.ErrSlotLost)
	}
	return r.Code == Done && r.Outcome == runstate.Done && !r.state.Final()
}

// redoHint says how to export the source of a partial run again.
func redoHint(b *runstate.Begun) string {
	p, _ := plan.Decode(b.Plan) // only the hint depends on it
	switch _, records := p.Records(); {
	case p.OnlyUpserts() && b.Position == nil:
		return fmt.Sprintf("to apply all rows again, use --again %d", b.Again+1)
	case records && b.Position == nil:
	case b.Key != "" && b.Chain != nil:
		return "to replace it with a complete export, use --overwrite without per-checkpoint commits"
	case b.Key != "":
		return "use --overwrite to replace it with a complete export"
	case b.Position != nil:
		return "later runs continue after it, so export the missing rows separately"
	}
	return fmt.Sprintf("to export everything again, delete its output and use --again %d", b.Again+1)
}

// tailOf returns the end of the sequence in which b, or a link before it, has committed.
func (e *Engine) tailOf(ctx context.Context, b *runstate.Begun) (tail publish.Tail, err error) {
	sinks, _, err := e.openAll(ctx, Entry{Run: b.Run}, b)
	if err == nil {
		tail, err = publish.KeyOf(b, features.Sinks(sinks)).Begin(ctx)
	}
	if err == nil && tail.Mark == nil {
		err = publish.ErrMarkMissing
	}
	return tail, errors.Join(err, closeAll(sinks))
}

// nextLink locks the export's incomplete link in the state directory, or begins one after tail.
func (e *Engine) nextLink(ctx context.Context, tail publish.Tail) (*activeRun, error) {
	last := tail.Mark.State()
	job, err := e.lockJob(ctx, last.Begun.Job)
	if err != nil {
		return nil, err
	}
	var ar *activeRun
	open, err := e.openLink(last.Begun)
	if err == nil && open == nil {
		ar, err = e.beginLink(last.NextLink("", tail.Next))
	}
	_ = job.Release() // closing it releases the lock whatever the error
	if open != nil {
		l, err := e.take(ctx, *open)
		if err != nil {
			return nil, err
		}
		return e.attach(l), nil
	}
	if err != nil {
		return nil, fail(Incomplete, "", err)
	}
	return ar, nil
}

// openLink returns another incomplete link of b's export, or nil.
func (e *Engine) openLink(b *runstate.Begun) (*Entry, error) {
	runs, err := e.workingSet(b.Job)
	for _, r := range runs {
		if o := r.begun(); o != nil && r.open() && o.Run != b.Run && o.Export() == b.Export() {
			return &r, nil
		}
	}
	return nil, err
}

// beginLink gives b a run ID and creates its journal.
func (e *Engine) beginLink(b runstate.Begun) (_ *activeRun, err error) {
	if b.Run, err = runstate.NewToken(e.Patience.Now(), e.Random); err != nil {
		return nil, err
	}
	b.Made = e.Process.Versions
	return e.start(b, "", nil)
}

// beginSuccessor creates the link after ar, if the export needs one, just before ar ends.
func (ar *activeRun) beginSuccessor(ctx context.Context) (err error) {
	s := ar.state()
	if s.Begun.Chain == nil || ar.next != nil {
		return nil
	}
	var next *runstate.Begun
	if s.Decision == runstate.Abort {
		next, err = ar.linkAfterAbort(ctx)
	} else if ar.handsOver && !s.Final() && s.Outcome() == runstate.Done {
		next = new(s.NextLink("", s.Begun.Slot+1))
		next.Plan, err = json.Marshal(ar.plan) // with this process's overrides
	}
	if err != nil || next == nil {
		return err
	}
	if !ar.fresh || s.Decision == runstate.Abort { // it may have been created before a crash
		if open, err := ar.engine.openLink(s.Begun); err != nil || open != nil {
			return err
		}
	}
	ar.next, err = ar.engine.beginLink(*next)
	return err
}

// linkAfterAbort returns the link that takes an aborted one's place, or nil if the export has ended.
func (ar *activeRun) linkAfterAbort(ctx context.Context) (*runstate.Begun, error) {
	b := ar.state().Begun
	if !b.Continues() {
		return nil, nil
	}
	tail, err := ar.engine.tailOf(ctx, b)
	if err != nil || tail.Mark.State().Begun.Export() != b.Export() {
		return nil, err
	}
	if r := ar.engine.settle(ctx, tail.Mark); r.Outcome == "" {
		return nil, r.err
	} else if tail.Closed || !unfinishedChain(r) {
		return nil, nil
	}
	if ar.replanned != nil && tail.Mark.Run == b.Follows {
		ar.replanned.Slot = tail.Next
		return ar.replanned, nil
	}
	return new(tail.Mark.State().NextLink("", tail.Next)), nil
}

// handOver passes the open sinks and source to the successor.
func (ar *activeRun) handOver() {
	next := ar.next
	next.sinks, next.manifestSinks, next.input = ar.sinks, ar.manifestSinks, ar.input
	if next.input != nil {
		next.input.committed = append(next.input.committed, ar.state().Staged()...)
	}
	ar.sinks, ar.manifestSinks, ar.input = nil, nil, nil
}

// committedRanges returns the ranges, with digests, that the earlier links committed. Each refers
// to some split of its file in splits, because re-planning changes the splits.
func (ar *activeRun) committedRanges(ctx context.Context, splits []runstate.Split) (ranges []runstate.Range, err error) {
	b := ar.state().Begun
	if !b.Continues() {
		return nil, nil
	}
	index := map[string]int{}
	for i, split := range splits {
		index[split.Part] = i
	}
	err = publish.KeyOf(b, features.Sinks(ar.sinks)).Marks(ctx, 0, b.Slot, func(m *publish.Mark) bool {
		link := m.State()
		for _, r := range link.Staged() {
			r.Split = index[link.Begun.Splits[r.Split].Part]
			ranges = append(ranges, r)
		}
		return link.Begun.Continues()
	})
	return runstate.SortRanges(ranges), cmp.Or(keyFailure(err), err)
}
