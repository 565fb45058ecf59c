package main

import "fmt"

// Invariants of takeoverModel.
const (
	MarkedButAborted = "an aborted run has a commit mark"
	DecidedSwept     = "a committed file is deleted before it is published"
	NotInMark        = "a file is published that the mark does not list"
)

// takeoverModel is one keyed run on shared state. Any process may take the run over at any time.
// A takeover appends nothing, so the previous owner continues until an ownership check fails or
// one of its appends collides.
type takeoverModel struct {
	procs     int
	takeovers uint8
	drops     uint8 // units dropped because their file at another sink is gone
	without   takeoverRule
}

type takeoverRule uint16

const (
	stagedRunTombstones takeoverRule = 1 << iota
	droppedRunTombstones
	abortReadsBack
	abortBeforeDelete
	noAttemptSweep
	droppedFilesKept
	markRecordsTaken
	appendsFenced
	ownershipConfirmed
)

// sharedJournal is a replayed journal. A file has the number of the attempt that staged it.
type sharedJournal struct {
	length, attempt, file     uint8
	everStaged                bool
	committed, aborted, ended bool
}

type takeoverPC uint8

const (
	ownerIdle takeoverPC = iota
	ownerPlan
	ownerAttemptSweep
	ownerStage
	ownerPrepare
	ownerDeleteDropped
	ownerMark
	ownerCommit
	ownerAbort
	ownerSweep
	ownerEnd
	ownerDone
)

type takeoverProcess struct {
	pc   takeoverPC
	view sharedJournal // the journal as this process knows it
}

type takeoverState struct {
	journal              sharedJournal
	slot                 slotValue // a commit mark holds the number of its file
	staged, published    uint16    // one bit per file
	owner, starts, drops uint8
	procs                [3]takeoverProcess
}

func (m takeoverModel) keeps(rule takeoverRule) bool          { return m.without&rule == 0 }
func (m takeoverModel) processes() int                        { return m.procs }
func (m takeoverModel) finished(s *takeoverState, i int) bool { return s.procs[i].pc == ownerDone }
func (m takeoverModel) size() Size                            { return systemSize[takeoverState]("takeover", m) }

func (m takeoverModel) inBounds(s *takeoverState) bool {
	return s.starts <= m.takeovers+1 && s.drops <= m.drops
}

// record appends the change that process i made to its view, unless another process appended first.
func (m takeoverModel) record(s *takeoverState, i int, then takeoverPC, format string) Label {
	p := &s.procs[i]
	if p.view.length != s.journal.length && m.keeps(appendsFenced) {
		*p = takeoverProcess{}
		return say("P%d is fenced by the journal", uint8(i))
	}
	p.view.length++
	s.journal, p.pc = p.view, then
	return say(format, uint8(i))
}

func (m takeoverModel) step(s *takeoverState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch p.pc {
	case ownerIdle:
		*p = takeoverProcess{pc: ownerPlan, view: s.journal}
		s.owner = id
		s.starts++
		return say("P%d acquires the lease and reads the journal", id)
	case ownerPlan:
		return m.plan(s, i)
	case ownerAttemptSweep:
		s.staged, p.pc = 0, ownerStage
		return say("P%d sweeps files that its journal does not list", id)
	case ownerStage:
		s.staged |= 1 << p.view.attempt
		p.pc = ownerPrepare
		return say("P%d stages file %d", id, p.view.attempt)
	case ownerPrepare:
		p.view.file, p.view.everStaged = p.view.attempt, true
		return m.record(s, i, ownerPlan, "P%d journals prepared")
	case ownerDeleteDropped:
		s.staged &^= 1 << p.view.attempt
		p.pc = ownerPlan
		return say("P%d deletes the dropped unit's file", id)
	case ownerMark:
		m.follow(p, s.slot.putIfAbsent(commitBit|slotValue(p.view.file)))
		return say("P%d puts its mark and reads the slot back", id)
	case ownerCommit:
		p.view.committed = true
		return m.record(s, i, ownerPlan, "P%d journals decided (commit)")
	case ownerAbort:
		p.view.aborted = true
		return m.record(s, i, ownerSweep, "P%d journals decided (abort)")
	case ownerSweep:
		s.staged, p.pc = 0, ownerEnd
		return say("P%d sweeps all staged files", id)
	}
	p.view.ended = true
	return m.record(s, i, ownerPlan, "P%d journals ended")
}

// plan takes the step that the process's view of the journal calls for.
func (m takeoverModel) plan(s *takeoverState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch {
	case p.view.ended:
		*p = takeoverProcess{pc: ownerDone}
		return say("P%d exits", id)
	case p.view.aborted:
		p.pc = ownerSweep
		return say("P%d resumes the abort", id)
	case p.view.committed:
		s.published |= s.staged & (1 << p.view.file)
		p.pc = ownerSweep
		return say("P%d publishes file %d", id, p.view.file)
	case p.view.file == 0:
		then := ownerStage
		if !m.keeps(noAttemptSweep) {
			then = ownerAttemptSweep
		}
		p.view.attempt++
		return m.record(s, i, then, "P%d journals attempt")
	case s.owner != id && m.keeps(ownershipConfirmed):
		*p = takeoverProcess{}
		return say("P%d is fenced by the ownership check", id)
	}
	p.pc = ownerMark
	return say("P%d confirms ownership", id)
}

// follow makes the slot's content the process's decision.
func (m takeoverModel) follow(p *takeoverProcess, value slotValue) {
	if value == tombstone {
		p.pc = ownerAbort
		return
	}
	p.pc = ownerCommit
	if m.keeps(markRecordsTaken) {
		p.view.file = uint8(value &^ commitBit)
	}
}

// abort starts to abort the run, as abandon or a data error does.
func (m takeoverModel) abort(s *takeoverState, i int) Label {
	p, label := &s.procs[i], say("P%d starts to abort without a tombstone", uint8(i))
	p.pc = ownerAbort
	if p.view.everStaged && m.keeps(stagedRunTombstones) && (p.view.file != 0 || m.keeps(droppedRunTombstones)) {
		label = say("P%d puts a tombstone in order to abort", uint8(i))
		value := s.slot.putIfAbsent(tombstone)
		if m.keeps(abortReadsBack) {
			m.follow(p, value)
		}
	}
	if p.pc == ownerAbort && !m.keeps(abortBeforeDelete) {
		s.staged = 0
	}
	return label
}

func (m takeoverModel) faults(s takeoverState, add func(takeoverState, Label)) {
	for i, p := range s.procs {
		if p.pc == ownerIdle || p.pc == ownerDone {
			continue
		}
		next := s
		next.procs[i] = takeoverProcess{}
		add(next, say("P%d crashes", uint8(i)))
		if p.pc > ownerPrepare || p.view.committed || p.view.aborted {
			continue
		}
		next = s
		label := m.abort(&next, i)
		add(next, label)
		if p.view.file == 0 {
			continue
		}
		then := ownerPlan
		if !m.keeps(droppedFilesKept) {
			then = ownerDeleteDropped
		}
		next = s
		next.drops++
		next.procs[i].view.file = 0
		label = m.record(&next, i, then, "P%d journals dropped")
		add(next, label)
	}
}

func (m takeoverModel) violations(s *takeoverState) []string {
	var marked uint16
	if s.slot.isCommit() {
		marked = 1 << (s.slot &^ commitBit)
	}
	names := appendIf(nil, marked != 0 && s.journal.aborted, MarkedButAborted)
	names = appendIf(names, marked&^(s.staged|s.published) != 0, DecidedSwept)
	return appendIf(names, s.published&^marked != 0, NotInMark)
}

func (m takeoverModel) Show(s takeoverState) string {
	return fmt.Sprintf("slot %v, staged %b, published %b, journal %+v", s.slot, s.staged, s.published, s.journal)
}

func (m takeoverModel) String() string {
	return fmt.Sprintf("processes %d, takeovers %d, drops %d", m.procs, m.takeovers, m.drops)
}
