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

// A mirror continues from its last commit alone, so the records of the earlier ones can be pruned. The
// slots that remain must be consecutive, or a process with an old hint would take a gap for their end.

// Record is a note of a pruned run.
type Record struct {
	Site  *Site
	Name  string
	Bytes int64
}

// isMirror reports whether a run applies captured changes to one destination.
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
		slots := sequences[id]
		tail := len(slots) - 1
		for tail >= 0 && slots[tail].Commit == nil {
			tail--
		}
		if tail < 0 || !isMirror(slots[tail].Commit.Begun) {
			continue
		}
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

// mayPrune reports whether a slot's run has finished, and a commit has followed it before a time.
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

// runsWithRows returns the runs whose manifests show a commit's tables to be intact.
func runsWithRows(commit *runstate.State) map[runstate.Token]bool {
	runs := map[runstate.Token]bool{LastRows(commit): true}
	for _, table := range TablesAfter(commit) {
		if table.Position != nil {
			runs[table.Position.LastRows] = true
		}
	}
	return runs
}

// oldManifests returns the manifests of the runs before first whose slots are pruned, now or earlier. Those
// of a root follow those of its tables.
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

func (s *Site) manifestBytes(run runstate.Token) int64 {
	compareName := func(m StoredManifest, name string) int { return cmp.Compare(m.Name, name) }
	i, found := slices.BinarySearchFunc(s.Stored, runstate.ManifestName(run), compareName)
	if !found {
		return 0
	}
	return int64(len(s.Stored[i].Note.Manifest))
}

// dropPruned takes out of Journaled the mirror runs that precede the first remaining commit record of their
// position, so that no command misses their records.
func (v *Survey) dropPruned() {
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

// FollowsPruned reports whether a run has the first commit record of a mirror whose earlier ones may be pruned.
func (v *Survey) FollowsPruned(b *runstate.Begun) bool {
	first := v.firstKept[b.MarkKey()]
	return first != nil && first.Run == b.Run
}
