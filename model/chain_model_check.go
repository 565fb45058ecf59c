package main

import "slices"

// Invariants of chainModel.
const (
	ItemTwice      = "an item is published twice"
	ItemMissing    = "a process exits with an item unpublished"
	OldCopyRemains = "a superseded copy remains at exit"
	DeletedEarly   = "old data is deleted before the new data is complete"
	StaleManifest  = "a manifest lists deleted files"
	FalseLoss      = "a superseded file is reported lost"
	NoOpenRun      = "an incomplete export has no open run"
	NotClosed      = "an abandoned export can continue"
	ClosedComplete = "a complete export is closed as partial"
	EmptyRun       = "a run without data uses a slot"
)

func (m chainModel) faults(s chainState, add func(chainState, Label)) {
	for i := range m.modes {
		m.processFaults(s, i, add)
	}
	next := s
	next.put(s.tail, link{})
	add(next, say("an aborting run tombstones slot %d", s.tail))
	if slices.Contains(m.modes, incremental) {
		for item := range m.items {
			next = s
			next.arrived |= 1 << item
			add(next, say("item %d arrives", item))
		}
	}
	if _, slot := s.latest(s.tail); s.manifests&slot != 0 && slices.Contains(m.modes, overwrite) {
		next = s
		next.notes |= slot
		add(next, say("forget puts the note of run %d and crashes", lowest(slot)))
	}
}

func (m chainModel) processFaults(s chainState, i int, add func(chainState, Label)) {
	p := s.procs[i]
	id := uint8(i)
	next := s
	next.procs[i] = chainProcess{chainJournals: p.chainJournals}
	add(next, say("P%d crashes or is run again", id))
	if m.modes[i] == checkpoint && p.begun.before != 0 {
		next.procs[i].pc, next.procs[i].tail = chainClose, p.slot
		add(next, say("P%d starts to abandon its link", id))
	}
	next.procs[i] = chainProcess{}
	next.orphans |= p.decided & s.manifests & s.notes
	add(next, say("P%d loses its state", id))
	if p.pc != chainMark || m.modes[i] != checkpoint && m.keeps(overwriteInOneRun) {
		return
	}
	// A checkpoint may hold any nonempty subset of the remaining items.
	for items := (p.begun.items - 1) & p.begun.items; items != 0; items = (items - 1) & p.begun.items {
		next = s
		next.procs[i].begun.items = items
		label := m.mark(&next, i)
		add(next, label)
	}
}

func (m chainModel) violations(s *chainState) (names []string) {
	var current, superseded, old uint8
	var replaced bool // a later run has published every item
	for n, l := range slices.Backward(s.slots[:s.tail]) {
		if superseded>>n&1 == 0 {
			names = appendIf(names, current&s.visible[n] != 0, ItemTwice)
			current |= s.visible[n]
		} else {
			old |= s.visible[n]
		}
		if s.staged[n]|s.visible[n] != l.items {
			excused := s.orphans | s.procs[0].decided | s.procs[1].decided
			names = appendIf(names, !replaced, DeletedEarly)
			names = appendIf(names, (s.manifests&^excused)>>n&1 != 0, StaleManifest)
		}
		previous, _ := s.latest(uint8(n))
		names = appendIf(names, previous.closed && l.before != 0, NotClosed)
		names = appendIf(names, previous.final && l.closed, ClosedComplete)
		names = appendIf(names, l.owner != 0 && l.items == 0, EmptyRun)
		superseded |= l.supersedes
		replaced = replaced || s.visible[n] == m.allItems()
	}
	mark, _ := s.latest(s.tail)
	incomplete := !mark.final && !mark.closed
	for _, p := range s.procs {
		names = appendIf(names, p.pc == chainDone && p.reported&^(current|old) != 0, ItemMissing)
		names = appendIf(names, p.pc == chainDone && p.tail == s.tail && old != 0, OldCopyRemains)
		names = appendIf(names, p.pc == chainFailed, FalseLoss)
		names = appendIf(names, incomplete && p.pc == chainAbandoned, NotClosed)
		names = appendIf(names, incomplete && p.joined && !p.open(), NoOpenRun)
	}
	return names
}
