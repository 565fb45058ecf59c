package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// An incremental job is an endless sequence of runs. Each mark holds the position that its run
// reached, so the position advances atomically with the commit and survives the loss of the state.

// errUpToDate ends an incremental request that finds nothing new. It takes no slot.
var errUpToDate = errors.New("no new data")

// incremental is the mode that exports what follows the last commit's position.
type incremental struct {
	keyless
	increments
}

// increments is a kind of position.
type increments interface {
	// start returns a position that has the job's settings and has reached nothing.
	start(p plan.Plan) *runstate.Position
	// advance moves n.begun.Position past the data that follows tail, restricts the source to that
	// data, and reports whether there is any.
	advance(ctx context.Context, n *newRun, key publish.Key, tail publish.Tail) (bool, error)
}

func (incremental) sequence(req Request) sequence {
	return sequence{name: incrementalSequence(req.Plan), recorded: true, selectsFiles: req.Plan.Source.Traits().Files}
}

func (incremental) resumes(req Request, b *runstate.Begun) bool {
	return b.Sequence == req.sequence().name && b.Again == req.Again
}

func (incremental) satisfiedBy(req Request, s *runstate.State) bool {
	return s.Begun.Export() == req.Run
}

func (i incremental) plan(ctx context.Context, n *newRun) (mark *publish.Mark, err error) {
	err = n.withKey(ctx, func(key publish.Key) (err error) {
		n.begun.Sequence, n.begun.Position = key.Name, i.start(n.request.Plan)
		mark, err = n.planIncrement(ctx, key, i.increments)
		return err
	})
	return mark, err
}

// incrementalSequence names a source's sequence. The job's name is not part of it, so a renamed
// job continues where it was.
func incrementalSequence(p plan.Plan) string {
	id := fmt.Appendf(nil, "%q %q %q", p.Source.Path, p.Source.Table, p.Source.Query)
	for _, name := range plan.VariablesOf(p.Source.Query) {
		id = fmt.Appendf(id, " %q", p.Source.Params[name])
	}
	return publish.ReservedKey + "incremental " + runstate.DigestOf(id)
}

// planIncrement reads the job's position and restricts the request to the data after it. It
// returns a mark if that run's chain must be finished first.
func (n *newRun) planIncrement(ctx context.Context, key publish.Key, kind increments) (*publish.Mark, error) {
	exporter, p := n.exporter, n.request.Plan
	runs, err := exporter.Store.WorkingSet(p.Name)
	if err != nil {
		return nil, err
	}
	known := false
	for _, r := range runs {
		if b := r.Begun(); b != nil && b.Sequence == key.Name && r.View.State.Decision == runstate.Commit {
			key.Hint, known = b.Slot, true
		}
	}
	tail, err := key.Begin(ctx)
	if err != nil {
		return nil, err
	}
	n.aimAt(tail)
	if tail.Mark != nil {
		here, err := n.locate(ctx, tail.Mark)
		if err != nil {
			return nil, err
		}
		r := exporter.Runner.SettleAt(ctx, tail.Mark, here)
		if run.UnfinishedChain(r) && !tail.Closed {
			if here.Original != "" {
				return nil, here.Unfinished()
			}
			return tail.Mark, nil
		}
		if err := errors.Join(n.settled(r), n.inherit(tail.Mark.State().Begun.Position)); err != nil {
			return nil, err
		}
	}
	if tail.Mark == nil && known {
		exporter.Log.Warn("this job has exported before, but these destinations hold no position for it, so it starts over")
	}
	found, err := kind.advance(ctx, n, key, tail)
	if tail.Mark == nil && outcome.CodeOf(err) == outcome.Usage {
		if mark, _ := key.Lookup(ctx); mark != nil { // the earlier export was a concurrent first run
			return nil, stage.ErrOvertaken
		}
	}
	if err != nil || found {
		return nil, err
	}
	if tail.Mark != nil || n.begun.Position.Start == "" {
		return nil, errUpToDate
	}
	// Commit an empty run, so that the starting position is not needed again.
	n.request.Plan.OnEmpty, n.request.Plan.MinRows, n.request.Plan.ExpectRows = plan.EmptySkip, 0, nil
	return nil, nil
}

// inherit checks the new position's settings against the last committed one.
func (n *newRun) inherit(last *runstate.Position) error {
	position := n.begun.Position
	if last.Cursor != position.Cursor {
		return outcome.Failf(outcome.Usage, "", "this source is exported by cursor %q, which cannot change to %q; restore it, or export to a new destination", last.Cursor, position.Cursor)
	}
	if position.Start != "" && position.Start != last.Start {
		n.exporter.Log.Warn("ignoring --start-from, which applies only to a job's first run", "position", last.Describe())
	}
	position.Start = last.Start
	return nil
}

// earlierExports returns the runs of this job or source that exported rows to these destinations
// before the incremental sequence began. A run's begun record is nil if only its manifest is left.
func (n *newRun) earlierExports(ctx context.Context, key publish.Key, files []source.File) (map[runstate.Token]*runstate.Begun, error) {
	p, earlier := n.request.Plan, map[runstate.Token]*runstate.Begun{}
	start, startUsed := p.Incremental.Start, false
	runs, err := n.exporter.Store.Runs(p.Name)
	if err != nil {
		return nil, err
	}
	for _, r := range runs {
		b := r.Begun()
		if b == nil || r.View.State.Decision == runstate.Abort || !slices.ContainsFunc(b.Sinks, func(id runstate.SinkID) bool {
			return slices.ContainsFunc(n.rowSinks, func(s *features.Sink) bool { return s.Identity() == id.Identity })
		}) {
			continue
		}
		if r.Open() && b.Sequence != key.Name {
			return nil, outcome.Failf(outcome.Incomplete, n.exporter.Command("resume %s", b.Export()), "run %s must be finished or abandoned before the job can become incremental", b.Export())
		}
		if !r.Open() && b.Position != nil && b.Position.Start == start {
			startUsed = true
		}
		if !r.Open() && r.View.State.Totals().Rows > 0 {
			if earlier[b.Export()] = nil; r.View.State.Final() && r.View.State.Ended.Outcome == runstate.Done {
				earlier[b.Export()] = b
			}
		}
	}
	listed := map[string]bool{}
	for _, f := range files {
		listed[f.Path] = true
	}
	for _, s := range p.RowSinks() {
		manifests, err := n.exporter.manifestsAt(ctx, s)
		if err != nil {
			return nil, err
		}
		for _, m := range manifests {
			id := cmp.Or(m.Export, m.Run)
			related := m.Job == p.Name || m.Origin == p.Origin || slices.ContainsFunc(m.Sources, func(path string) bool { return listed[path] })
			if c := p.Source.Cursor; c != nil && start == "" && strings.HasPrefix(m.Position, c.Column+" ") {
				related = true // probably the same table, reached by another URL
			}
			if related && m.StartFrom == start {
				startUsed = true
			}
			if earlier[id] != nil || m.Rows == 0 || m.Rejects || !related {
				continue
			}
			if earlier[id] = nil; m.Key == "" || m.Outcome != runstate.Done {
				continue
			}
			mark, err := publish.FindMark(ctx, m.Key, m.Again, key.Sinks)
			if err != nil {
				return nil, err
			}
			if mark != nil && mark.State().Final() {
				earlier[id] = mark.State().Begun
			}
		}
	}
	if start != "" && startUsed && key.Again == 0 {
		return nil, outcome.Failf(outcome.Usage, "", "the source's path or query has changed, so its position is unknown, and starting from %q again would repeat or skip rows. "+
			"Restore the source, or set --start-from to the time or cursor value reached so far", start)
	}
	return earlier, nil
}
