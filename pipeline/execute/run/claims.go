package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// claimTables takes the claim of every table in which the run changes existing rows. A claim is a
// lock, stored at the destination, that lets only one run at a time apply its changes. The claims
// are taken in the order of the tables' identities, so that two runs cannot wait for each other.
//
// claimTables may abort the run, if delete_missing would empty a table or a newer run has written to
// one.
func (ar *Active) claimTables(ctx context.Context, settler *publish.Settler) error {
	rows := make([]int64, len(ar.Sinks))
	changed := make([]bool, len(ar.Sinks))
	for h := range ar.State().Kept() {
		rows[h.Sink] += h.Rows
		changed[h.Sink] = true
	}

	// One of many tables may be empty, as long as not all of them are.
	mayBeEmpty := ar.Plan.ManyTables() && !whollyEmpty(ar.Plan, ar.State())
	var order []int
	for i, s := range ar.Plan.Sinks {
		if s.Upserts() && s.Records.DeleteMissing && rows[i] == 0 && !mayBeEmpty {
			tables := "the table"
			if ar.Plan.ManyTables() {
				tables = "every table"
			}
			e := &format.DataError{Offset: format.Unplaced, Advice: advice.Plain("if that is intended, empty it directly")}
			e.Reason = advice.Textf("the source has no rows, so %s would empty %s", advice.Key("delete_missing"), tables)
			return ar.abortIfPermanent(ctx, settler, e)
		}

		if changed[i] && s.Records != nil && !s.Appends() && ar.Sinks[i].Claimer != nil {
			order = append(order, i)
		}
	}

	slices.SortFunc(order, ar.claimOrder)
	for _, i := range order {
		err := ar.claimTable(ctx, i, ar.Export())
		if errors.Is(err, stage.ErrSuperseded) {
			return ar.endSuperseded(ctx, settler, i, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// decide records the commit decision, and aborts the run if it turns out that it can never commit.
func (ar *Active) decide(ctx context.Context, settler *publish.Settler) error {
	// In a run of many tables, Decide first loads the appended and replaced tables. A heartbeat
	// keeps the run's claims from looking abandoned in the meantime.
	stopHeartbeat := func() {}
	i := slices.IndexFunc(ar.Sinks, func(s *features.Sink) bool { return s.Retractor != nil })
	if i >= 0 && ar.Plan.ManyTables() {
		stopHeartbeat = ar.Sinks[i].Retractor.Heartbeat(ctx, ar.ID())
	}

	err := ar.checkUpserts(ctx)
	if err == nil {
		err = settler.Decide(ctx)
	}
	stopHeartbeat()
	if err == nil {
		return nil
	}
	if !errors.Is(err, stage.ErrSuperseded) {
		return ar.abortIfPermanent(ctx, settler, err)
	}

	// A newer run has written to a table. If that run has committed this same export, yield to it.
	if winner := settler.Winner(ctx); winner != nil {
		return ar.abortIfPermanent(ctx, settler, winner)
	}
	if failed := ar.abort(ctx, settler, err.Error()); failed != nil {
		return failed
	}
	return outcome.Failf(outcome.NeedsIntervention, nil, "%w, so nothing was applied; run it again only if its rows should overwrite the newer ones", err).Because(cause.Overtaken)
}

// checkUpserts fails if the run's upserts would merge different keys, or change a table that the job does not name.
func (ar *Active) checkUpserts(ctx context.Context) error {
	handles := make([][]runstate.Handle, len(ar.Sinks))
	for h := range ar.State().Kept() {
		handles[h.Sink] = append(handles[h.Sink], h)
	}

	var members []features.TableLoad
	for i, sink := range ar.Sinks {
		if len(handles[i]) > 0 && ar.Plan.Sinks[i].Upserts() && sink.Retractor != nil {
			members = append(members, features.TableLoad{Table: sink, Handles: handles[i]})
		}
	}

	return batch.UntilError(ctx, len(members), batch.Width, func(ctx context.Context, i int) error {
		return features.Of(members[i].Table).Retractor.CheckUpsert(ctx, members[i].Handles, members)
	})
}

// claimOrder compares two sinks, given by index, in the order in which every run takes its claims.
func (ar *Active) claimOrder(a, b int) int {
	return cmp.Compare(ar.Sinks[a].Identity(), ar.Sinks[b].Identity())
}

// claimTable takes a sink's claim. It removes the claim of a dead run, and waits for a live one if
// the job or the command allows that. It returns stage.ErrSuperseded if an export that began later
// than the given one has written to the table.
func (ar *Active) claimTable(ctx context.Context, sink int, export runstate.Token) error {
	runner, b := ar.runner, ar.State().Begun
	wait := runner.Wait
	if s := ar.Plan.Sinks[sink]; wait == 0 && (s.Reach["queue"] == true || s.Records.VersionColumn != "") {
		wait = math.MaxInt64 // wait for as long as the holder makes progress
	}

	claimer := ar.Sinks[sink].Claimer
	owner, err := publish.Owner(b)
	if err != nil || claimer == nil {
		return err
	}

	start := runner.Retry.Now()
	for {
		if err := claimer.Claim(ctx, b.Run, export, owner); !errors.Is(err, stage.ErrBusy) {
			return err
		}

		live, _, err := runner.clearClaim(ctx, b, ar.Sinks, sink)
		if err != nil {
			return err
		}
		if live != "" && !runner.WaitFor(ctx, start, wait, process.LockPoll) {
			return outcome.Failf(outcome.Locked, runner.Command("resume %s", b.Export()),
				"run %s is applying its changes to %s; resume when it has finished, or use --wait", live, b.Sinks[sink].To).
				Because(cause.JobLocked)
		}
	}
}

// endSuperseded aborts a run because a newer one has already written to a sink, and explains the
// failure. If earlier checkpoints of the export are published, it leaves the run for the operator to
// abandon.
func (ar *Active) endSuperseded(ctx context.Context, settler *publish.Settler, sink int, failure error) error {
	if winner := settler.Winner(ctx); winner != nil { // the newer run is the same export
		return ar.abortIfPermanent(ctx, settler, winner)
	}

	failure = fmt.Errorf("run %s is %w to %s", ar.Export(), failure, ar.Plan.Sinks[sink].To)
	if ar.State().Begun.Continues() {
		return outcome.Failf(outcome.NeedsIntervention, ar.runner.Command("abandon %s", ar.Export()),
			"%w, so the remaining checkpoints were not applied", failure).Because(cause.Overtaken)
	}

	if err := ar.abort(ctx, settler, failure.Error()); err != nil {
		return err
	}
	remedy := "run it again only if its rows should overwrite the newer ones"
	if ar.Plan.Sinks[sink].Upserts() {
		remedy += ". If several jobs share the table, add --queue"
	}
	return outcome.Failf(outcome.NeedsIntervention, nil, "%w, so nothing was applied; %s", failure, remedy).Because(cause.Overtaken)
}

// changes returns the numbers of upserts and deletes at each upserted table, if this process has
// just completed the export.
func (ar *Active) changes(ctx context.Context) (all []outcome.SinkChanges) {
	if ended := ar.State().Ended; ended == nil || ended.Outcome != runstate.Done || !ar.State().Final() {
		return nil
	}

	all = make([]outcome.SinkChanges, len(ar.Sinks))
	batch.Each(ctx, len(ar.Sinks), batch.Width, func(ctx context.Context, i int) {
		claimer := ar.Sinks[i].Claimer
		if claimer == nil || !ar.Plan.Sinks[i].Upserts() {
			return
		}

		counts, err := claimer.Changes(ctx, ar.ID())
		if err != nil { // the export is complete all the same
			message.Warnf("check_skipped", "could not read the counts of upserts and deletes").Log(ar.runner.Log, "error", err)
			return
		}
		all[i] = outcome.SinkChanges{To: ar.Plan.Sinks[i].To, Changes: counts}
	})

	all = slices.DeleteFunc(all, func(c outcome.SinkChanges) bool { return c.To == "" })
	if len(all) == 0 {
		return nil
	}
	return all
}

// warnReinserted returns a warning for each table at which a change of a primary key had to be
// applied as a delete and an upsert.
func warnReinserted(all []outcome.SinkChanges) (warnings []message.Message) {
	for _, c := range all {
		if c.Reinserted > 0 {
			warnings = append(warnings, message.Warnf("reinserted_keys", "%s refused %s, so clinkctl deleted the old key and upserted the new one; that loses "+
				"unexported columns. Check that the new keys are free, and that no foreign key prevents the change", c.To, outcome.Count(c.Reinserted, "change of a key", "changes of a key")))
		}
	}
	return warnings
}
