package export

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// keyless is the mode of an export without a key. Its plan and the source's fingerprint identify
// it, and only the state remembers it.
type keyless struct{ *request.Request }

func (req keyless) commits() commits {
	c := commits{once: true}
	if req.Found != nil {
		c.indexed = []string{runstore.ExportName("", req.Found.Digest)}
	}
	return c
}

// is reports whether a run has exported the same source with the same plan and --again number. If
// {date} chooses the plan's rows, the run must also have the same date.
func (req keyless) is(b *runstate.Begun) bool {
	sameSource := req.Found != nil && b.Fingerprint == req.Found.Digest
	if b.Key != "" || b.Again != req.Again || !sameSource || !req.SamePlan(b) {
		return false
	}
	return req.Run == "" || req.Plan.SameDay(req.Run, b.Export())
}

// resumes accepts a run of the same plan that shares a source file, since a new run would export
// that file twice. Modification times are ignored, because resuming compares the content. It also
// accepts one that reads the same tables in key ranges.
func (req keyless) resumes(b *runstate.Begun) bool {
	if b.Key != "" || b.Again != req.Again || req.Found == nil || !req.SamePlan(b) {
		return false
	}
	if req.Compare(b).Plan.Source.ByRanges {
		return req.Run == "" || req.Plan.SameDay(req.Run, b.Export())
	}

	id := request.ByContent
	if b.Continues() { // some checkpoints are published, and the source may have been corrected since
		id = request.ByPath
	}
	shared, _ := req.CompareFiles(b, id)
	return b.Content == req.Found.Content || len(shared) > 0
}

func (req keyless) takeOver(s *runstate.State) (run.ResumeOptions, error) {
	return takeOverSamePlan(req.Request, s)
}

func (keyless) satisfiedBy(*runstate.State) bool { return true }

// place and reserve have nothing to do, because a keyless run does not depend on earlier commits,
// unless it is guarded.
func (req keyless) place(ctx context.Context, pl *placer, tracker position.Tracker) (*publish.Mark, error) {
	if isGuarded(req.Request) {
		return guard(req).place(ctx, pl, tracker)
	}
	return nil, nil
}

func (req keyless) reserve(ctx context.Context, o *opened, tracker position.Tracker) (*publish.Mark, error) {
	if isGuarded(req.Request) {
		return guard(req).reserve(ctx, o, tracker)
	}
	return nil, nil
}

func (req keyless) confirm(ctx context.Context, c *command, r *outcome.Result) (bool, error) {
	return req.stillCounts(ctx, c.Exporter, c.readOnly, r)
}

// stillCounts reports whether the ended run of r still counts as the requested export. It does not, and
// the source is exported again, if every destination has a loss that calls for history.Reload.
// Files that a receiver may have collected are no such loss. The run also stops counting if one
// destination's output was dropped or displaced, or the declared types have changed, provided that
// repeating it duplicates no rows elsewhere. Other losses become an error, a finding or a warning.
func (req keyless) stillCounts(ctx context.Context, exporter *Exporter, readOnly bool, r *outcome.Result) (bool, error) {
	s := r.State()
	if req.reappliesRows() && s.Final() {
		return false, nil
	}
	if isGuarded(req.Request) {
		if abandoned, err := guard(req).isAbandoned(ctx, exporter, s); abandoned || err != nil {
			return false, err
		}
		if changed, err := guard(req).tablesChanged(ctx, exporter, s); changed || err != nil {
			return false, err
		}
	}

	losses, err := req.losses(ctx, exporter, readOnly, s)
	if req.Plan.AppendsRows() && len(losses) > 0 { // a later --again may have made up for the losses
		s = req.lastCopy(exporter, s)
		losses, err = req.losses(ctx, exporter, readOnly, s)
	}
	if err != nil {
		return false, err
	}

	// Repeating the export is harmless if each destination that still has it replaces its rows.
	b := s.Begun
	intact := slices.DeleteFunc(req.Plan.Of(b.Export()).RowSinks(), func(s plan.Sink) bool {
		return slices.ContainsFunc(losses, func(loss history.Loss) bool {
			return loss.Sink.To == s.To && loss.Action(history.Keyless) == history.Reload
		})
	})
	repeatable := !slices.ContainsFunc(intact, func(s plan.Sink) bool { return !history.Replaces(s) })

	action, loss := losses.Decide(history.Keyless)
	gone := loss.State == history.Dropped || loss.State == history.Displaced // no consumer explains such a loss
	retyped := !req.Plan.TypesApplyTo(b)
	again, effect := req.repetition(b.Again + 1)

	switch {
	case len(intact) == 0, repeatable && (gone || retyped):
		if loss.State == history.Unlisted && !loss.Sink.File && !readOnly && !isGuarded(req.Request) {
			message.Warnf("duplicate_rows", "an earlier export of this source has lost its manifest but not its files, so their rows will be duplicated").
				Log(exporter.Log, "run", b.Export(), "destination", loss.Sink.To)
		}
		return false, nil
	case gone:
		return false, outcome.Failf(outcome.NeedsIntervention, again,
			"%s, but the other destinations still have this export. The suggested command %s",
			loss, effect).Because(cause.LostRows)
	case action == history.Reload:
		r.Findings = append(r.Findings, health.Finding{Kind: health.LostExport, Count: 1, Evidence: string(b.Export()),
			Cause:  "this export is no longer in " + loss.Sink.To + " but is still in the other destinations, so it was not repeated",
			Remedy: fmt.Sprintf("`%s` %s", again, effect)})
	case action == history.Warn && loss.Kind == history.Receiver:
		r.Warn(message.Warnf("lost_export", "the manifest of this export is gone, but the receiver may have its files, so it was not repeated; --again %d delivers it again", b.Again+1))
	case action == history.Warn:
		r.Warn(message.Warnf("lost_export", "%s, which may be intended, so this export was not repeated; `%s` %s", loss, again, effect))
	case retyped:
		r.Warn(message.Warnf("other_settings", "this source was exported before its types were declared as they are now; `%s` %s", again, effect))
	}

	if r.Outcome == runstate.Partial {
		r.Failed(outcome.Partial(r.State()))
	}
	return true, nil
}

// reappliesRows reports whether a repeated command writes its rows again. With on_existing: fail, it does
// so if it only replaces or upserts tables: that duplicates nothing, and others may have changed them.
func (req keyless) reappliesRows() bool {
	keepsRows := func(s plan.Sink) bool { return s.Records == nil || s.Appends() }
	return req.Plan.FailExisting && req.Again == 0 && !anyTableSink(req.Plan, keepsRows)
}

// lastCopy returns the completed --again copy of an export that has the highest number, or else s.
func (req keyless) lastCopy(exporter *Exporter, s *runstate.State) *runstate.State {
	runs, _ := exporter.runsFor(req.Request) // finding s has already read the runs successfully
	for _, r := range runs {
		if !r.Committed() || r.Open() || r.View.State.Undone() || !r.View.State.Final() {
			continue
		}

		// Compare the run with the request as if both had the same --again number.
		unnumbered := *r.Begun()
		unnumbered.Again = req.Again
		if r.Begun().Again > s.Begun.Again && req.is(&unnumbered) {
			s = r.View.State
		}
	}
	return s
}

// losses returns what the request's destinations have lost of an ended run. The run's manifests
// stand in for the commit record that a keyless export lacks.
func (req keyless) losses(ctx context.Context, exporter *Exporter, readOnly bool, s *runstate.State) (history.Losses, error) {
	b := s.Begun
	missing, err := exporter.WithoutManifest(ctx, b, !readOnly)
	reloads := exporter.Unrecorded(req.Plan).Action(history.Keyless) == history.Reload
	replaced := errors.Is(err, stage.ErrElsewhere) // a destination has another ID now
	switch {
	case replaced && !reloads:
		// A loss would not make the job export again, so the doubt need not stop it.
	case replaced && !readOnly:
		return nil, outcome.Failf(outcome.Unavailable, nil,
			"cannot determine whether the output of run %s still exists: %w; if the destination was replaced on purpose, use --again %d",
			b.Run, err, req.Again+1).Because(cause.Records)
	case err != nil:
		return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}

	ledger, err := exporter.OpenLedger(ctx, req.Plan.Of(b.Export()).RowSinks(), readOnly)
	defer ledger.Release()
	if err != nil {
		return nil, err
	}
	return ledger.OfKeyless(ctx, s, missing)
}

// repetition returns the command that exports the source again, and a clause that says what it does.
func (req keyless) repetition(again int) (command shell.Words, effect string) {
	overwritesTables := isGuarded(req.Request) && guard(req).canOverwrite()
	if req.Plan.AppendsRows() && !overwritesTables || req.Again > 0 {
		return req.RunCommand(nil, "--again %s", again), "exports it again, and duplicates the rows that remain"
	}

	effect = "exports it again, and deletes what remains of it"
	if req.Plan.AppendsRows() {
		effect = "exports it again, and deletes all other rows of the table"
	}
	return req.OverwriteCommand(req.Plan, nil, nil), effect
}

// compare reports in r what the command has not exported because it has only finished an earlier
// run: the piped input, a database's current rows, or files that were added or changed since.
func (req keyless) compare(_ context.Context, _ *Exporter, r *outcome.Result) {
	src := req.Plan.Source
	switch {
	case src.Capabilities().Piped:
		r.Failed(outcome.Failf(outcome.NeedsIntervention, nil,
			"finished the interrupted run %s and did not read the piped input; if that is new data, run the command again. Use --key to make retries unambiguous",
			r.Run).Because(cause.UnreadPipe))
	case !src.Traits().Fingerprinted && isGuarded(req.Request) && !req.Plan.Overwrite:
		r.Warn(message.Warnf("earlier_run", "finished the interrupted run only; run the command again with --overwrite to replace its rows with the current ones"))
	case !src.Traits().Fingerprinted:
		r.Warn(message.Warnf("earlier_run", "finished the interrupted run only; run the command again to export the current data"))
	case r.Already && isGuarded(req.Request) && req.SameFiles(r.State().Begun, false): // see checkRepeat
	default:
		remedy := "Another run exports every matching file, so add --incremental files to export only the new ones"
		if isGuarded(req.Request) {
			remedy = "Run the command again to see how to export them"
		}
		if _, others := req.CompareFiles(r.State().Begun, request.ByContent); len(others) > 0 {
			r.Warn(message.Warnf("earlier_run", "finished the interrupted run only; these files were added or changed after it started, and their new rows were not exported: %s. %s",
				outcome.Abbreviate(others), remedy))
		}
	}
}
