package history

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// hasLaterExport reports whether a run of a later export than b satisfies match. It considers only
// runs with the same key or incremental sequence that wrote to this site and, if b wrote a single
// file, to the same file.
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

// follows reports whether run o belongs to a later export than run b. hasRecord says that b still
// has its commit record, and so its slot, the record's numbered place in the sequence.
func follows(o, b *runstate.Begun, hasRecord bool) bool {
	if o.Export() == b.Export() {
		return false
	}
	if o.Run > b.Run {
		return true
	}

	// Run IDs sort by time, but the clocks of hosts differ, so a later slot counts too.
	return hasRecord && o.Again == b.Again && o.Slot > b.Slot && slices.Equal(o.OwnSinks(), b.OwnSinks())
}

// Replaced reports whether a later export has taken the place of a run's export, even if the site
// has no note that says so. A restore takes away such notes, and the commit records of the runs
// since the backup.
func (s *Site) Replaced(b *runstate.Begun) bool {
	recordLost := s.survey.Marks[b.Run] == nil
	return s.hasLaterExport(b, func(later *runstate.Begun) bool {
		// Again numbers the deliberate repeats of a key. A later export of the plain key replaces such a
		// repeat only if it is an overwrite, or if the repeat's record is lost.
		if b.Key != "" {
			replacesRepeat := later.Again == 0 && (len(later.Supersedes) > 0 || recordLost)
			return later.Again == b.Again || replacesRepeat
		}

		// Without a key, later runs normally add to the run. They replace it if they say so, or if the
		// sequence went back and its slots were used again.
		slotReused := later.Again == b.Again && later.Slot <= b.Slot && recordLost
		return supersedes(later, b.Run) || slotReused
	})
}

// supersedes reports whether b lists a run among those that it overwrites.
func supersedes(b *runstate.Begun, run runstate.Token) bool {
	return slices.ContainsFunc(b.Supersedes, func(old runstate.Superseded) bool { return old.Run == run })
}

// Moved reports whether an operator has moved the job's position after a run. Such a move settles
// what to do about the run's loss.
func (s *Site) Moved(run runstate.Token) bool {
	state := s.survey.Commits[run]
	if state == nil || state.Begun.Position == nil {
		return false
	}
	b := state.Begun

	// In a run of many tables, moves are committed only at the root, so ask the root about this
	// table.
	home, table := s, ""
	if i, _ := s.IndexIn(b); i >= len(b.OwnSinks()) && s.Root(run) != nil {
		home, table = s.Root(run), streams.TableOf(b, i)
	}
	return home.hasLaterExport(b, func(o *runstate.Begun) bool { return o.Again == b.Again && s.survey.moves[o.Run][table] })
}

// Continued reports whether later runs have exported or skipped everything that an abandoned
// incremental export left unread. link is the run that committed the export's last checkpoint.
func (s *Site) Continued(link runstate.Token) bool {
	state := s.survey.Commits[link]
	if state == nil || state.Begun.Position == nil {
		return false
	}

	// Runs of older releases, whose plans have no history, do not count: they passed over the rest
	// of a partly read file.
	followsLink := func(o *runstate.Begun) bool { return o.Follows == link && plan.HistoryOf(o) != nil }
	leavesNoPartialFile := func(o *runstate.Begun) bool {
		h := plan.HistoryOf(o)
		return h != nil && len(h.Partial) == 0
	}
	return s.hasLaterExport(state.Begun, followsLink) && s.hasLaterExport(state.Begun, leavesNoPartialFile)
}

// movedBy returns the set of tables whose positions an operator has moved with a run. The set also
// contains "", which stands for the whole job. It is nil if the run has moved no position.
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

// Loss returns what a table still has of a run that has rows and a manifest there. If --overwrite or
// a repeated export has replaced the run, Loss reports deleted instead of a loss, because a table
// may keep the manifest of such a run.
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

	// Deleted costs a request, so ask only if the run's rows are lost or a later export replaces
	// them.
	state := s.survey.Commits[run]
	mayBeDeleted := loss != Present || (state != nil && s.Replaced(state.Begun))
	if mayBeDeleted && s.Deleted(ctx, run) {
		return Present, true, nil
	}
	return loss, false, nil
}

// repeated reports whether m describes an export without a key or position whose source files a
// later export has loaded again, with the same plan.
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
