package history

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// later reports whether a later export under the same key or position at the site satisfies match.
func (s *Site) hasLaterExport(b *runstate.Begun, match func(later *runstate.Begun) bool) bool {
	i, _ := s.IndexIn(b)
	if i < 0 {
		return false
	}
	hasRecord := s.survey.Marks[b.Run] != nil
	return slices.ContainsFunc(s.survey.sequences[b.MarkKey()], func(o *runstate.Begun) bool {
		if !follows(o, b, hasRecord) || !match(o) {
			return false
		}
		j, _ := s.IndexIn(o)
		return j >= 0 && fileOf(o.Sinks[j]) == fileOf(b.Sinks[i])
	})
}

// follows orders two runs by their slots if b still has its own, because the clocks of hosts differ.
func follows(o, b *runstate.Begun, hasRecord bool) bool {
	if o.Export() == b.Export() {
		return false
	}
	if o.Run > b.Run {
		return true
	}
	return hasRecord && o.Again == b.Again && o.Slot > b.Slot && slices.Equal(o.OwnSinks(), b.OwnSinks())
}

// Replaced reports whether a later export stands in for a run's, although the site has no note of
// that. A restore takes away the notes, and the commit records of the runs since the backup.
func (s *Site) Replaced(b *runstate.Begun) bool {
	recordLost := s.survey.Marks[b.Run] == nil
	return s.hasLaterExport(b, func(later *runstate.Begun) bool {
		if b.Key != "" {
			replacesRepeat := later.Again == 0 && (len(later.Supersedes) > 0 || recordLost)
			return later.Again == b.Again || replacesRepeat
		}
		slotReused := later.Again == b.Again && later.Slot <= b.Slot && recordLost
		return supersedes(later, b.Run) || slotReused
	})
}

func supersedes(b *runstate.Begun, run runstate.Token) bool {
	return slices.ContainsFunc(b.Supersedes, func(old runstate.Superseded) bool { return old.Run == run })
}

// Moved reports whether the position was moved after a run, which settles what to do about its loss.
func (s *Site) Moved(run runstate.Token) bool {
	state := s.survey.Commits[run]
	if state == nil || state.Begun.Position == nil {
		return false
	}
	b := state.Begun
	home, table := s, ""
	if i, _ := s.IndexIn(b); i >= len(b.OwnSinks()) && s.Root(run) != nil { // only the root has the moves
		home, table = s.Root(run), streams.TableOf(b, i)
	}
	return home.hasLaterExport(b, func(o *runstate.Begun) bool { return o.Again == b.Again && s.survey.moves[o.Run][table] })
}

// Continued reports whether later runs have exported or skipped all that an abandoned incremental
// export left unread after its last link. Older releases passed a partly read file without that.
func (s *Site) Continued(link runstate.Token) bool {
	state := s.survey.Commits[link]
	if state == nil || state.Begun.Position == nil {
		return false
	}
	followsLink := func(o *runstate.Begun) bool { return o.Follows == link && plan.HistoryOf(o) != nil }
	leavesNoPartialFile := func(o *runstate.Begun) bool {
		h := plan.HistoryOf(o)
		return h != nil && len(h.Partial) == 0
	}
	return s.hasLaterExport(state.Begun, followsLink) && s.hasLaterExport(state.Begun, leavesNoPartialFile)
}

// movedBy returns the tables whose positions a run has moved, and "" if it has moved any position.
func movedBy(b *runstate.Begun) map[string]bool {
	if b.Position == nil {
		return nil
	}
	h := plan.HistoryOf(b)
	if h == nil || !h.Moved {
		return nil
	}
	moved := map[string]bool{"": true}
	for _, t := range h.Tables {
		moved[t.Table] = t.Position != nil && t.Position.Run == b.Run
	}
	return moved
}

// State returns what an open table still has of a run whose records it has.
func (s *Site) State(ctx context.Context, run runstate.Token) (State, error) {
	return tableState(ctx, s.Data, run)
}

// Loss is State for a run that has rows and a manifest at the site. If --overwrite has replaced the
// run, it returns deleted instead, because a table may keep the manifest.
func (s *Site) Loss(ctx context.Context, run runstate.Token) (loss State, deleted bool, err error) {
	if s.Data == nil {
		return Present, false, nil
	}
	isDirectory := s.Records == nil && s.Data.Revertible == nil && s.Data.Droppable == nil
	if isDirectory {
		return Present, false, nil
	}
	if m := s.Manifests[run]; m != nil && m.Rows > 0 {
		if loss, err = tableState(ctx, s.Data, run); err != nil {
			return Present, false, err
		}
	}
	if loss != Present && s.repeated(s.Manifests[run]) {
		return Present, true, nil
	}
	state := s.survey.Commits[run]
	mayBeDeleted := loss != Present || (state != nil && s.Replaced(state.Begun))
	if mayBeDeleted && s.Deleted(ctx, run) {
		return Present, true, nil
	}
	return loss, false, nil
}

// repeated reports whether a later export without a key has loaded the same source files.
func (s *Site) repeated(m *publish.Manifest) bool {
	state := s.survey.Commits[m.Run]
	if m.Key != "" || m.Position != "" || state == nil {
		return false
	}
	if p, err := plan.Decode(state.Begun.Plan); err != nil || !p.Source.Traits().Fingerprinted {
		return false
	}
	for run := range s.Manifests {
		if later := s.survey.Commits[run]; later != nil && later.Begun.Export() > state.Begun.Export() {
			if b := later.Begun; b.PlanDigest == state.Begun.PlanDigest && b.Fingerprint == m.Fingerprint {
				return true
			}
		}
	}
	return false
}

// WentBack reports whether a directory has no trace of a run that has finished at another site, as
// after a restore.
func (s *Site) WentBack(ctx context.Context, b *runstate.Begun) bool {
	if s.hasRecordOf(b.Run) || s.Manifests[b.Run] != nil || s.Done(ctx, b.Run) {
		return false
	}
	for i := range b.OwnSinks() {
		if o := s.survey.siteOf(b, i); o != nil && o != s && o.Done(ctx, b.Run) {
			return true
		}
	}
	return false
}
