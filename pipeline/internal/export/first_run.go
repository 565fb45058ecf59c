package export

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A job without a position may be new, or may have been renamed, moved or edited. Starting over would
// then repeat its rows, so it first looks for earlier exports that could be its own.

// earlierExports is what the destinations hold that may be a job's.
type earlierExports struct {
	sequences []history.Sequence
	complete  []*runstate.State // other exports whose source is known, oldest first
	unknown   []runstate.Token  // the rest
	elsewhere runstate.Token    // the latest incremental one, if another destination has its commit record
	startUsed bool              // one of them began at the request's start_from
}

// firstPosition returns the position of a job whose sequence holds none.
func (n *positioner) firstPosition(ctx context.Context, own ownSequence, kind increments) (history.Position, error) {
	start := n.request.Plan.Incremental.Start
	if own.Mark == nil {
		if err := n.checkHome(ctx, own.Key, nil); err != nil {
			return history.Position{}, err
		}
	}
	earlier, err := n.earlierExports(ctx)
	if err != nil {
		return history.Position{}, err
	}
	if start != "" && (!earlier.startUsed || n.request.Again > 0) {
		n.repositioned = true // so that the starting position is not needed again
		return kind.at(ctx, n, start)
	}
	if position, moved, err := n.continueEarlier(ctx, own, kind, earlier.sequences); moved || err != nil {
		return position, err
	}
	position, err := kind.at(ctx, n, "")
	if err != nil {
		return position, err
	}
	if len(earlier.sequences)+len(earlier.unknown) > 0 || earlier.startUsed || own.taken != nil || !kind.absorb(n, &position, earlier.complete) {
		return position, n.refuseToStart(ctx, own, earlier)
	}
	if len(n.lastInState) > 0 {
		return position, n.startOver(ctx)
	}
	return position, nil
}

// continueEarlier takes over the position of the one sequence that is provably the job's, if any.
func (n *positioner) continueEarlier(ctx context.Context, own ownSequence, kind increments, sequences []history.Sequence) (position history.Position, moved bool, err error) {
	var from *history.Sequence
	for _, q := range sequences {
		last := q.Mark.State()
		k := kinshipOf(n.request.Plan, last.Begun)
		if q.Moved || q.Again != own.Again || !q.SameSinks(own.Key) || !(k.job && k.filter || k.source && (k.job || k.filter)) {
			continue
		}
		candidate, same, err := n.positionFrom(ctx, kind, q.Key, last)
		if err != nil || same && from != nil {
			return position, false, err
		}
		if same {
			from, position = &q, candidate
		}
	}
	if from == nil {
		return position, false, nil
	}
	if err := n.compareSettings(from.Mark.State().Begun); err != nil {
		return position, false, err
	}
	if _, err := n.finishLast(ctx, from.Key, from.Mark); err != nil {
		return position, false, err
	}
	n.exporter.Log.Info("continuing the position that the job had before its source or name changed", "run", from.Mark.State().Begun.Export())
	n.repositioned = true
	return position, true, n.takeOver(ctx, own, from.Key, from.Tail)
}

// positionFrom reads the position of a commit in any sequence, as it applies to the request's source.
// It reports whether that is provably the same source.
func (n *positioner) positionFrom(ctx context.Context, kind increments, key publish.Key, commit *runstate.State) (history.Position, bool, error) {
	position, err := history.PositionAt(ctx, key, commit)
	if err != nil {
		return position, false, err
	}
	k, same := kinshipOf(n.request.Plan, commit.Begun), true
	if position.Last = nil; !k.source {
		position, same, err = kind.rebase(ctx, n, position, k.then.Source)
	}
	if err == nil {
		err = n.absorbIndexed(ctx, kind, &position, commit)
	}
	return position, same, err
}

// takeOver closes another sequence in favour of the run's.
func (n *positioner) takeOver(ctx context.Context, own ownSequence, from publish.Key, tail publish.Tail) error {
	if n.readOnly {
		return nil
	}
	target, err := from.MoveTo(ctx, tail, own.Key, features.Sinks(slices.Concat(n.rowSinks, n.formerSinks)))
	if errors.Is(err, publish.ErrMoveLost) || errors.Is(err, publish.ErrMoved) || err == nil && target.Mark != nil && (own.Mark == nil || target.Mark.Run != own.Mark.Run) {
		return outcome.Fail(outcome.Locked, "", overtaken{publish.ErrMoveLost})
	}
	if n.begun.Slot = target.Next; from.Home().Identity() == own.Home().Identity() {
		n.begun.Follows = tail.Mark.Run
	}
	return err
}

// overtaken is an error after which the request starts over.
type overtaken struct{ error }

func (overtaken) Is(target error) bool { return target == stage.ErrOvertaken }

// refuseToStart returns the failure for a job that may or may not continue earlier exports.
func (n *positioner) refuseToStart(ctx context.Context, own ownSequence, earlier earlierExports) error {
	text := "this job has no position, but its destinations have earlier exports that may be its own"
	if others := slices.Concat(earlier.unknown, runsOf(earlier.complete)); len(others) > 0 {
		text += fmt.Sprintf(", such as run %s", slices.Max(others))
	}
	if own.taken != nil {
		text += "; a destination has been added, removed or recreated since run " + string(own.taken.Run)
	}
	if earlier.startUsed {
		text += fmt.Sprintf("; starting from %q again would repeat or skip rows", n.request.Plan.Incremental.Start)
	}
	if text += ". Nothing was exported. Restore the job's settings, "; !n.request.Plan.CapturesChanges() {
		text += "set a new --start-from, "
	}
	text += "or choose a position:"
	if earlier.elsewhere != "" && !slices.ContainsFunc(earlier.sequences, func(q history.Sequence) bool { return !q.Moved && q.Mark.Run > earlier.elsewhere }) {
		text += fmt.Sprintf("\n  to continue, if a former destination still has the commit records: clinkctl position %s --move-to %s --records URL --yes",
			outcome.JobArguments, earlier.elsewhere)
	}
	return outcome.Failf(outcome.Usage, "", "%s%s", text, n.offers(ctx, earlier.sequences))
}

// offers lists the commands that give the job a position.
func (n *positioner) offers(ctx context.Context, sequences []history.Sequence) (text string) {
	const most = 4
	current := slices.DeleteFunc(slices.Clone(sequences), func(q history.Sequence) bool { return q.Moved && !q.Displaced })
	if len(current) == 0 {
		current = sequences
	}
	slices.SortStableFunc(current, func(a, b history.Sequence) int { return n.likeness(b) - n.likeness(a) })
	for _, q := range current[:min(len(current), most)] {
		if b := q.Mark.State().Begun; b.Position.Cursor == cursorOf(n.request.Plan) {
			k := kinshipOf(n.request.Plan, b)
			filter := map[bool]string{true: "the same filter", false: "another filter"}[k.filter]
			target, gap := n.continuation(ctx, q.Mark.State())
			if i := slices.IndexFunc(n.rowSinks, func(sink *features.Sink) bool { return !history.Wrote(b, sink) }); i >= 0 {
				gap += ", leaving " + n.request.Plan.RowSinks()[i].To + " without the earlier rows"
			}
			text += fmt.Sprintf("\n  to continue job %s (%s, %s, %s)%s: `%s`", b.Job, strings.TrimSpace(k.then.Source.Path+" "+k.then.Source.Table), filter, b.Position.Describe(), gap,
				n.exporter.amend("--move-to", target))
		}
	}
	if n.request.Plan.CapturesChanges() {
		return text + fmt.Sprintf("\n  to copy every table again, after a truncate: `%s`", n.exporter.resync())
	}
	return text + fmt.Sprintf("\n  to export everything, which duplicates the rows that a destination already has: `%s`", n.exporter.amend("--move-to", plan.StartBeginning))
}

// continuation returns the value of --move-to that continues from a commit without skipping rows that a
// sink has lost since, and a remark if that is not the commit itself.
func (n *positioner) continuation(ctx context.Context, last *runstate.State) (target, remark string) {
	output, err := n.outputOf(ctx, last)
	if err == nil && output.Loss == "" {
		return string(last.Begun.Export()), ""
	}
	var commits history.Commits
	if err == nil {
		commits, err = history.ReadCommits(ctx, n.rowSinks)
	}
	if err == nil {
		target, err = n.latestIntact(ctx, commits, last.Begun.Run)
	}
	if err != nil {
		return string(last.Begun.Export()), fmt.Sprintf(", if every destination still has its rows (%v)", err)
	}
	return target, ", from before the rows that " + n.request.Plan.RowSinks()[output.Sink].To + " has lost"
}

// likeness ranks the sequences that may be the job's.
func (n *positioner) likeness(q history.Sequence) int {
	if k := kinshipOf(n.request.Plan, q.Mark.State().Begun); k.job || k.filter {
		return 1
	}
	return 0
}

func runsOf(states []*runstate.State) (runs []runstate.Token) {
	for _, s := range states {
		runs = append(runs, s.Begun.Export())
	}
	return runs
}
