package main

import "fmt"

// The invariants of revokeModel.
const (
	WritesLoseMark      = "a run that has writes loses its mark"
	WriteAfterTombstone = "a table gets a write after the tombstone"
	FencedWithoutRace   = "a run is partly applied and partly fenced without a race"
	WrongOutcome        = "a reported outcome is false"
	TransactionLeft     = "a prepared transaction outlives the mark"
)

const (
	revokeTables  = 3 // the most tables of each kind
	revokeBatches = 2 // of each stepped table, so that one can be partly applied
)

// revokeModel is one decided run whose destinations are all SQL tables. Any process can publish it or
// take the decision back. Tables are numbered with the stepped ones first.
//
// A compare-and-swap loop on a receipt is one step, because receipts are versioned and a failed swap
// changes nothing.
type revokeModel struct {
	procs   int
	stepped uint8
	atomic  uint8 // each has one artifact
	inOrder bool  // publishers complete the stepped tables one after another, so no prefix is allowed
	without revokeRule
}

type revokeSlot uint8

const (
	revokeUndecided revokeSlot = iota
	revokeMarked
	revokeTombstoned
)

type receiptStatus uint8

const (
	receiptOpen receiptStatus = iota
	receiptSuspended
	receiptRetracted
)

// steppedReceipt is the receipt of a table that is applied batch by batch.
type steppedReceipt struct {
	status  receiptStatus
	batches uint8
	lifted  bool // for the invariants: a suspension was lifted before the first batch
}

type artifactStatus uint8

const (
	artifactPrepared  artifactStatus = iota // its transaction holds the receipt's primary key
	artifactGone                            // it has neither a transaction nor a receipt
	artifactCommitted                       // final
	artifactRevoked                         // final
)

func (a artifactStatus) String() string {
	return [...]string{"prepared", "gone", "committed", "revoked"}[a]
}

func (a artifactStatus) hasReceipt() bool { return a == artifactCommitted || a == artifactRevoked }

type revokePC uint8

const (
	revokeIdle revokePC = iota

	// Publishing.
	revokeReadNote
	revokeReadReceipt
	revokeLift
	revokeApply
	revokeCommit

	// Taking back any run.
	revokeFirstRead
	revokeTombstone

	// Taking back a run that has stepped tables.
	revokeSuspend
	revokeSecondRead
	revokeRetractFirst
	revokeSuspendRest
	revokeRetractRest
	revokeDeleteStaged

	// Taking back a run that has only atomic tables.
	revokePutNote
	revokeRollBack
	revokeInsert
	revokeReadOutcome
)

type revokeProcess struct {
	pc    revokePC
	table uint8 // the table that a loop has reached
	seen  uint8 // one bit per table that the loop found suspended, or committed
}

type revokeState struct {
	slot      revokeSlot
	note      bool
	receipts  [revokeTables]steppedReceipt
	artifacts [revokeTables]artifactStatus
	procs     [3]revokeProcess

	// Only the invariants read these.
	raced            bool // one process was publishing while another was taking the run back
	lateWrite        bool
	reportedFinished bool
	reportedLost     bool
}

func (m revokeModel) keeps(rule revokeRule) bool { return m.without&rule == 0 }
func (m revokeModel) processes() int             { return m.procs }
func (m revokeModel) inBounds(*revokeState) bool { return true }
func (m revokeModel) size() Size                 { return systemSize[revokeState]("revoke", m) }

// finished reports whether process i is not running. Without a crash, a process stops only by ending
// the run, so obstruction freedom implies that any process can end it.
func (m revokeModel) finished(s *revokeState, i int) bool { return s.procs[i].pc == revokeIdle }

// jump continues at the start of another phase.
func (p *revokeProcess) jump(pc revokePC) { *p = revokeProcess{pc: pc} }

// nextTable advances a loop over count tables, and jumps to then after the last one.
func (p *revokeProcess) nextTable(count uint8, then revokePC) {
	p.table++
	if p.table == count {
		p.jump(then)
	}
}

func (m revokeModel) step(s *revokeState, i int) Label {
	label := m.execute(s, &s.procs[i], uint8(i))
	m.recordRace(s)
	return label
}

func (m revokeModel) execute(s *revokeState, p *revokeProcess, id uint8) Label {
	switch p.pc {
	case revokeReadNote:
		return m.readNote(s, p, id)
	case revokeReadReceipt:
		return m.readReceipt(s, p, id)
	case revokeLift:
		return m.lift(s, p, id)
	case revokeApply:
		return m.applyNext(s, p, id)
	case revokeCommit:
		return m.commitNext(s, p, id)
	case revokeFirstRead, revokeSecondRead:
		return m.readWrites(s, p, id)
	case revokeSuspend, revokeSuspendRest:
		return m.suspend(s, p, id)
	case revokeRetractFirst:
		return m.retractFirst(s, p, id)
	case revokeRetractRest:
		return m.retractRest(s, p, id)
	case revokeDeleteStaged:
		return m.deleteStaged(s, p, id)
	case revokePutNote:
		return m.putNote(s, p, id)
	case revokeRollBack:
		return m.rollBack(s, p, id)
	case revokeInsert:
		return m.insertRevoked(s, p, id)
	case revokeReadOutcome:
		return m.readOutcome(s, p, id)
	}

	s.slot = revokeTombstoned
	p.jump(revokeIdle)
	return say("P%d replaces the mark by a tombstone", id)
}

// faults adds what no process can count on: commands, crashes, lost transactions, and a publisher
// that writes its tables in another order.
func (m revokeModel) faults(s revokeState, add func(revokeState, Label)) {
	jump := func(id uint8, pc revokePC, format string) {
		next := s
		next.procs[id].jump(pc)
		m.recordRace(&next)
		add(next, say(format, id))
	}

	if s.slot == revokeUndecided {
		s.slot = revokeMarked
		jump(0, m.publishing(), "P%d writes the mark")
		return
	}

	// A command does not read the slot, since its journal may already say that the run is decided.
	for id := range uint8(m.procs) {
		if s.procs[id].pc == revokeIdle {
			jump(id, m.resuming(), "P%d resumes the run")
			jump(id, m.abandoning(), "P%d abandons the run")
			continue
		}
		jump(id, revokeIdle, "P%d crashes")
		m.writeOutOfOrder(s, id, add)
	}

	for a := range m.atomic {
		if s.artifacts[a] == artifactPrepared {
			next := s
			next.artifacts[a] = artifactGone
			add(next, say("the transaction at table %d is lost", m.stepped+a))
		}
	}
}

// recordRace notes whether a process can commit artifacts while another is on its way to fence them.
func (m revokeModel) recordRace(s *revokeState) {
	if m.stepped > 0 {
		return
	}

	var publishing, fencing bool
	for _, p := range s.procs {
		switch p.pc {
		case revokeCommit:
			publishing = true
		case revokeFirstRead:
			fencing = fencing || p.table > 0
		case revokePutNote, revokeRollBack, revokeInsert:
			fencing = true
		}
	}

	if publishing && fencing {
		s.raced = true
	}
}

func (m revokeModel) violations(s *revokeState) []string {
	var artifacts [artifactRevoked + 1]uint8 // the number with each status
	for _, status := range s.artifacts[:m.atomic] {
		artifacts[status]++
	}

	hasWrites := artifacts[artifactCommitted] > 0
	complete := artifacts[artifactCommitted] == m.atomic
	for _, r := range s.receipts[:m.stepped] {
		// The next run skips a prefix, which only a lifted suspension may cause.
		isPrefix := r.status == receiptRetracted && r.lifted && !m.inOrder
		if r.batches > 0 && !isPrefix {
			hasWrites = true
		}
		if r.batches < revokeBatches {
			complete = false
		}
	}

	takenBack := s.slot == revokeTombstoned
	partlyFenced := artifacts[artifactCommitted] > 0 && artifacts[artifactRevoked] > 0
	falselyFinished := s.reportedFinished && (!complete || takenBack)
	falselyLost := s.reportedLost && !partlyFenced

	names := appendIf(nil, takenBack && hasWrites && !s.lateWrite, WritesLoseMark)
	names = appendIf(names, s.lateWrite, WriteAfterTombstone)
	names = appendIf(names, partlyFenced && !s.raced, FencedWithoutRace)
	names = appendIf(names, falselyFinished || falselyLost, WrongOutcome)
	return appendIf(names, takenBack && artifacts[artifactPrepared] > 0, TransactionLeft)
}

func (m revokeModel) Show(s revokeState) string {
	text := [...]string{"no mark", "mark", "tombstone"}[s.slot]
	for t, r := range s.receipts[:m.stepped] {
		status := [...]string{"open", "suspended", "retracted"}[r.status]
		text += fmt.Sprintf(", table %d %s with %d of %d batches", t, status, r.batches, revokeBatches)
	}
	for a := range m.atomic {
		text += fmt.Sprintf(", table %d %v", m.stepped+a, s.artifacts[a])
	}
	return text
}

func (m revokeModel) String() string {
	text := fmt.Sprintf("processes %d, stepped %d, atomic %d", m.procs, m.stepped, m.atomic)
	if m.inOrder {
		text += ", in order"
	}
	return text
}
