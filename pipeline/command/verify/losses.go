package verify

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

const (
	skippedDeleted  = "exports that forget or --overwrite has deleted were skipped"
	skippedReloaded = "exports that %s has lost were skipped where a later run has loaded the whole table"
)

// losses has an entry for each selected run that had a manifest at a site: what the table still
// has of it.
type losses map[runstate.Token]history.State

// of returns the first loss among an export's commits, or history.Present if there is none.
func (l losses) of(x *exportCheck) (loss history.State) {
	for _, m := range x.manifests {
		loss = cmp.Or(loss, l[m.Run])
	}
	return loss
}

// findLosses asks a table which runs it has lost. It removes from s.Manifests the exports whose loss
// is settled: they were deleted on purpose, the job's position was moved, or a later run has loaded
// the whole table.
func (v *verifier) findLosses(ctx context.Context, s *history.Site) (losses, error) {
	found := losses{}
	settled := map[runstate.Token]bool{} // by export
	for _, run := range slices.Sorted(maps.Keys(s.Manifests)) {
		m := s.Manifests[run]
		if !v.Selects(s, m) {
			continue
		}

		loss, deleted, err := s.Loss(ctx, run)
		if err != nil {
			return nil, err
		}
		var reload runstate.Token
		if loss != history.Present || len(m.Lost) > 0 {
			reload, err = s.ReloadedBy(ctx, run)
			if err != nil {
				return nil, err
			}
		}

		switch export := cmp.Or(m.Export, run); {
		case deleted:
			settled[export] = true
			v.note(skippedDeleted)
		case loss != history.Present && s.Moved(run):
			settled[export] = true
			v.noteMoved(s, export, loss.String())
		case reload != "" && !settled[export]:
			settled[export] = true
			v.Replaced = append(v.Replaced, ReplacedExport{Run: export, Key: m.Key, To: s.At.To, By: reload})
			v.note(skippedReloaded, cmp.Or(s.Root(run), s).At.To)
		}
		found[run] = loss
	}

	for run, m := range s.Manifests {
		if settled[cmp.Or(m.Export, run)] {
			delete(s.Manifests, run)
		}
	}
	return found, nil
}

// noteMoved notes a loss that is not a finding, because an operator has settled it by moving the
// job's position.
func (v *verifier) noteMoved(s *history.Site, export runstate.Token, loss string) {
	v.note("%s %s after run %s, but the position has been moved since", s.At.To, loss, export)
}

// checkPopulated notes a table that is empty although it has exports with rows. That is not a
// finding, because a consumer may have taken them.
func (v *verifier) checkPopulated(ctx context.Context, s *history.Site, exports []*exportCheck, losses losses) {
	if s.Data == nil || s.Data.Populated == nil {
		return
	}
	shouldHaveRows := func(x *exportCheck) bool { return x.Rows > 0 && losses.of(x) == history.Present }
	if !slices.ContainsFunc(exports, shouldHaveRows) {
		return
	}

	// An error can be ignored, because checkRecords notes that receipts do not prove the contents.
	if populated, err := s.Data.Populated.HasRows(ctx); err == nil && !populated {
		v.note("%s is empty, although rows were committed to it; they have been deleted since", s.At.To)
	}
}

// undoneAndReloaded reports whether a run was ended because its table had lost earlier rows, and a later
// run has loaded the whole table.
func (v *verifier) undoneAndReloaded(ctx context.Context, s *history.Site, b *runstate.Begun) bool {
	if r := v.Store.Entry(b.Job, b.Run); r.Open() || !r.View.State.Undone() {
		return false
	}
	by, _ := s.ReloadedBy(ctx, b.Run) // in doubt, the run is reported
	return by != ""
}
