package main

import (
	"fmt"
	"strings"
)

// TwoOpen is an invariant of moveModel, which also checks ItemTwice and ItemMissing.
const TwoOpen = "two sequences of one position are open"

// moveModel is one incremental position that jobs move between their sequences of slots. The job of
// sequence 0 exports first.
type moveModel struct {
	jobs       []moveJob // one per process
	items      uint8
	slots      uint8 // in all sequences together
	tombstones uint8
	without    moveRule
}

// moveJob is a command and the sequence that it commits in.
type moveJob struct {
	command  moveCommand
	sequence uint8
}

func runIn(sequence uint8) moveJob { return moveJob{moveRun, sequence} }

type moveCommand string

const (
	moveRun      moveCommand = "run"
	moveSkip     moveCommand = "skip"     // position --skip-file
	moveReleased moveCommand = "released" // run in 641c604
)

type moveRule uint32

const (
	closedBeforeMove moveRule = 1 << iota
	closingReadBack
	closingNamesSlot
	successorFollowed
	targetReadLast
	promiseSurvivesTombstone
	promiseRevocable
	promisePassedOn
	finishedBeforeMove
	moveCompetes
	skipCompetes
	releasedStops
)

type moveSlotKind uint8

const (
	moveEmpty moveSlotKind = iota
	moveTombstone
	moveCommit
	moveClosing
)

// moveSlot is a slot's content. A closing slot names the commit that it hands over, which is
// modelled as a copy of that commit's position and rows.
type moveSlot struct {
	kind           moveSlotKind
	position, rows uint8 // sets of items
	successor      uint8
	slot           uint8 // of the successor
}

// putIfAbsent reports whether the slot holds value afterwards.
func (v *moveSlot) putIfAbsent(value moveSlot) bool {
	if v.kind == moveEmpty {
		*v = value
	}
	return *v == value
}

func (v moveSlot) String() string {
	switch v.kind {
	case moveCommit:
		return fmt.Sprintf("commit(rows %03b, position %03b)", v.rows, v.position)
	case moveClosing:
		return fmt.Sprintf("closing(for %d/%d, position %03b)", v.successor, v.slot, v.position)
	}
	return "tombstone"
}

type moveSequence [12]moveSlot

// tail returns the last slot that is not a tombstone, the number after it, and the first free number.
func (q *moveSequence) tail() (last moveSlot, end, free uint8) {
	for ; q[free].kind != moveEmpty; free++ {
		if q[free].kind != moveTombstone {
			last, end = q[free], free+1
		}
	}
	return last, end, free
}

type movePC uint8

const (
	moveReadOwn movePC = iota
	moveFollow
	moveAim
	moveClose
	moveFinish
	movePut
	movePublish
	moveDone
)

type moveProcess struct {
	pc      movePC
	at      uint8    // the sequence to read or to close
	closeAt uint8    // its free slot
	slot    uint8    // the free slot of the job's own sequence
	last    moveSlot // the closing slot that led to at, then the slot that has the position
}

type moveState struct {
	sequences          [3]moveSequence
	procs              [3]moveProcess
	published, skipped uint8 // sets of items
	tombstones         uint8
}

func (m moveModel) keeps(rule moveRule) bool          { return m.without&rule == 0 }
func (m moveModel) processes() int                    { return len(m.jobs) }
func (m moveModel) finished(s *moveState, i int) bool { return s.procs[i].pc == moveDone }
func (m moveModel) size() Size                        { return systemSize[moveState]("move", m) }

func (m moveModel) inBounds(s *moveState) bool {
	var used uint8
	for i := range s.sequences {
		_, _, free := s.sequences[i].tail()
		used += free
	}
	return used <= m.slots && s.tombstones <= m.tombstones
}

func (m moveModel) step(s *moveState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	own := m.jobs[i].sequence
	switch p.pc {
	case moveReadOwn:
		p.at = own
		return m.read(s, i)
	case moveFollow:
		return m.read(s, i)
	case moveAim:
		_, _, p.slot = s.sequences[own].tail()
		p.pc = moveClose
		return say("P%d aims at slot %d of its own sequence", id, p.slot)
	case moveClose:
		return m.close(s, i)
	case moveFinish:
		if p.last.kind != moveClosing || m.keeps(finishedBeforeMove) {
			s.published |= p.last.rows
		}
		p.pc = movePut
		return say("P%d finishes the commit that has the position", id)
	case movePut:
		return m.commit(s, i)
	}
	s.published |= p.last.rows
	*p = moveProcess{pc: moveDone, last: moveSlot{position: p.last.position}}
	return say("P%d publishes and exits", id)
}

// read takes one step towards the sequence that holds the position. That sequence ends in a commit,
// or a closing slot has promised it the position and it has not used the promise.
func (m moveModel) read(s *moveState, i int) Label {
	p, job := &s.procs[i], m.jobs[i]
	label := say("P%d reads the tail of sequence %d", uint8(i), p.at)
	last, end, free := s.sequences[p.at].tail()
	if p.at == job.sequence && !m.keeps(targetReadLast) {
		p.slot = free
	}
	if !m.keeps(promiseSurvivesTombstone) {
		end = free
	}
	promised := p.last.kind == moveClosing && (p.last.slot >= end || !m.keeps(closingNamesSlot) && last.kind != moveCommit)
	switch {
	case promised && p.at == job.sequence:
		m.hold(p, job, p.last, free)
	case promised && !m.keeps(promiseRevocable):
		*p = moveProcess{}
	case promised && !m.keeps(promisePassedOn):
		m.hold(p, job, last, free)
	case promised:
		m.hold(p, job, p.last, free)
	case last.kind == moveCommit, last.kind == moveEmpty && job.sequence == 0:
		m.hold(p, job, last, free)
	case last.kind == moveEmpty && p.at == 0: // nothing to move yet
		*p = moveProcess{pc: moveDone}
	case last.kind == moveEmpty:
		*p = moveProcess{pc: moveFollow, slot: p.slot}
	case job.command == moveReleased && m.keeps(releasedStops):
		*p = moveProcess{pc: moveDone}
	case job.command == moveReleased:
		m.hold(p, job, moveSlot{position: last.position, rows: last.rows}, free)
	case last.successor != job.sequence && !m.keeps(successorFollowed):
		*p = moveProcess{pc: moveFinish, last: last}
		_, _, p.slot = s.sequences[job.sequence].tail()
	default:
		p.pc = moveFollow
		p.at = last.successor
		p.last = last
	}
	return label
}

// hold continues a process that has found the position in last, and the holder's free slot.
func (m moveModel) hold(p *moveProcess, job moveJob, last moveSlot, free uint8) {
	switch {
	case p.at == job.sequence:
		*p = moveProcess{pc: moveFinish, slot: free, last: last}
	case m.keeps(targetReadLast):
		p.pc = moveAim
		p.closeAt = free
		p.last = last
	default:
		p.pc = moveClose
		p.closeAt = free
		p.last = last
	}
}

func (m moveModel) close(s *moveState, i int) Label {
	p := &s.procs[i]
	label := say("P%d puts a closing slot in %d/%d", uint8(i), p.at, p.closeAt)
	closing := moveSlot{kind: moveClosing, position: p.last.position, rows: p.last.rows, successor: m.jobs[i].sequence, slot: p.slot}
	if !m.keeps(closedBeforeMove) || s.sequences[p.at][p.closeAt].putIfAbsent(closing) || !m.keeps(closingReadBack) {
		*p = moveProcess{pc: moveFinish, slot: p.slot, last: closing}
	} else {
		*p = moveProcess{}
	}
	return label
}

// commit completes a move with an empty run, or else exports or skips the next item.
func (m moveModel) commit(s *moveState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	job := m.jobs[i]
	own, moving := &s.sequences[job.sequence], p.last.kind == moveClosing
	commit := moveSlot{kind: moveCommit, position: p.last.position}
	var item uint8
	if !moving {
		if item = (commit.position + 1) &^ commit.position; item == 1<<m.items {
			*p = moveProcess{pc: moveDone, last: moveSlot{position: commit.position}}
			return say("P%d finds nothing new", id)
		}
	}
	commit.position |= item
	if job.command != moveSkip {
		commit.rows = item
	}
	if moving && !m.keeps(moveCompetes) || job.command == moveSkip && !m.keeps(skipCompetes) {
		_, _, p.slot = own.tail()
	}
	slot := p.slot
	if own[slot].kind != moveEmpty {
		*p = moveProcess{}
		return say("P%d has lost slot %d/%d and starts over", id, job.sequence, slot)
	}
	own[slot], s.skipped = commit, s.skipped|item&^commit.rows
	*p = moveProcess{pc: movePublish, last: commit}
	if moving {
		*p = moveProcess{}
	}
	return say("P%d commits in slot %d/%d", id, job.sequence, slot)
}

func (m moveModel) faults(s moveState, add func(moveState, Label)) {
	for i, job := range m.jobs {
		p, next := s.procs[i], s
		next.procs[i] = moveProcess{}
		add(next, say("P%d dies or exits, and its command runs again", uint8(i)))
		if p.pc == moveClose || p.pc == moveFinish || p.pc == movePut {
			next = s
			next.sequences[job.sequence][p.slot].putIfAbsent(moveSlot{kind: moveTombstone})
			next.tombstones++
			add(next, say("P%d stalls and abandon tombstones its slot", uint8(i)))
		}
	}
}

func (m moveModel) violations(s *moveState) []string {
	var open, rows uint8
	var twice, missing bool
	for i := range s.sequences {
		last, end, _ := s.sequences[i].tail()
		if last.kind == moveCommit {
			open++
		}
		for _, slot := range s.sequences[i][:end] {
			if slot.kind == moveCommit {
				twice, rows = twice || rows&slot.rows != 0, rows|slot.rows
			}
		}
	}
	for _, p := range s.procs {
		missing = missing || p.pc == moveDone && p.last.position&^(s.published|s.skipped) != 0
	}
	names := appendIf(nil, twice, ItemTwice)
	names = appendIf(names, missing, ItemMissing)
	return appendIf(names, open > 1, TwoOpen)
}

func (m moveModel) Show(s moveState) string {
	var parts []string
	for i, q := range s.sequences {
		if _, _, free := q.tail(); free > 0 {
			parts = append(parts, fmt.Sprintf("%d: %v", i, q[:free]))
		}
	}
	return strings.Join(parts, ", ")
}

func (m moveModel) String() string {
	var jobs []string
	for _, job := range m.jobs {
		jobs = append(jobs, fmt.Sprintf("%s:%d", job.command, job.sequence))
	}
	return fmt.Sprintf("processes %v, items %d, slots %d, tombstones %d", jobs, m.items, m.slots, m.tombstones)
}
