package pipeline

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// verdict is an operator's statement about pending files of a committed run.
type verdict struct {
	artifact string // "" means every file that a resume cannot finish
	sink     string // "" means any
	as       runstate.Verdict
	reason   string
}

// Resolve records an operator's verdict on an artifact of a committed run and resumes the run. sink
// is needed only if several sinks have a pending artifact of that name.
func (e *Engine) Resolve(ctx context.Context, run runstate.Token, artifact, sink string, as runstate.Verdict, why string) Result {
	if artifact == "" {
		return failedResult(failf(Usage, "", "the file name is empty: name a file, or use --all"))
	}
	return e.resolve(ctx, run, verdict{artifact, sink, as, why})
}

// ResolveAll publishes every file that it can and applies the verdict to the missing ones, at one
// sink or, if sink is empty, at all.
func (e *Engine) ResolveAll(ctx context.Context, run runstate.Token, sink string, as runstate.Verdict, why string) Result {
	return e.resolve(ctx, run, verdict{"", sink, as, why})
}

func (e *Engine) resolve(ctx context.Context, run runstate.Token, v verdict) Result {
	r, err := e.Find(run)
	if err != nil {
		return failedResult(err)
	}
	if r.Err != nil {
		return failedResult(e.unreadable(r))
	}
	if err := v.check(r.View.State); err != nil {
		return failedResult(fail(Usage, e.command("status"), err))
	}
	if v.reason == "" {
		return failedResult(failf(Usage, "", "--reason is required"))
	}
	out := e.resumeOne(ctx, r, ResumeOptions{resolve: &v})
	if out.Outcome == runstate.Partial { // the command succeeded; later runs of the key exit 4
		out.Code, out.Error = Done, ""
	}
	return out
}

// filter returns the handles that the verdict is about.
func (v verdict) filter(s *runstate.State, handles []runstate.Handle) []runstate.Handle {
	return slices.DeleteFunc(handles, func(h runstate.Handle) bool {
		return v.artifact != "" && h.Name != v.artifact || v.sink != "" && s.Begun.Sinks[h.Sink].To != v.sink
	})
}

func (v verdict) check(s *runstate.State) error {
	switch n := len(v.filter(s, s.Outstanding())); {
	case s.Decision != runstate.Commit:
		return fmt.Errorf("run %s has not started to commit; resume or abandon it", s.Begun.Run)
	case n == 0 && v.artifact == "":
		return fmt.Errorf("run %s has no pending files to resolve", s.Begun.Run)
	case n == 0:
		return fmt.Errorf("run %s has no pending file named %s", s.Begun.Run, v.artifact)
	case n > 1 && v.artifact != "":
		return fmt.Errorf("%s is pending at %d sinks; select one with --sink", v.artifact, n)
	}
	return nil
}

// resolve journals a verdict. A verdict on all files never discards one that is intact or can be
// rebuilt safely, nor one whose destination is merely unreachable.
func (ar *activeRun) resolve(ctx context.Context, settler *publish.Settler, v verdict) error {
	handles := ar.state().Outstanding()
	if v.artifact == "" {
		err := ar.publishAll(ctx, settler, ResumeOptions{})
		u, ok := errors.AsType[*publish.Unfinished](err)
		if !ok {
			return err
		}
		handles = slices.DeleteFunc(ar.state().Outstanding(), func(h runstate.Handle) bool {
			return !slices.ContainsFunc(u.Problems, func(p publish.Problem) bool {
				fences := ar.sinks[h.Sink].Claimer != nil
				records := ar.plan.Sinks[h.Sink].Records
				replaces := records != nil && records.Replaces // a newer commit can rule it out for good
				stuck := p.Fate == publish.Lost || (fences || replaces) && errors.Is(p.Err, stage.ErrRejected)
				return stuck && p.Handle.ID() == h.ID() && p.Handle.Attempt == h.Attempt
			})
		})
	}
	for _, h := range v.filter(ar.state(), handles) {
		if claimer := ar.sinks[h.Sink].Claimer; claimer != nil && v.as == runstate.AsLost {
			if err := claimer.Fence(ctx, h); err != nil {
				return err
			}
		}
		err := settler.Resolve(ctx, h.ID(), v.as, v.reason)
		if err != nil && ar.journal.Failed() == nil {
			return fail(NeedsIntervention, ar.engine.command("resume %s", ar.export()), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
