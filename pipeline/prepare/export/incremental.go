package export

import (
	"cmp"
	"context"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// incremental is the policy that exports what follows the last commit's position.
type incremental struct{ common }

func (incremental) commitsOnce() bool { return false }

// compare has nothing to report, because only the request's own run satisfies it.
func (incremental) compare(context.Context, *Exporter, *outcome.Result) {}

// resumes accepts an incomplete incremental run that reads the same source for this or a related
// job.
func (req incremental) resumes(b *runstate.Begun) bool {
	similar := req.Compare(b)
	return similar.SameSource && b.Again == req.Again && (similar.SameJob || similar.SameFilter)
}

// satisfiedBy accepts only the run that this request has begun, since new data may have arrived
// after an earlier one. It also asks for another run while a file is only partly exported.
func (req incremental) satisfiedBy(s *runstate.State) bool {
	h := cmp.Or(plan.HistoryOf(s.Begun), &plan.History{})
	return s.Begun.Export() == req.Run && len(h.Partial) == 0
}

// place finds the job's position, and lets the tracker choose what the run reads after it. It
// returns a commit record instead if that commit's export must be finished first.
func (incremental) place(ctx context.Context, pl *placer, tracker position.Tracker) (mark *publish.Mark, _ error) {
	opened := false
	err := pl.withLedger(ctx, func() error {
		opened = true
		at, unfinished, err := pl.job().Next(ctx, tracker)
		pl.moveTo(at)
		mark = unfinished
		return err
	})

	// If a destination lacks a setting, the cursor may lack one too. Report both at once.
	if !opened && outcome.CodeOf(err) == outcome.Usage {
		if refusal := position.CursorRefusal(ctx, pl.req); refusal != nil {
			err = outcome.Combine([]error{err, refusal})
		}
	}
	return mark, err
}

// reserve lets the tracker reduce what the run reads, now that its columns and sinks are known.
func (incremental) reserve(ctx context.Context, o *opened, tracker position.Tracker) (_ *publish.Mark, err error) {
	if !o.Empty {
		o.Placement, err = tracker.Reserve(ctx, o.Scanner, o.Placement)
	}
	return nil, err
}

// checkBookmarkKept refuses a job whose source can keep a bookmark and that has neither a key nor a
// bookmark, if a run of the same name has committed a bookmark at one of its destinations. The job
// would export everything again.
func checkBookmarkKept(req *request.Request, runs []runstore.Entry) error {
	if !req.Plan.Source.Capabilities().Bookmarks || req.Plan.Bookmarks() || req.Key != "" {
		return nil
	}
	for _, r := range runs {
		if b := r.Begun(); r.Committed() && b.Position != nil && req.SharesSink(b) {
			return outcome.Failf(outcome.Usage, nil, "this job has a bookmark, so without it the command would repeat the rows of run %s; add %s, or use another name",
				b.Run, advice.Value("incremental", "bookmark")).Because(cause.OtherCursor)
		}
	}
	return nil
}

// amendment is the policy that changes a position on an operator's request. It commits like any
// incremental run, so a concurrent run either precedes it or starts over after it.
type amendment struct{ incremental }

// takeOver abandons an interrupted run, which would continue from the old position, unless that run
// has already decided to commit or is the amendment's own.
func (req amendment) takeOver(s *runstate.State) run.ResumeOptions {
	if s.Decision == runstate.Commit || s.Begun.Run == req.Run {
		return run.OptionsFor(req.Plan)
	}
	return run.ResumeOptions{Abandon: true, Why: "the position was changed"}
}

// satisfiedBy accepts only the amendment's own run.
func (req amendment) satisfiedBy(s *runstate.State) bool { return s.Begun.Export() == req.Run }

// place prepares the run that commits the changed position.
func (amendment) place(ctx context.Context, pl *placer, _ position.Tracker) (*publish.Mark, error) {
	return nil, pl.withLedger(ctx, func() error {
		at, err := pl.job().Amend(ctx)
		pl.moveTo(at)
		return err
	})
}

// reserve checks that no file that the amendment replaces is behind a symbolic link.
func (amendment) reserve(ctx context.Context, o *opened, _ position.Tracker) (*publish.Mark, error) {
	return nil, o.checkLinks(ctx)
}
