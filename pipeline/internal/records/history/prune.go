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

// Record is a slot or manifest that can be pruned.
type Record struct {
	Site  *Site
	Name  string
	Bytes int64
}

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

// OldRecords returns the records of the job's mirror commits that began before a time and that nothing
// needs, in the order in which to delete them. last is the newest of those runs.
func (s *Site) OldRecords(before time.Time) (records []Record, last runstate.Token) {
	if s.Data == nil || s.Data.NotePruner == nil || len(s.Damaged) > 0 {
		return nil, ""
	}

	sequences := s.sequences()
	for _, id := range slices.Sorted(maps.Keys(sequences)) {
		// Find the last commit, which always stays.
		slots := sequences[id]
		tail := len(slots) - 1
		for tail >= 0 && slots[tail].Commit == nil {
			tail--
		}
		if tail < 0 || !isMirror(slots[tail].Commit.Begun) {
			continue
		}

		// Prune from the oldest slot on, and stop at the first slot that must stay.
		pruned, first := map[runstate.Token]bool{}, 0
		for ; first < tail && s.mayPrune(slots[first], slots[first+1:], before); first++ {
			if commit := slots[first].Commit; commit != nil {
				pruned[commit.Begun.Run] = true
				last = max(last, commit.Begun.Run)
			}
			records = append(records, Record{s, slots[first].Name, slots[first].Bytes})
		}

		firstKept := firstCommit(slots[first:])
		needed := runsWithRows(slots[tail].Commit)
		records = append(records, s.oldManifests(firstKept, pruned, needed)...)
	}
	return records, last
}

// firstCommit returns the first of the commits in some slots, which must have one.
func firstCommit(slots []storedSlot) *runstate.Begun {
	return slots[slices.IndexFunc(slots, func(s storedSlot) bool { return s.Commit != nil })].Commit.Begun
}

// mayPrune reports whether a slot can be deleted. The next commit in the later slots must have begun
// before the given time and have its manifest. If the slot holds a commit itself, that must be a
// finished mirror run of this job.
func (s *Site) mayPrune(slot storedSlot, later []storedSlot, before time.Time) bool {
	next := firstCommit(later)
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

// oldManifests returns the manifests of the runs whose slots are in pruned or were pruned earlier,
// except for the needed runs. first is the oldest commit that stays. In a run of many tables, the
// manifests of the tables precede the manifest of their root.
func (s *Site) oldManifests(first *runstate.Begun, pruned, needed map[runstate.Token]bool) (records []Record) {
	for _, run := range slices.Sorted(maps.Keys(s.Manifests)) {
		m := s.Manifests[run]
		prunedEarlier := !s.marked[run] && run < first.Run && m.Job == first.Job && m.Key == "" && m.Position != ""
		isPruned := pruned[run] || prunedEarlier
		if needed[run] || !isPruned {
			continue
		}

		var holders []*Site
		for _, member := range s.survey.Sites {
			if member.Root(run) == s && member != s && member.Manifests[run] != nil && member.Data.NotePruner != nil {
				holders = append(holders, member)
			}
		}
		for _, site := range append(holders, s) {
			records = append(records, Record{site, runstate.ManifestName(run), site.manifestBytes(run)})
		}
	}
	return records
}

// manifestBytes returns the size of a run's manifest, or 0 if the site does not have its text.
func (s *Site) manifestBytes(run runstate.Token) int64 {
	compareName := func(m StoredManifest, name string) int { return cmp.Compare(m.Name, name) }
	i, found := slices.BinarySearchFunc(s.Stored, runstate.ManifestName(run), compareName)
	if !found {
		return 0
	}
	return int64(len(s.Stored[i].Note.Manifest))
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
