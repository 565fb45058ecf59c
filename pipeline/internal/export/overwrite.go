package export

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/ownership"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// overwrite is the mode that commits a key again and deletes its earlier output.
type overwrite struct{ keyed }

func (overwrite) sequence(Request) sequence { return sequence{recorded: true} }

// takeOver abandons an unfinished export that the request would replace anyway.
func (o overwrite) takeOver(req Request, s *runstate.State) (run.ResumeOptions, error) {
	switch {
	case s.Decision != runstate.Undecided && s.Final():
		return run.OptionsFor(req.Plan), nil
	case !run.Ownership(req.Plan, s.Begun).Replaceable():
		return run.ResumeOptions{}, nil // another job's run is finished, never abandoned
	case !o.satisfiedBy(req, s):
		return run.ResumeOptions{Abandon: true, Why: "replaced by --overwrite"}, nil
	}
	return resumeOrAbort(req.Plan, s), nil
}

// satisfiedBy also accepts an interrupted overwrite of the same data, unless that was replaced.
func (overwrite) satisfiedBy(req Request, s *runstate.State) bool {
	b := s.Begun
	repeats := len(b.Supersedes) > 0 && req.Found != nil && b.Fingerprint == req.Found.Digest && b.PlanDigest == req.digest && req.Plan.TypesApplyTo(b)
	return b.Export() == req.Run || repeats && (s.Ended == nil || !s.Ended.Superseded)
}

func (overwrite) plan(ctx context.Context, n *newRun) (*publish.Mark, error) {
	if err := n.chooseTables(ctx); err != nil {
		return nil, err
	}
	n.reviewIndex(ctx)
	err := n.withKey(ctx, func(key publish.Key) error { return n.planOverwrite(ctx, key) })
	if len(n.begun.Supersedes) > 0 {
		n.request.Plan = replacingFiles(n.request.Plan)
	}
	return nil, err
}

func (overwrite) reserve(ctx context.Context, n *newRun) (*publish.Mark, error) {
	if err := n.checkLinks(ctx); err != nil {
		return nil, err
	}
	return nil, n.checkSwaps(ctx)
}

// planOverwrite lists the runs that the new one replaces: every export of the key, including
// --again copies. Interrupted ones are finished first, so that none publishes afterwards.
func (n *newRun) planOverwrite(ctx context.Context, key publish.Key) error {
	copies, err := n.copiesOf(ctx, key)
	if err != nil {
		return err
	}
	var foreign []*runstate.Begun
	var taken *publish.KeyTakenError
	unrecorded := false // a sink may have runs that the marks do not show
	for i := 0; i < len(copies); i++ {
		key.Again = copies[i]
		tail, err := key.Begin(ctx)
		if err != nil && (!errors.As(err, &taken) || taken.Member) {
			return err
		}
		restored, err := history.HomeRestored(ctx, key, n.rowSinks, tail.Mark)
		if err != nil {
			return err
		}
		unrecorded = unrecorded || taken != nil || restored || tail.Mark == nil && key.Again == 0 && len(key.Sinks) > 1
		if key.Again == 0 {
			n.aimAt(tail)
		}
		if tail.Mark == nil {
			continue
		}
		if !slices.Contains(copies, key.Again+1) { // it may have no manifest yet
			copies = append(copies, key.Again+1)
		}
		here, err := n.locate(ctx, tail.Mark)
		if err != nil {
			return err
		}
		if verdict := run.Ownership(n.request.Plan, here.Begun); verdict.Relation != ownership.Own && !n.exporter.Sinks.IsGone(ctx, here.Begun) {
			if !verdict.Replaceable() {
				foreign = append(foreign, here.Begun)
				continue
			}
			n.exporter.Log.Warn("--overwrite replaces an export that "+verdict.Why, "run", here.Begun.Export())
		} else if verdict.Relation == ownership.Own && verdict.OtherFilter {
			n.exporter.Log.Warn("--overwrite replaces an export that has a different filter", "run", here.Begun.Export())
		}
		if last := tail.Mark.State(); key.Again > 0 && !last.Final() && !tail.Closed {
			if err := key.Close(ctx, last.Begun.Export()); err != nil {
				return err
			}
			i-- // another link may have committed before it was closed
			continue
		}
		output, err := n.outputOf(ctx, tail.Mark.State())
		if here.Interrupted = output.Interrupted; err == nil && output.Loss == "" {
			err = n.settled(n.exporter.Runner.SettleAt(ctx, tail.Mark, here))
		}
		if err != nil {
			return err
		}
		unrecorded = unrecorded || output.Loss != ""
		if err := n.supersede(ctx, key, tail); err != nil {
			return err
		}
	}
	if err := refuseOverwrite(n.request.Plan, foreign); err != nil || !unrecorded {
		return err
	}
	if err := n.supersedeUnrecorded(ctx); err != nil || taken == nil {
		return err
	}
	if len(n.begun.Supersedes) == 0 && !slices.Contains(n.request.Plan.Owns, string(taken.Run)) {
		return outcome.Failf(outcome.Usage, "", "key %q belongs to run %s, which may still commit at a destination that has been removed or recreated since. "+
			"Restore that destination or, if it is gone for good, run `%s --owns %s`", key.Name, taken.Run, n.exporter.exportAgain(n.request), taken.Run)
	}
	n.begun.Follows = cmp.Or(n.begun.Follows, taken.Run) // whose claims the run inherits
	return nil
}

// refuseOverwrite returns the failure for exports that p must not replace, or nil if there are none.
func refuseOverwrite(p plan.Plan, foreign []*runstate.Begun) error {
	if len(foreign) == 0 {
		return nil
	}
	var runs []runstate.Token
	for _, b := range foreign {
		runs = append(runs, b.Export())
	}
	return foreignExport(foreign[0].Key, run.Ownership(p, foreign[0]).Why, runs...)
}

func foreignExport(key, why string, runs ...runstate.Token) error {
	var flags string
	for _, run := range runs {
		flags += " --owns " + string(run)
	}
	return outcome.Failf(outcome.Usage, "", "cannot overwrite key %q: its export, run %s, %s. Use a different key to keep both; to delete and replace that export, add%s", key, runs[0], why, flags)
}

// copiesOf returns 0, 1 and the --again numbers in the key's manifests at the first sink.
func (n *newRun) copiesOf(ctx context.Context, key publish.Key) ([]int, error) {
	copies := []int{0, 1}
	manifests, err := n.exporter.manifestsAt(ctx, n.request.Plan.Sinks[0])
	for _, m := range manifests {
		if m.Key == key.Name && !slices.Contains(copies, m.Again) {
			copies = append(copies, m.Again)
		}
	}
	return copies, err
}

// supersede adds the runs of one sequence whose output has not been deleted yet.
func (n *newRun) supersede(ctx context.Context, key publish.Key, tail publish.Tail) error {
	if n.request.Plan.ManyTables() {
		return n.supersedeTables(ctx, key, tail)
	}
	var uncovered error
	err := key.Marks(ctx, 0, tail.Next, func(m *publish.Mark) bool {
		s := m.State()
		if uncovered = n.checkScopes(ctx, s); uncovered != nil {
			return false
		}
		n.begun.Supersedes = append(n.begun.Supersedes, superseded(s))
		if len(s.Begun.Supersedes) > 0 {
			// If in doubt, its predecessors are listed again: deleting is idempotent.
			if outcome, _ := n.exporter.Sinks.ManifestOutcome(ctx, relocate(s.Begun, n.request.Plan.RowSinks(), n.rowSinks)); outcome == runstate.Done {
				return false
			}
		}
		return s.Begun.Follows != ""
	})
	return cmp.Or(err, uncovered)
}

// superseded lists the files of a commit.
func superseded(s *runstate.State) runstate.Superseded {
	old := runstate.Superseded{Run: s.Begun.Run, Files: map[string][]string{}}
	for h := range s.Kept() {
		id := s.Begun.Sinks[h.Sink].Identity
		old.Files[id] = append(old.Files[id], h.Final())
	}
	for _, id := range s.Begun.OwnSinks() {
		if sink, err := sinks.SinkOf(s.Begun, id); err == nil && sink.Layout == plan.LayoutDir && sink.Marker != "" {
			old.Files[id.Identity] = append(old.Files[id.Identity], sink.Marker)
		}
	}
	return old
}

// checkSwaps fails if an atomic directory holds anything that the run does not replace.
func (n *newRun) checkSwaps(ctx context.Context) error {
	sinks.PrepareSwaps(&n.begun, n.sinks)
	for i, sink := range n.sinks {
		if set := sink.Set; set != nil {
			if err := set.Free(ctx); errors.Is(err, stage.ErrForeign) || errors.Is(err, stage.ErrUnlisted) {
				key := publish.Key{Name: n.request.Key, Sinks: publish.RowSinks(features.Sinks(n.sinks), n.begun.Sinks)}
				if latest, _ := key.Lookup(ctx); latest != nil && latest.Run != n.begun.Follows { // a rival has replaced it meanwhile
					return outcome.Fail(outcome.Locked, "", stage.Overtaken(n.begun.Sinks[i].To, latest.Run))
				}
				return outcome.Failf(outcome.Usage, "", "cannot overwrite %s: %w; move away what this key did not export", n.begun.Sinks[i].To, err)
			} else if err != nil {
				return outcome.DestinationFailure(n.begun.Sinks[i].To, err)
			}
		}
	}
	return nil
}

// checkLinks fails if the run would delete files behind a symbolic link.
func (n *newRun) checkLinks(ctx context.Context) error {
	for _, old := range n.begun.Supersedes {
		for _, sink := range n.sinks {
			if err := sinks.CheckLinks(ctx, sink, old.Files[sink.Identity()]); errors.Is(err, stage.ErrLinked) {
				return outcome.Failf(outcome.Usage, "", "cannot overwrite run %s: %w", old.Run, err)
			} else if err != nil {
				return outcome.Fail(outcome.Unavailable, "", err)
			}
		}
	}
	return nil
}

// replacingFiles returns p with permission to replace the single files that clinkctl wrote.
func replacingFiles(p plan.Plan) plan.Plan {
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		if s.File {
			p.Sinks[i].Replace = plan.ReplaceOurs
		}
	}
	return p
}
