package position

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// blockingLoss reports whether any of the losses forbids an incremental job to continue, according
// to history.Decide, and returns that loss.
func blockingLoss(losses history.Losses) (_ history.Loss, refused bool) {
	action, loss := losses.Decide(history.Incremental)
	return loss, action == history.Refuse
}

// findLoss reports whether a destination has lost the rows of a commit, and returns the loss. If
// so, the job must not continue from that commit's position, because it would never export those
// rows again.
func (j *Job) findLoss(ctx context.Context, commit *runstate.State) (_ history.Loss, refused bool, _ error) {
	presence, err := j.Ledger.Presence(ctx, commit)
	loss, refused := blockingLoss(presence.Losses)
	return loss, refused, err
}

// finishLast checks that every destination still has last, the latest commit under key, and makes
// sure that its run has ended. unfinished reports that the commit is part of an export of several
// commits, whose next commit is still missing.
func (s *search) finishLast(ctx context.Context, key publish.Key, last *publish.Mark) (unfinished bool, _ error) {
	presence, err := s.Ledger.Latest(ctx, key, last)
	if err != nil {
		return false, err
	}
	if loss, refused := blockingLoss(presence.Losses); refused {
		return false, s.lostRowsError(ctx, last, loss)
	}

	unfinished, err = s.finish(ctx, key, last, presence)
	if err != nil || s.Plan.Source.Cursor == nil || !slices.ContainsFunc(s.Plan.Sinks, plan.Sink.Upserts) {
		return unfinished, err
	}

	// For a cursor job that upserts, finishing may have found that a table has lost all earlier rows.
	// No commit is then left to move back to, only the beginning.
	losses, err := s.Ledger.AlteredMirrors(ctx, history.LastRows(last.State()), nil)
	if loss, refused := blockingLoss(losses); refused {
		return false, outcome.Failf(outcome.NeedsIntervention, s.moveCommand(plan.StartBeginning),
			"%s, so it lacks rows that this job has already exported. Nothing was exported. Move the position back, and the next run exports them again",
			loss).Because(cause.LostRows)
	}
	return unfinished, err
}

// finishIfPresent makes sure that a commit's run has ended, unless a destination has lost the
// commit, which is not an error here. In either case it sets s.Previous to the commit.
func (s *search) finishIfPresent(ctx context.Context, key publish.Key, mark *publish.Mark) error {
	s.Previous = mark.State()
	presence, err := s.Ledger.Presence(ctx, mark.State())
	if _, refused := blockingLoss(presence.Losses); refused || err != nil {
		return err
	}

	_, err = s.finish(ctx, key, mark, presence)
	return err
}

// finish completes the run of a commit in case it was interrupted, and seals it, which notes at the
// destinations that the run is done. It sets s.Previous to the commit, and s.Partial if the run has
// lost staged data. A dry run only sets s.Previous. unfinished reports that the commit's export
// needs further commits.
func (s *search) finish(ctx context.Context, key publish.Key, mark *publish.Mark, presence history.Presence) (unfinished bool, _ error) {
	s.Previous = mark.State()
	if s.Ledger.ReadOnly {
		return false, nil
	}

	// A finished run with other destinations is only sealed, since a former destination may be gone.
	if !key.SameSinks(s.Ledger.Key(s.Sequence, s.Again)) && presence.Finished() {
		return false, s.Ledger.Seal(ctx, presence, s.Previous.Begun, runstate.Done)
	}

	r, err := s.Finish(ctx, mark, presence)
	if err != nil {
		return false, err
	}
	s.Partial = r.Outcome == runstate.Partial
	return run.UnfinishedChain(r), s.Ledger.Seal(ctx, presence, s.Previous.Begun, r.Outcome)
}

// lostRowsError returns the failure for a destination that lacks rows which the position has
// passed. It suggests a move to the latest commit, up to last, that every destination still has.
// last is nil if the job has no commit record.
func (j *Job) lostRowsError(ctx context.Context, last *publish.Mark, loss history.Loss) error {
	text := loss.String() + ", so it lacks rows that this job has already exported. Nothing was exported"
	if j.Plan.CapturesChanges() {
		return outcome.Failf(outcome.NeedsIntervention, ResyncCommand(j.Env), "%s. %s", text, ResyncEffect).Because(cause.LostRows)
	}
	if len(j.Ledger.Open) > 1 {
		text += ". Exporting them again duplicates them in the other destinations, unless those are upserted or are restored to the same time"
	}

	if last != nil {
		target, err := j.latestPresent(ctx, last.Run)
		if err != nil {
			return err
		}
		return outcome.Failf(outcome.NeedsIntervention, j.moveCommand(target),
			"%s. Move the position back, and the next run exports the missing rows from the source, if it still has them",
			text).Because(cause.LostRows)
	}

	// The job has no commit to go back to, so offer the positions that the destinations do have.
	sequences, err := j.Ledger.Sequences(ctx)
	if err != nil {
		return err
	}
	return outcome.Failf(outcome.NeedsIntervention, nil, "%s%s%s", text, j.offers(ctx, sequences), offerToStartOver(&j.Request)).Because(cause.LostRows)
}

// latestPresent returns the value of --move-to for the latest commit, up to last, that every
// destination still has. If there is no such commit, it returns the job's starting position.
func (j *Job) latestPresent(ctx context.Context, last runstate.Token) (string, error) {
	commits, err := j.Ledger.Commits(ctx)
	if err != nil {
		return "", err
	}

	fallback := plan.StartBeginning
	candidate := ""
	for _, s := range commits.Lineage(last) { // the latest first
		if start := s.Begun.Position.Start; start != "" && start != plan.StartNow {
			fallback = start
		}
		if h := plan.HistoryOf(s.Begun); h != nil && h.From != "" {
			continue // this commit only moved the position to an earlier run, which is checked instead
		}

		_, lost, err := j.findLoss(ctx, s)
		if err != nil {
			return "", err
		}
		if lost {
			candidate = ""
			continue
		}

		// A commit that relies on no rows, as after a move to a value, counts only if the commits
		// before it are not lost. So keep looking until a commit does rely on rows.
		candidate = cmp.Or(candidate, string(s.Begun.Export()))
		if history.LastRows(s) != "" {
			break
		}
	}

	return cmp.Or(candidate, fallback), nil
}

// checkStartOver handles a job whose state records commits, although its destinations hold no
// position. It fails if a receiver collects the files of a destination, because that receiver would
// get the rows twice. Otherwise it warns that the job starts over.
func (j *Job) checkStartOver(ctx context.Context) error {
	if loss := j.Ledger.Unrecorded(j.Plan); loss.Action(history.Incremental) == history.Refuse {
		return outcome.Failf(outcome.NeedsIntervention, nil,
			"this job has exported before, but the commit records of %s hold no position for it. Nothing was delivered. "+
				"Restore the job's settings and its records, or choose a position:%s%s",
			loss.Sink.To, offerToSkip(&j.Request, j.latestInState()), offerToStartOver(&j.Request)).Because(cause.LostPosition)
	}

	message.Warnf("lost_position", "this job has exported before, but these destinations hold no position for it, so its next export starts over").
		Log(j.Log)
	return nil
}

// checkDeliveries fails if the job's state knows a later commit than last, the latest commit
// record, and continuing from last would deliver that commit's rows twice. This happens if the
// records were restored from a backup, but the delivered data stayed. An amendment is exempt, since
// it is how the user resolves the failure.
func (j *Job) checkDeliveries(last *runstate.Begun) error {
	known := j.lastInState[last.Sequence]
	loss := j.Ledger.RecordsRestored(j.Plan)
	ahead := known != nil && known.Again == last.Again && known.Slot > last.Slot
	if j.Plan.Amendment != nil || !ahead || loss.Action(history.Incremental) != history.Refuse {
		return nil
	}

	// Nothing is repeated at a destination to which the later commit did not write.
	i := slices.IndexFunc(j.Ledger.Plans, func(s plan.Sink) bool { return s.To == loss.Sink.To })
	if i < 0 || !history.Wrote(known, j.Ledger.Open[i]) {
		return nil
	}

	return outcome.Failf(outcome.NeedsIntervention, nil,
		"the commit records of %s lack run %s, as after a restore, so its rows would be delivered again. Nothing was delivered. "+
			"Restore newer records, or choose a position:%s\n  to continue after run %s, which repeats the later deliveries: `%s`",
		loss.Sink.To, known.Export(), offerToSkip(&j.Request, j.latestInState()), last.Export(), j.moveCommand(string(last.Export()))).Because(cause.LostPosition)
}
