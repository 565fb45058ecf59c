package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A mirror, a table to which captured changes are applied, continues from its last commit alone. The
// records of its earlier commits can therefore be pruned. Commit records are stored in numbered
// slots, and the remaining slots must be consecutive: a process that searches from an old slot
// number would take a gap for the end of the sequence.

// isMirror reports whether a run applies captured changes to a single destination, at which all its
// tables are mirrors.
func isMirror(b *runstate.Begun) bool {
	p, err := plan.Decode(b.Plan)
	if err != nil || b.Position == nil || !p.CapturesChanges() || len(p.RowSinks()) != 1 {
		return false
	}

	for _, stream := range b.Streams {
		if table, err := plan.Decode(stream.Plan); err != nil || !table.OnlyMirrors() {
			return false
		}
	}
	return p.ManyTables() || p.OnlyMirrors()
}

// sequences returns the site's slots by sequence, in ascending order.
func (s *Site) sequences() map[string][]storedSlot {
	all := map[string][]storedSlot{}
	for _, slot := range s.slots {
		id, _ := slotname.Parse(slot.Name)
		all[id] = append(all[id], slot)
	}

	for _, slots := range all {
		slices.SortFunc(slots, func(a, b storedSlot) int { return cmp.Compare(a.number(), b.number()) })
	}
	return all
}

// number returns the slot's place in its sequence, counted from 0.
func (s storedSlot) number() int {
	_, number := slotname.Parse(s.Name)
	return number
}

// sequenceCut divides the slots of a mirror's sequence. The kept ones include a commit.
type sequenceCut struct{ pruned, kept []storedSlot }

// cutSequences finds the slots to prune in each sequence of the job's mirror commits.
func (s *Site) cutSequences(before time.Time) (cuts []sequenceCut) {
	sequences := s.sequences()
	for _, id := range slices.Sorted(maps.Keys(sequences)) {
		// The last commit always stays.
		slots := sequences[id]
		tail := len(slots) - 1
		for tail >= 0 && slots[tail].Commit == nil {
			tail--
		}
		if tail < 0 || !isMirror(slots[tail].Commit.Begun) {
			continue
		}

		// Prune from the oldest slot on, and stop at the first slot that must stay.
		first := 0
		for first < tail && s.mayPrune(slots[first], slots[first+1:], before) {
			first++
		}
		if b := firstCommit(slots).Begun; first > 0 || !s.survey.IsForeign(b.Run, b) {
			cuts = append(cuts, sequenceCut{slots[:first], slots[first:]})
		}
	}
	return cuts
}

// firstCommit returns the first of the commits in some slots, or nil.
func firstCommit(slots []storedSlot) *runstate.State {
	for _, slot := range slots {
		if slot.Commit != nil {
			return slot.Commit
		}
	}
	return nil
}

// mayPrune reports whether a slot can be deleted. The next commit in the later slots must have begun
// before the given time and have its manifest. If the slot holds a commit itself, that must be a
// finished mirror run of this job.
func (s *Site) mayPrune(slot storedSlot, later []storedSlot, before time.Time) bool {
	next := firstCommit(later).Begun
	if !next.Run.Began().Before(before) || s.Manifests[next.Run] == nil {
		return false
	}
	if slot.Commit == nil {
		return true
	}

	b := slot.Commit.Begun
	isOpen := s.survey.Journaled[b.Run].Run != "" && s.survey.Journaled[b.Run].Open()
	return !isOpen && isMirror(b) && !s.survey.IsForeign(b.Run, b)
}

// runsWithRows returns the last run that wrote rows to each of a commit's tables. The manifests of
// these runs must stay, because they show that the tables are intact.
func runsWithRows(commit *runstate.State) map[runstate.Token]bool {
	runs := map[runstate.Token]bool{LastRows(commit): true}
	for _, table := range TablesAfter(commit) {
		if table.Position != nil {
			runs[table.Position.LastRows] = true
		}
	}
	return runs
}

// oldRuns returns the runs whose slots are being pruned or were pruned earlier, and whose other records
// nothing needs.
func (s *Site) oldRuns(cuts []sequenceCut) map[runstate.Token]bool {
	old := map[runstate.Token]bool{}
	remaining := s.sequences()
	for _, cut := range cuts {
		id, _ := slotname.Parse(cut.kept[0].Name)
		remaining[id] = cut.kept
		for _, slot := range cut.pruned {
			if slot.Commit != nil {
				old[slot.Commit.Begun.Run] = true
			}
		}

		first := firstCommit(cut.kept).Begun
		for run, m := range s.Manifests {
			prunedEarlier := !s.marked[run] && run < first.Run && m.Job == first.Job && m.Key == "" && m.Position != ""
			if prunedEarlier && !s.survey.IsForeign(run, nil) {
				old[run] = true
			}
		}
	}

	// Later commits rely on the same runs as the first that remains, or on runs that remain too.
	for _, slots := range remaining {
		if first := firstCommit(slots); first != nil {
			for run := range runsWithRows(first) {
				delete(old, run)
			}
		}
	}

	// A table's newest manifest names its owner, even if the table is empty or has left the job.
	for _, table := range s.membersOf(old) {
		var newest runstate.Token
		for run := range table.Manifests {
			newest = max(newest, run)
		}
		delete(old, newest)
	}
	return old
}

// dropPruned moves the ended runs that precede a mirror's first remaining commit record from
// Journaled to Pruned, so that no command reports their records as missing.
func (v *Survey) dropPruned() {
	// Find the first remaining commit of each mirror's sequence.
	first := map[string]*runstate.Begun{}
	for _, s := range v.Sites {
		for _, slot := range s.slots {
			if slot.Commit == nil || s.Data.NotePruner == nil {
				continue
			}
			b := slot.Commit.Begun
			if earlier := first[b.MarkKey()]; earlier == nil || b.Slot < earlier.Slot {
				first[b.MarkKey()] = b
			}
		}
	}
	maps.DeleteFunc(first, func(_ string, b *runstate.Begun) bool { return !isMirror(b) })
	v.firstKept = first

	for run, r := range v.Journaled {
		if f := first[r.Begun().MarkKey()]; f != nil && r.Begun().Slot < f.Slot && !r.Open() {
			v.Pruned[run] = true
			delete(v.Journaled, run)
		}
	}
}

// FollowsPruned reports whether a run has the first remaining commit record of a mirror, so that the
// records of its predecessors may have been pruned.
func (v *Survey) FollowsPruned(b *runstate.Begun) bool {
	first := v.firstKept[b.MarkKey()]
	return first != nil && first.Run == b.Run
}

// isPrunedMirrorRun reports whether the site is a mirror, and a run precedes the commit records that remain.
func (s *Site) isPrunedMirrorRun(run runstate.Token) bool {
	if !s.Mirrors() || s.survey.Commits[run] != nil {
		return false
	}

	for _, first := range s.survey.firstKept {
		if first.Slot > 0 && run < first.Run {
			return true
		}
	}
	return false
}
