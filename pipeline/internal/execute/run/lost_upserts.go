package run

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Upserts are applied after the commit decision, from a spool: a file of staged rows, which can be
// lost with its host unless it is in shared staging. Applying the rows twice does no harm, so a
// cursor's run that has lost its spool is retracted (its commit is taken back), and the next run
// reads its range again.

const whySpoolLost = "an interrupted run has lost its staged rows"

// lostUpserts returns a table whose spool err shows to be lost, if the run can safely be repeated.
func (ar *Active) lostUpserts(settler *publish.Settler, err error) (_ publish.Table, found bool) {
	unfinished, ok := errors.AsType[*publish.Unfinished](err)
	if !ok || !ar.isRepeatable() {
		return publish.Table{}, false
	}

	for _, table := range settler.Tables() {
		isLost := func(p publish.Problem) bool { return p.Fate == publish.Lost && p.Handle.Sink == table.Sink }
		if slices.ContainsFunc(unfinished.Problems, isLost) {
			return table, true
		}
	}
	return publish.Table{}, false
}

// isRepeatable reports whether reading again from the previous position gives every destination the right
// rows, however many of this run's it already has.
func (ar *Active) isRepeatable() bool {
	at := ar.State().Begun.Position
	if at == nil || at.Cursor == "" || at.Cursor == runstate.LogCursor {
		return false
	}

	for i, s := range ar.Plan.Sinks {
		if s.Rejects || s.Tables != "" {
			continue
		}

		converges := s.Upserts() || s.ReplacesAll()
		if !converges || ar.appliesChangelog(i) { // a change of a key cannot be applied twice
			return false
		}
	}
	return true
}

// retractLost takes back a run whose spool for a table is lost, and returns publish.ErrRetracted. If
// the run cannot be retracted, it returns lost, the error that reported the loss.
func (ar *Active) retractLost(ctx context.Context, settler *publish.Settler, table publish.Table, lost error) error {
	// The spool may only be on another host, whose process is still applying it.
	holder, err := watchClaim(ctx, "", ar.Sinks, table.Sink)
	if err != nil {
		return err
	}
	if holder != nil && !holder.Dead {
		return ar.appliedElsewhere()
	}

	// A suspended run cannot advance, so its progress is final even if that process was merely slow.
	if err := table.Suspend(ctx, table.Handles); err != nil {
		return err
	}
	standing, err := table.Standing(ctx, ar.ID())
	if err != nil {
		return err
	}
	if standing.Complete {
		return ar.appliedElsewhere()
	}

	retractable, err := settler.Retractable(ctx)
	if err != nil {
		return err
	}
	if !retractable || !standing.Suspended {
		return lost
	}

	ar.warnRetraction(whySpoolLost)
	return settler.Retract(ctx, table)
}

// warnRetraction logs that the run's commit is being taken back, for the reason why.
func (ar *Active) warnRetraction(why string) {
	ar.runner.Log.Warn(why+", so the job returns to its previous position and reads them again", "run", ar.ID())
}

// appliedElsewhere returns the failure for a run whose spool turns out to be with another process.
func (ar *Active) appliedElsewhere() error {
	return outcome.Failf(outcome.Locked, "", "another process is applying run %s; run the command again later", ar.ID()).
		Because(cause.JobLocked)
}
