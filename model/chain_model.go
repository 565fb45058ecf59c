package main

import (
	"fmt"
	"math/bits"
)

// chainModel is one sequence of slots extended by processes with separate state. Each source item
// becomes one file. Sets of items and sets of slots are bit masks, and a committed run has the
// number of its slot.
type chainModel struct {
	modes        []chainMode // one per process
	items, slots uint8
	without      chainRule
}

type chainMode string

const (
	checkpoint  chainMode = "checkpoint"
	incremental chainMode = "incremental"
	overwrite   chainMode = "overwrite"
)

type chainRule uint32

const (
	tombstonesSkipped chainRule = 1 << iota
	latestFinished
	finishedBeforeExit
	oneSnapshot
	loserReplans
	positionCumulative
	finalWhenExhausted
	successorBeforeEnded
	successorBeforeAborted
	abandonCloses
	closeRetried
	finalNotClosed
	closedRespected
	positionAsPlanned
	noEmptyRun
	allRunsListed
	forgottenRunsListed
	overwriteInOneRun
	publishBeforeDelete
	noteBeforeDelete
	manifestBeforeFiles
	manifestLast
	noteCheckedOnResume
	noteCheckedOnLoss
	noteCheckedAfterManifest
	resumeRemovesManifest
)

// link is a run's begun record and, once in a slot, its mark. A tombstone has no owner.
type link struct {
	owner         uint8 // process number plus one
	items         uint8 // exported by this run
	before        uint8 // items committed by earlier runs
	supersedes    uint8 // slots
	final, closed bool
}

type chainPC uint8

const (
	chainResume chainPC = iota
	chainRead
	chainInspect
	chainPlan
	chainEnd
	chainMark
	chainPublish
	chainForget
	chainDeleteManifest
	chainDeleteFiles
	chainManifest
	chainRecheck
	chainRetract
	chainClose
	chainDone
	chainAbandoned
	chainFailed
)

// chainJournals is the part of a process that survives a crash.
type chainJournals struct {
	begun   link  // the undecided run, if it has an owner
	slot    uint8 // that it targets
	decided uint8 // the slot of a committed run that has not ended, as a set
	aborted bool  // an aborted run has not ended
	joined  bool  // a checkpoint has been finished in this state
}

func (j chainJournals) open() bool { return j.begun.owner != 0 || j.decided != 0 || j.aborted }

type chainProcess struct {
	chainJournals
	pc        chainPC
	tail      uint8 // number of slots read; they never change, so this is a snapshot
	pending   uint8 // superseded runs still to delete
	reported  uint8 // items that the process reports as exported when it exits
	committed bool  // the process exits after the decided run
}

type chainState struct {
	slots            [8]link
	staged, visible  [8]uint8 // items, by slot
	tail             uint8
	manifests, notes uint8 // slots
	orphans          uint8 // slots whose stale manifest outlived its writer's state
	arrived          uint8 // items of an incremental source
	procs            [2]chainProcess
}

func (m chainModel) keeps(rule chainRule) bool          { return m.without&rule == 0 }
func (m chainModel) processes() int                     { return len(m.modes) }
func (m chainModel) finished(s *chainState, i int) bool { return s.procs[i].pc >= chainDone }
func (m chainModel) inBounds(s *chainState) bool        { return s.tail <= m.slots }
func (m chainModel) size() Size                         { return systemSize[chainState]("chain", m) }
func (m chainModel) allItems() uint8                    { return 1<<m.items - 1 }

func lowest(set uint8) uint8 { return uint8(bits.TrailingZeros8(set)) }

// latest returns the last mark before tail and its slot as a set, which is empty if there is no
// mark. The mark's closed field reports whether a closed tombstone follows it.
func (s *chainState) latest(tail uint8) (mark link, slot uint8) {
	for n, l := range s.slots[:tail] {
		if l.owner != 0 {
			mark, slot = l, 1<<n
		}
		mark.closed = mark.closed || l.closed
	}
	return mark, slot
}

// put fills a slot if it is free and reports whether it was.
func (s *chainState) put(slot uint8, l link) bool {
	if slot != s.tail {
		return false
	}
	s.slots[slot], s.staged[slot] = l, l.items
	s.tail++
	return true
}

func (m chainModel) step(s *chainState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch p.pc {
	case chainResume:
		return m.resume(s, i)
	case chainRead:
		p.tail, p.pc = s.tail, chainInspect
		return say("P%d reads %d slots", id, p.tail)
	case chainInspect:
		_, slot := s.latest(p.tail)
		next, _ := m.nextLink(s, i)
		if slot&^(s.manifests|s.notes) == 0 || next.items != 0 && !m.keeps(latestFinished) ||
			next.items == 0 && !m.keeps(finishedBeforeExit) {
			p.pc = chainPlan
			return say("P%d has no run to adopt", id)
		}
		p.decided = slot
		p.tail = 0
		p.pc = chainResume
		return say("P%d adopts run %d", id, lowest(slot))
	case chainPlan:
		return m.plan(s, i)
	case chainEnd:
		p.decided = 0
		p.aborted = false
		p.committed = false
		p.pc = chainDone
		if p.begun.owner != 0 {
			p.tail = 0
			p.reported = 0
			p.pc = chainMark
		}
		return say("P%d ends its decided runs", id)
	case chainMark:
		return m.mark(s, i)
	case chainClose:
		return m.close(s, i)
	}
	return m.finish(s, i)
}

func (m chainModel) resume(s *chainState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch {
	case p.decided&s.notes != 0 && m.keeps(noteCheckedOnResume):
		p.pc = chainRetract
		if !m.keeps(resumeRemovesManifest) {
			m.afterFinish(p, i)
		}
		return say("P%d finds its run forgotten", id)
	case p.decided != 0:
		p.pc, p.pending = chainPublish, s.slots[lowest(p.decided)].supersedes
		if p.pending != 0 && !m.keeps(publishBeforeDelete) {
			p.pc = chainForget
		}
		return say("P%d starts to finish run %d", id, lowest(p.decided))
	case p.begun.owner != 0:
		p.pc = chainEnd
	default:
		p.pc = chainRead
	}
	return say("P%d starts", id)
}

// nextLink returns the run that follows the process's snapshot, and the items due in total.
func (m chainModel) nextLink(s *chainState, i int) (next link, due uint8) {
	tail := s.procs[i].tail
	mark, _ := s.latest(tail)
	if tail > 0 && !m.keeps(tombstonesSkipped) {
		mark = s.slots[tail-1]
	}
	next, due = link{owner: uint8(i) + 1, before: mark.before | mark.items}, m.allItems()
	if !m.keeps(positionCumulative) {
		next.before = mark.items
	}
	switch {
	case m.modes[i] == overwrite:
		next.before, next.supersedes = 0, m.superseded(s, tail)
	case m.modes[i] == incremental:
		due = s.arrived
	case mark.closed && m.keeps(closedRespected):
		due = next.before
	case mark.final:
		return next, due
	}
	next.items = due &^ next.before
	return next, due
}

// superseded returns the runs back to and including the latest overwrite. That run is finished, so
// the files of all earlier runs are gone.
func (m chainModel) superseded(s *chainState, tail uint8) (slots uint8) {
	for n, l := range s.slots[:tail] {
		if l.owner == 0 {
			continue
		}
		if l.supersedes != 0 || !m.keeps(allRunsListed) {
			slots = 0
		}
		slots |= 1 << n
	}
	if !m.keeps(forgottenRunsListed) {
		slots &^= s.notes
	}
	return slots
}

func (m chainModel) plan(s *chainState, i int) Label {
	p := &s.procs[i]
	next, due := m.nextLink(s, i)
	p.pc, p.reported = chainEnd, due
	if p.begun.owner != 0 || next.items == 0 && m.keeps(noEmptyRun) {
		return say("P%d needs no new run", uint8(i))
	}
	p.begun = next
	p.slot = p.tail
	if !m.keeps(oneSnapshot) {
		p.slot = s.tail
	}
	return say("P%d begins a run for slot %d", uint8(i), p.slot)
}

// mark stages the run's files and tries to commit them.
func (m chainModel) mark(s *chainState, i int) Label {
	p := &s.procs[i]
	l, slot := p.begun, p.slot
	if !m.keeps(loserReplans) {
		slot = s.tail
	}
	if !m.keeps(positionAsPlanned) {
		l.before = s.arrived &^ l.items
	}
	l.final = l.before|l.items == m.allItems() || !m.keeps(finalWhenExhausted)
	p.begun, p.slot = link{}, 0
	if !s.put(slot, l) {
		p.aborted, p.pc = m.modes[i] == checkpoint && m.keeps(successorBeforeAborted), chainRead
		return say("P%d has lost slot %d and aborts", uint8(i), slot)
	}
	p.decided, p.pc = 1<<slot, chainResume
	if m.modes[i] != checkpoint {
		p.committed = true
		p.tail = s.tail
		p.reported = l.before | l.items
	}
	return say("P%d commits items %b as run %d", uint8(i), l.items, slot)
}

// close is one attempt of abandon to put a closed tombstone.
func (m chainModel) close(s *chainState, i int) Label {
	p := &s.procs[i]
	mark, _ := s.latest(p.tail)
	over := mark.closed || mark.final && m.keeps(finalNotClosed)
	if over || s.put(p.tail, link{closed: m.keeps(abandonCloses)}) || !m.keeps(closeRetried) {
		p.begun = link{}
		p.slot = 0
		p.tail = 0
		p.pc = chainAbandoned
		return say("P%d completes abandon", uint8(i))
	}
	p.tail = s.tail
	return say("P%d finds the slot taken and reads %d slots", uint8(i), p.tail)
}

func (m chainModel) Show(s chainState) string {
	return fmt.Sprintf("slots %+v, visible %b, manifests %b, notes %b", s.slots[:s.tail], s.visible[:s.tail], s.manifests, s.notes)
}

func (m chainModel) String() string {
	return fmt.Sprintf("processes %v, items %d, slots %d", m.modes, m.items, m.slots)
}
