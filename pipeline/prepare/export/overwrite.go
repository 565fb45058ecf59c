package export

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// overwrite is the policy that commits a key again and deletes (supersedes) its earlier output.
//
// The commit records (marks) of a key form a sequence of numbered slots, of which the overwrite
// takes the next. Each --again copy of the key has a sequence of its own.
type overwrite struct{ keyed }

func (overwrite) commitsOnce() bool { return false }

// takeOver abandons an unfinished export that the request would replace anyway.
func (req overwrite) takeOver(s *runstate.State) run.ResumeOptions {
	switch {
	case s.Decision != runstate.Undecided && s.Final():
		return run.OptionsFor(req.Plan)
	case !req.satisfiedBy(s):
		return run.ResumeOptions{Abandon: true, Why: "replaced by --overwrite"}
	}
	return req.common.takeOver(s)
}

// satisfiedBy accepts the request's own run. It also accepts an interrupted overwrite with the same
// data and plan, unless that has itself been replaced.
func (req overwrite) satisfiedBy(s *runstate.State) bool {
	b := s.Begun
	if b.Export() == req.Run {
		return true
	}

	// A database has no fingerprint, so the request alone identifies an overwrite in key ranges.
	then := req.Compare(b).Plan
	sameData := then.Source.ByRanges || req.Found != nil && b.Fingerprint == req.Found.Digest && len(b.Supersedes) > 0
	replaced := s.Ended != nil && s.Ended.Superseded
	return sameData && !replaced && len(req.ChangedSettings(b)) == 0
}

// place finds the runs to replace and the new run's slot. It also permits the run to replace single
// files that clinkctl wrote.
func (req overwrite) place(ctx context.Context, pl *placer, _ position.Tracker) (*publish.Mark, error) {
	if err := pl.leaveOutFullSinks(ctx); err != nil {
		return nil, err
	}
	pl.reviewIndex(ctx)
	err := pl.withLedger(ctx, func() error {
		if err := pl.planOverwrite(ctx); err != nil {
			return err
		}
		return pl.supersedeClaimed(ctx)
	})
	req.Plan = replacingFiles(req.Plan)
	return nil, err
}

// reserve makes the checks of a new key, unless the run replaces an export of it.
func (req overwrite) reserve(ctx context.Context, o *opened, _ position.Tracker) (*publish.Mark, error) {
	if len(o.overwritten) == 0 {
		if err := o.checkNewKey(ctx, o.placement, o.ledgerOf(o.root)); err != nil {
			return nil, err
		}
	}
	return nil, o.checkReplaceable(ctx)
}

// checkReplaceable checks that the earlier output can be deleted or swapped safely.
func (o *opened) checkReplaceable(ctx context.Context) error {
	if err := o.checkLinks(ctx); err != nil {
		return err
	}
	return o.checkSwaps(ctx)
}

// planOverwrite lists the runs that the new one replaces: every export of the key, including
// --again copies. Interrupted ones are finished first, so that none publishes afterwards.
func (pl *placer) planOverwrite(ctx context.Context) error {
	req := pl.req

	// Collect the --again numbers to look at: 0, 1 and those in the key's manifests.
	copies := []int{0, 1}
	manifests, err := pl.ledger.Manifests(ctx, req.Plan.Sinks[0])
	if err != nil {
		return err
	}
	for _, m := range manifests {
		if m.Key == req.Key && !slices.Contains(copies, m.Again) {
			copies = append(copies, m.Again)
		}
	}

	var foreign []runstate.Token       // the exports that are not the job's to replace
	var whyForeign advice.Text         // the reason for the first of them
	var taken *publish.KeyTakenError   // set if a run with other sinks holds the key
	unrecorded := false                // a sink may have runs that the marks do not show
	for i := 0; i < len(copies); i++ { // copies grows in the loop
		key := pl.ledger.Key(req.Key, copies[i])
		tail, err := key.Begin(ctx)
		if errors.As(err, &taken) && !taken.Member {
			unrecorded = true
		} else if err != nil {
			return err
		}

		// The key's home, the sink that stores its marks, may have lost some in a restore.
		lost, err := pl.ledger.LostAfter(ctx, key, tail.Mark)
		if err != nil {
			return err
		}
		homeMayBeRestored := tail.Mark == nil && key.Again == 0 && len(key.Sinks) > 1
		unrecorded = unrecorded || len(lost) > 0 || homeMayBeRestored

		if key.Again == 0 {
			pl.Slot, pl.Follows = position.SlotAfter(tail)
		}
		if tail.Mark == nil {
			continue
		}
		if !slices.Contains(copies, key.Again+1) { // the next copy may have no manifest yet
			copies = append(copies, key.Again+1)
		}

		here, err := pl.locateMark(ctx, tail.Mark)
		if err != nil {
			return err
		}
		// If clinkctl has already deleted the output, its owner does not matter.
		if verdict := run.Ownership(req.Plan, here.Begun); !verdict.Replaceable() && !pl.Forgotten(ctx, here.Begun) {
			if foreign == nil {
				whyForeign = verdict.Why
			}
			foreign = append(foreign, here.Begun.Export())
			continue
		}

		// Close an incomplete copy that commits each checkpoint, so that it cannot continue. Then
		// read its sequence again, because another checkpoint may have committed meanwhile.
		last := tail.Mark.State()
		if key.Again > 0 && !last.Final() && !tail.Closed {
			if err := key.Close(ctx, last.Begun.Export()); err != nil {
				return err
			}
			i--
			continue
		}

		// Finish the last run, unless a destination has lost it.
		presence, err := pl.ledger.Presence(ctx, last)
		if err == nil && len(presence.Losses) == 0 {
			here.Interrupted = presence.Interrupted
			err = pl.noteFinished(pl.Runner.SettleAt(ctx, tail.Mark, here))
		}
		if err != nil {
			return err
		}
		unrecorded = unrecorded || len(presence.Losses) > 0
		if err := pl.supersede(ctx, key, tail); err != nil {
			return err
		}
	}

	if len(foreign) > 0 {
		return foreignExport(req.Key, whyForeign, foreign...)
	}
	if !unrecorded {
		return nil
	}

	// Find the remaining runs by their manifests. If there is nothing to replace, a run with other
	// sinks that holds the key may still commit, so the operator must claim it.
	if err := pl.supersedeUnrecorded(ctx); err != nil || taken == nil {
		return err
	}
	if len(pl.Supersedes) == 0 && !slices.Contains(req.Plan.Owns, string(taken.Run)) {
		return outcome.Failf(outcome.Usage, nil, "key %q belongs to run %s, which may still commit at a destination that has been removed or recreated since. "+
			"Restore that destination or, if it is gone for good, run `%s --owns %s`", req.Key, taken.Run, overwriteCommand(req), taken.Run).
			Because(cause.ForeignExport)
	}
	pl.Follows = cmp.Or(pl.Follows, taken.Run) // the new run inherits that run's claims on the key
	return nil
}

// foreignExport returns the failure for exports of a key that the job does not own. why describes
// the first of the runs, of which there must be at least one.
func foreignExport(key string, why advice.Text, runs ...runstate.Token) error {
	var flags string
	for _, run := range runs {
		flags += " --owns " + string(run)
	}
	return outcome.Failf(outcome.Usage, nil,
		"cannot overwrite key %q: its export, run %s, %s. Use a different key to keep both; to delete and replace that export, add%s",
		key, runs[0], why, flags).Because(cause.ForeignExport)
}

// supersede adds to pl.Supersedes the runs of one sequence whose output may not have been deleted
// yet. It reads the marks from the newest back to the last overwrite that has completed.
func (pl *placer) supersede(ctx context.Context, key publish.Key, tail publish.Tail) error {
	var earlier []runstate.Superseded
	err := key.Marks(ctx, 0, tail.Next, func(m *publish.Mark) bool {
		s := m.State()
		pl.Supersedes = append(pl.Supersedes, history.FilesOf(s))
		pl.overwritten = append(pl.overwritten, history.Views(s))

		if len(s.Begun.Streams) > 0 {
			// An earlier overwrite of many tables does not end the search, because a table that it
			// lacked has kept its older files.
			earlier = append(earlier, s.Begun.Supersedes...)
		} else if len(s.Begun.Supersedes) > 0 {
			// A completed overwrite has deleted its predecessors. If in doubt, they are listed again,
			// since deleting is idempotent.
			if ended, _ := pl.Outcome(ctx, relocate(s.Begun, pl.ledger)); ended == runstate.Done {
				return false
			}
		}
		return s.Begun.Follows != ""
	})

	pl.inheritUnrecorded(earlier)
	return err
}

// checkScopes fails if the superseded run old has replaced rows in a table, and the overwrite's
// replace_where (its scope) would leave some of them. An export that did not replace does not say
// where its rows are, so its row count is compared afterwards instead.
func checkScopes(ctx context.Context, ledger *history.Ledger, old *runstate.State) error {
	then, _ := plan.Decode(old.Begun.Plan) // reading the mark has checked it
	for i, now := range ledger.Plans {
		at := history.SinkIndex(old.Begun, ledger.Open[i])
		if !now.Scoped() || at < 0 || old.Rows() == 0 {
			continue
		}
		was := then.Sinks[at]
		if was.Records == nil || !was.Records.Replaces || now.ReplaceWhere().Covers(was.ReplaceWhere()) {
			continue
		}

		has, err := ledger.Has(ctx, i, old.Begun.Run)
		switch {
		case err != nil:
			return outcome.DestinationFailure(now.To, err)
		case has && was.Scoped():
			return outcome.Failf(outcome.Usage, nil, "cannot overwrite key %q: run %s wrote the rows of %s where %s, and %s (%s) would leave some of them. "+
				"Use the earlier condition or, to move the key, first overwrite it with that condition, a source without rows and --on-empty write",
				old.Begun.Key, old.Begun.Export(), now.To, was.Records.Scope, advice.Key("replace_where"), now.Records.Scope).
				Because(cause.Irreplaceable)
		case has:
			return outcome.Failf(outcome.Usage, nil, "cannot overwrite key %q: run %s replaced all of %s, and %s (%s) would leave some of its rows. To replace only that part, use a new key",
				old.Begun.Key, old.Begun.Export(), now.To, advice.Key("replace_where"), now.Records.Scope).
				Because(cause.Irreplaceable)
		}
	}
	return nil
}

// checkLinks fails if the run would delete files behind a symbolic link.
func (o *opened) checkLinks(ctx context.Context) error {
	open := o.openSinks()
	for _, old := range o.Supersedes {
		for _, sink := range open {
			err := sinks.CheckLinks(ctx, sink, old.Files[sink.Identity()])
			if errors.Is(err, stage.ErrLinked) {
				return outcome.Failf(outcome.Usage, nil, "cannot overwrite run %s: %w", old.Run, err).
					Because(cause.Irreplaceable)
			}
			if err != nil {
				return outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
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
