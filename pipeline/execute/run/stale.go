package run

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// ErrStale reports that an interrupted run was discarded, because its destination has received another export.
var ErrStale = errors.New("another export has reached its destination")

// discardIfStale aborts a resumed run that would duplicate or revert the rows of an export which its
// destinations have received meanwhile. It fails instead if the run has the only copy of its rows.
func discardIfStale(ctx context.Context, ar *Active, settler *publish.Settler, opts ResumeOptions) error {
	// The slot of an export's later checkpoint protects it.
	s := ar.State()
	if ar.Fresh || s.Decision != runstate.Undecided || s.Begun.Continues() {
		return nil
	}

	to, err := findLaterExport(ctx, ar)
	if to == "" || err != nil {
		return err
	}

	// The run may have a commit record that its journal lacks, and then the rows are its own.
	if err := FindDecision(ctx, ar); err != nil || ar.State().Decision != runstate.Undecided {
		return err
	}

	if ar.runner.HasLastCopy(ctx, s) {
		if opts.ByID {
			return nil
		}
		return outcome.Failf(outcome.NeedsIntervention, nil,
			"%s has received another export since run %s began, but that run's staged rows may be their only copy. "+
				"To publish them all the same, run `%s`. To discard them, run `%s`",
			to, ar.Export(), ar.runner.Command("resume %s", ar.Export()), ar.runner.Command("abandon %s", ar.Export())).
			Because(cause.EarlierRun)
	}

	if err := ar.abort(ctx, settler, ErrStale.Error()); err != nil {
		return err
	}
	return outcome.Failf(outcome.Unavailable, nil, "run %s was discarded, because %w %s", ar.Export(), ErrStale, to).
		Because(cause.Aborted)
}

// findLaterExport returns a destination that makes a run stale, or "".
func findLaterExport(ctx context.Context, ar *Active) (string, error) {
	b := ar.State().Begun
	found := make([]bool, len(ar.Sinks))

	// Only a later export's commit record tells whether it has replaced rows.
	own := &history.Ledger{Scanner: ar.runner.Scanner, Open: ar.Sinks[:len(b.OwnSinks())]}
	commits := sync.OnceValues(func() (history.Commits, error) { return own.Commits(ctx) })

	err := batch.UntilError(ctx, len(ar.Sinks), batch.Width, func(ctx context.Context, i int) (err error) {
		if s := ar.Plan.Sinks[i]; !s.Rejects && s.Tables == "" {
			found[i], err = isStaleAt(ctx, ar, i, commits)
		}
		if err != nil {
			return outcome.DestinationFailure(b.Sinks[i].To, err)
		}
		return nil
	})
	if i := slices.Index(found, true); i >= 0 {
		return b.Sinks[i].To, err
	}
	return "", err
}

// isStaleAt is findLaterExport for one sink.
func isStaleAt(ctx context.Context, ar *Active, sink int, commits func() (history.Commits, error)) (bool, error) {
	b, s := ar.State().Begun, ar.Plan.Sinks[sink]

	// A plain run has found the destination empty. An overwrite has accepted what it found.
	needsEmpty := ar.Plan.FailExisting && b.IsPlain() && b.Again == 0 && s.AddsRows()
	if needsEmpty && len(b.Supersedes) == 0 {
		contents, err := ar.runner.ReadContents(ctx, s, nil)
		if contents.HasRows || err != nil {
			return contents.HasRows, err
		}
	}

	ledger := &history.Ledger{Scanner: ar.runner.Scanner}
	ledger.Add(s, ar.Sinks[sink])
	for later, err := range ledger.ExportsAfter(ctx, 0, b.Export()) {
		switch {
		case err != nil:
			return false, err
		case competesForSlot(b, later):
			continue
		case needsEmpty || !s.Commutes() || repeatsRows(ar, s, later):
			return true, nil
		}

		all, err := commits()
		if commit := all[later.Run]; err != nil || commit != nil && !commutesAt(commit.Begun, b.Sinks[sink]) {
			return err == nil, err
		}
	}
	return false, nil
}

// competesForSlot reports whether a later export has the run's key or position, which only one can take.
func competesForSlot(b *runstate.Begun, later *publish.Manifest) bool {
	if b.Position != nil {
		return later.Position != "" && later.Job == b.Job && later.Origin == b.Origin
	}
	return b.Key != "" && later.Key == b.Key
}

// repeatsRows reports whether a later export to a sink may have some of a run's rows. --again states that
// the user wants both. Different keys state that their rows differ, unless they have read the same files.
func repeatsRows(ar *Active, sink plan.Sink, later *publish.Manifest) bool {
	b, p := ar.State().Begun, ar.Plan
	hasSameFiles := p.Source.Traits().Files && later.Fingerprint == b.Fingerprint
	repeatsFiles := hasSameFiles && p.FailExisting && p.MixesKeys(sink) && sink.Naming.File == ""
	if b.Key != "" && later.Key != "" && !repeatsFiles || b.Again != later.Again {
		return false
	}

	job := ar.Plan
	job.Origin = b.Origin
	job.Owns = nil
	verdict := ownership.Job{Plan: &job}.Classify(history.Describe(later))
	if len(later.Sources) == 0 || !job.Source.Traits().Files {
		return verdict.SameSelection() && job.SameDates(b.Export(), later.Run)
	}

	read := slices.Sorted(slices.Values(later.Sources))
	sharesFile := slices.ContainsFunc(b.Splits, func(split runstate.Split) bool {
		_, found := slices.BinarySearch(read, split.Part)
		return found
	})
	return sharesFile && verdict.SameRows()
}

// commutesAt reports whether a run's rows have the same effect at a sink before and after those of another.
func commutesAt(b *runstate.Begun, at runstate.SinkID) bool {
	i := slices.IndexFunc(b.Sinks, func(id runstate.SinkID) bool { return id.Identity == at.Identity })
	if i < 0 {
		return true
	}
	s, err := sinks.SinkOf(b, b.Sinks[i])
	return err == nil && s.Commutes()
}
