package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// positioner finds the position at which a new run starts, and the one that it commits.
type positioner struct {
	*newRun
	listing
	lastInState  map[string]*runstate.Begun // the state's latest commit in each of the job's sequences
	repositioned bool                       // the position must be committed even without new data
	partial      bool                       // the previous commit has lost staged data
	inherits     bool                       // a destination has commits of the source from before the job starts again
}

// ownSequence is the sequence in which an incremental request commits.
type ownSequence struct {
	publish.Key
	publish.Tail
	taken *publish.KeyTakenError // set if other sinks have claimed the source's sequence
}

// open reports whether the sequence holds a position.
func (q ownSequence) open() bool { return q.Mark != nil && q.Successor == nil }

// ownSequence chooses between the source's sequence and the job's, and aims the run at its next slot.
func (n *positioner) ownSequence(ctx context.Context, key publish.Key) (own ownSequence, err error) {
	p := n.request.Plan
	source, err := n.readSequence(ctx, key)
	if err != nil {
		return own, err
	}
	var k kinship
	if source.Mark != nil {
		k = kinshipOf(p, source.Mark.State().Begun)
	}
	if own = source; !k.job || !source.open() {
		key.Name = jobSequence(p, key)
		job, err := n.readSequence(ctx, key)
		if err != nil {
			return own, err
		}
		usable := source.taken == nil && (source.Mark == nil || k.job || k.filter)
		if job.taken = source.taken; job.open() || !usable || job.Mark != nil && !source.open() {
			own = job
		}
	}
	n.begun.Sequence, n.begun.Position = own.Name, &runstate.Position{}
	n.aimAt(own.Tail)
	return own, nil
}

func (n *positioner) readSequence(ctx context.Context, key publish.Key) (q ownSequence, err error) {
	runs, err := n.exporter.Store.WorkingSet(n.request.Plan.Name)
	if err != nil {
		return q, err
	}
	if n.lastInState == nil {
		n.lastInState = map[string]*runstate.Begun{}
	}
	for _, r := range runs {
		if b := r.Begun(); b != nil && b.Sequence == key.Name && r.View.State.Decision == runstate.Commit && !r.View.State.Retracted() {
			key.Hint, n.lastInState[key.Name] = b.Slot, b
		}
	}
	if q.Key = key; n.readOnly {
		q.Tail, err = key.Tail(ctx)
	} else {
		q.Tail, err = key.Begin(ctx)
	}
	if errors.As(err, &q.taken) {
		err = nil
	}
	return q, err
}

// position returns how far the job has come. It returns a mark instead if that run's chain must be
// finished first.
func (n *positioner) position(ctx context.Context, own ownSequence, kind increments) (position history.Position, _ *publish.Mark, _ error) {
	defer func() { n.history.Losses = position.Losses }() // only a move drops them
	if n.request.Plan.ResyncsAll() {
		return n.restartPosition(ctx, own)
	}
	if !own.open() {
		position, err := n.firstPosition(ctx, own, kind)
		if own.Mark == nil && outcome.CodeOf(err) == outcome.Usage {
			if tail, _ := own.Key.Tail(ctx); tail.Mark != nil { // the earlier export was a concurrent first run
				err = stage.ErrOvertaken
			}
		}
		return position, nil, err
	}
	last := own.Mark.State()
	if err := cmp.Or(n.checkDeliveries(last.Begun), n.compareSettings(last.Begun)); err != nil {
		return history.Position{}, nil, err
	}
	unfinished, err := n.finishLast(ctx, own.Key, own.Mark)
	if unfinished && !own.Closed && n.request.Plan.Amendment == nil {
		return history.Position{}, own.Mark, err
	}
	if err != nil {
		return history.Position{}, nil, err
	}
	position, err = history.PositionAt(ctx, own.Key, last)
	if err == nil {
		err = n.absorbIndexed(ctx, kind, &position, last)
	}
	return position, nil, err
}

// compareSettings checks the request against the last commit of the position that it continues.
func (n *positioner) compareSettings(last *runstate.Begun) error {
	p, log := n.request.Plan, n.exporter.Log
	if p.CapturesChanges() && last.Position.Cursor != runstate.LogCursor {
		return outcome.Failf(outcome.Usage, "", "this source is exported by a cursor, whose position does not apply to its log; restore that, or start again with `%s`. %s", n.exporter.resync(), resyncEffect)
	}
	if column := cursorOf(p); last.Position.Cursor != column {
		return outcome.Failf(outcome.Usage, "", "this source is exported by cursor %q, which cannot change to %q; restore it, or set a value of the new one with `%s`",
			last.Position.Cursor, column, n.exporter.amend("--move-to", "VALUE"))
	}
	if differs := n.request.otherDatabase(last); differs != "" {
		return outcome.Failf(outcome.Usage, "", "%s, so its position does not apply. Name each database in its URL or, if it has only moved, run `%s`",
			differs, n.exporter.amend("--move-to", string(last.Export())))
	}
	if changed := p.ChangedEnv(kinshipOf(p, last).then); changed != nil {
		return outcome.Failf(outcome.Usage, "", "getenv('%s') has another value than in run %s, so new rows would not match the earlier ones; restore it or, to continue with the new value, run `%s`",
			changed[0], last.Export(), n.exporter.amend("--move-to", string(last.Export())))
	}
	if start := p.Incremental.Start; start != "" && start != last.Position.Start {
		log.Warn("ignoring --start-from, which applies only to a job's first run; use clinkctl position to move it", "position", last.Position.Describe())
	}
	if edited := !kinshipOf(p, last).filter; edited && p.CapturesChanges() {
		log.Warn("the filter differs from the previous run's; a destination that is not a mirror needs --resync to match it", "previous_run", last.Export())
	} else if edited {
		warning := "the filter differs from the previous run's; the job keeps its position, so rows that it has passed are not read again"
		if p.Identity != nil && p.Identity.GeneratedName {
			warning += ". If these are two jobs, give each its own --name"
		}
		log.Warn(warning, "previous_run", last.Export())
	}
	return nil
}

func cursorOf(p plan.Plan) string {
	if p.CapturesChanges() {
		return runstate.LogCursor
	}
	if p.ManyTables() {
		return runstate.TableCursors
	}
	if p.Source.Cursor == nil {
		return ""
	}
	return p.Source.Cursor.Column
}

// finishLast checks that every sink still has the last commit of a sequence, and makes sure that its
// run has ended. It reports whether that run is a link which has no successor yet.
func (n *positioner) finishLast(ctx context.Context, key publish.Key, last *publish.Mark) (unfinished bool, err error) {
	output, err := n.outputOf(ctx, last.State())
	if err != nil {
		return false, err
	}
	if output.Loss != "" {
		return false, n.lostOutput(ctx, last, n.request.Plan.RowSinks()[output.Sink], output.Loss)
	}
	if err := n.checkHome(ctx, key, last); err != nil {
		return false, err
	}
	return n.settle(ctx, key, last, output)
}

// settle makes sure that a commit's run has ended, given its output. See finishLast for the result.
func (n *positioner) settle(ctx context.Context, key publish.Key, mark *publish.Mark, output history.Output) (unfinished bool, err error) {
	n.previous = mark.State()
	if n.readOnly {
		return false, nil
	}
	if !key.SameSinks(n.key()) && output.Finished() { // a former sink may be gone
		return false, output.Seal(ctx, n.rowSinks, mark.State(), runstate.Done)
	}
	here, err := n.locate(ctx, mark)
	if err != nil {
		return false, err
	}
	here.Interrupted = output.Interrupted
	r := n.exporter.Runner.SettleAt(ctx, mark, here)
	if run.UnfinishedChain(r) && here.Original != "" {
		return false, here.Unfinished()
	}
	if err := n.settled(r); err != nil {
		return false, err
	}
	n.partial = r.Outcome == runstate.Partial
	return run.UnfinishedChain(r), output.Seal(ctx, n.rowSinks, mark.State(), r.Outcome)
}

// checkHome fails if the sink with the marks has lost those after last, which may be nil.
func (n *positioner) checkHome(ctx context.Context, key publish.Key, last *publish.Mark) error {
	if restored, err := history.HomeRestored(ctx, key, n.rowSinks, last); err != nil || !restored {
		return err
	}
	return n.lostOutput(ctx, last, n.request.Plan.RowSinks()[slices.Index(features.Sinks(n.rowSinks), key.Home())], history.Restored)
}

// lostOutput returns the failure for a sink that lacks rows which the position has passed. It suggests
// a move to the latest commit up to last, which may be nil, that every sink still has.
func (n *positioner) lostOutput(ctx context.Context, last *publish.Mark, at plan.Sink, loss history.Loss) error {
	commits, err := history.ReadCommits(ctx, n.rowSinks)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("destination %s %s, so it lacks rows that this job has already exported. Nothing was exported", at.To, loss)
	if n.request.Plan.CapturesChanges() {
		return outcome.Failf(outcome.NeedsIntervention, n.exporter.resync(), "%s. %s", text, resyncEffect)
	}
	if len(n.rowSinks) > 1 {
		text += ". Exporting them again duplicates them in the other destinations, unless those are upserted or are restored to the same time"
	}
	if last == nil {
		sequences, err := commits.Sequences(ctx, n.rowSinks)
		return cmp.Or[error](err, outcome.Failf(outcome.NeedsIntervention, "", "%s%s", text, n.offers(ctx, sequences)))
	}
	target, err := n.latestIntact(ctx, commits, last.Run)
	if err != nil {
		return err
	}
	return outcome.Failf(outcome.NeedsIntervention, n.exporter.amend("--move-to", target),
		"%s. Move the position back, and the next run exports the missing rows from the source, if it still has them", text)
}

// latestIntact returns the value of --move-to for the latest commit up to last that every sink still has.
func (n *positioner) latestIntact(ctx context.Context, commits history.Commits, last runstate.Token) (string, error) {
	target, move := plan.StartBeginning, ""
	for _, s := range commits.Lineage(last) {
		if start := s.Begun.Position.Start; start != "" && start != plan.StartNow {
			target = start
		}
		if h := plan.HistoryOf(s.Begun); h != nil && h.From != "" {
			continue // it stands for that run
		}
		output, err := n.outputOf(ctx, s)
		if err != nil {
			return "", err
		}
		if output.Loss != "" {
			move = ""
			continue
		}
		// A commit that relies on no rows, as after a move to a value, counts unless earlier ones are lost.
		if move = cmp.Or(move, string(s.Begun.Export())); history.LastRows(s) != "" {
			break
		}
	}
	return cmp.Or(move, target), nil
}
