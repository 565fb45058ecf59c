package main

import "fmt"

// The invariants of withdrawModel.
const (
	WritesLoseMark      = "a run that has writes loses its mark"
	WriteAfterTombstone = "a table gets a write after the tombstone"
	FencedWithoutRace   = "a run is partly applied and partly fenced without a race"
	WrongOutcome        = "a reported outcome is false"
	TransactionLeft     = "a prepared transaction outlives the mark"
)

const (
	withdrawTables  = 3 // the most tables of each kind
	withdrawBatches = 2 // of each stepped table, so that one can be partly applied
)

// withdrawModel is one decided run whose destinations are all SQL tables. Any process can publish it or
// take the decision back. Tables are numbered with the stepped ones first.
//
// A compare-and-swap loop on a receipt is one step, because receipts are versioned and a failed swap
// changes nothing.
type withdrawModel struct {
	procs   int
	stepped uint8
	atomic  uint8 // each has one artifact
	inOrder bool  // publishers complete the stepped tables one after another, so no prefix is allowed
	without withdrawRule
}

type withdrawSlot uint8

const (
	withdrawUndecided withdrawSlot = iota
	withdrawMarked
	withdrawTombstoned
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
	artifactWithdrawn                       // final
)

func (a artifactStatus) String() string {
	return [...]string{"prepared", "gone", "committed", "withdrawn"}[a]
}

func (a artifactStatus) hasReceipt() bool { return a == artifactCommitted || a == artifactWithdrawn }

type withdrawPC uint8

const (
	withdrawIdle withdrawPC = iota

	// Publishing.
	withdrawReadNote
	withdrawReadReceipt
	withdrawLift
	withdrawApply
	withdrawCommit

	// Taking back any run.
	withdrawFirstRead
	withdrawTombstone

	// Taking back a run that has stepped tables.
	withdrawSuspend
	withdrawSecondRead
	withdrawRetractFirst
	withdrawSuspendRest
	withdrawRetractRest
	withdrawDeleteStaged

	// Taking back a run that has only atomic tables.
	withdrawPutNote
	withdrawRollBack
	withdrawInsert
	withdrawReadOutcome
)

type withdrawProcess struct {
	pc    withdrawPC
	table uint8 // the table that a loop has reached
	seen  uint8 // one bit per table that the loop found suspended, or committed
}

type withdrawState struct {
	slot      withdrawSlot
	note      bool
	receipts  [withdrawTables]steppedReceipt
	artifacts [withdrawTables]artifactStatus
	procs     [3]withdrawProcess

	// Only the invariants read these.
	raced            bool // one process was publishing while another was taking the run back
	lateWrite        bool
	reportedFinished bool
	reportedLost     bool
}

func (m withdrawModel) keeps(rule withdrawRule) bool { return m.without&rule == 0 }
func (m withdrawModel) processes() int               { return m.procs }
func (m withdrawModel) inBounds(*withdrawState) bool { return true }
func (m withdrawModel) size() Size                   { return systemSize[withdrawState]("withdraw", m) }

// finished reports whether process i is not running. Without a crash, a process stops only by ending
// the run, so obstruction freedom implies that any process can end it.
func (m withdrawModel) finished(s *withdrawState, i int) bool { return s.procs[i].pc == withdrawIdle }

// jump continues at the start of another phase.
func (p *withdrawProcess) jump(pc withdrawPC) { *p = withdrawProcess{pc: pc} }

// nextTable advances a loop over count tables, and jumps to then after the last one.
func (p *withdrawProcess) nextTable(count uint8, then withdrawPC) {
	p.table++
	if p.table == count {
		p.jump(then)
	}
}

func (m withdrawModel) step(s *withdrawState, i int) Label {
	label := m.execute(s, &s.procs[i], uint8(i))
	m.recordRace(s)
	return label
}

func (m withdrawModel) execute(s *withdrawState, p *withdrawProcess, id uint8) Label {
	switch p.pc {
	case withdrawReadNote:
		return m.readNote(s, p, id)
	case withdrawReadReceipt:
		return m.readReceipt(s, p, id)
	case withdrawLift:
		return m.lift(s, p, id)
	case withdrawApply:
		return m.applyNext(s, p, id)
	case withdrawCommit:
		return m.commitNext(s, p, id)
	case withdrawFirstRead, withdrawSecondRead:
		return m.readWrites(s, p, id)
	case withdrawSuspend, withdrawSuspendRest:
		return m.suspend(s, p, id)
	case withdrawRetractFirst:
		return m.retractFirst(s, p, id)
	case withdrawRetractRest:
		return m.retractRest(s, p, id)
	case withdrawDeleteStaged:
		return m.deleteStaged(s, p, id)
	case withdrawPutNote:
		return m.putNote(s, p, id)
	case withdrawRollBack:
		return m.rollBack(s, p, id)
	case withdrawInsert:
		return m.insertWithdrawn(s, p, id)
	case withdrawReadOutcome:
		return m.readOutcome(s, p, id)
	}

	s.slot = withdrawTombstoned
	p.jump(withdrawIdle)
	return say("P%d replaces the mark by a tombstone", id)
}

// faults adds what no process can count on: commands, crashes, lost transactions, and a publisher
// that writes its tables in another order.
func (m withdrawModel) faults(s withdrawState, add func(withdrawState, Label)) {
	jump := func(id uint8, pc withdrawPC, format string) {
		next := s
		next.procs[id].jump(pc)
		m.recordRace(&next)
		add(next, say(format, id))
	}

	if s.slot == withdrawUndecided {
		s.slot = withdrawMarked
		jump(0, m.publishing(), "P%d writes the mark")
		return
	}

	// A command does not read the slot, since its journal may already say that the run is decided.
	for id := range uint8(m.procs) {
		if s.procs[id].pc == withdrawIdle {
			jump(id, m.resuming(), "P%d resumes the run")
			jump(id, m.abandoning(), "P%d abandons the run")
			continue
		}
		jump(id, withdrawIdle, "P%d crashes")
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
func (m withdrawModel) recordRace(s *withdrawState) {
	if m.stepped > 0 {
		return
	}

	var publishing, fencing bool
	for _, p := range s.procs {
		switch p.pc {
		case withdrawCommit:
			publishing = true
		case withdrawFirstRead:
			fencing = fencing || p.table > 0
		case withdrawPutNote, withdrawRollBack, withdrawInsert:
			fencing = true
		}
	}

	if publishing && fencing {
		s.raced = true
	}
}

func (m withdrawModel) violations(s *withdrawState) []string {
	var artifacts [artifactWithdrawn + 1]uint8 // the number with each status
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
		if r.batches < withdrawBatches {
			complete = false
		}
	}

	takenBack := s.slot == withdrawTombstoned
	partlyFenced := artifacts[artifactCommitted] > 0 && artifacts[artifactWithdrawn] > 0
	falselyFinished := s.reportedFinished && (!complete || takenBack)
	falselyLost := s.reportedLost && !partlyFenced

	names := appendIf(nil, takenBack && hasWrites && !s.lateWrite, WritesLoseMark)
	names = appendIf(names, s.lateWrite, WriteAfterTombstone)
	names = appendIf(names, partlyFenced && !s.raced, FencedWithoutRace)
	names = appendIf(names, falselyFinished || falselyLost, WrongOutcome)
	return appendIf(names, takenBack && artifacts[artifactPrepared] > 0, TransactionLeft)
}

func (m withdrawModel) Show(s withdrawState) string {
	text := [...]string{"no mark", "mark", "tombstone"}[s.slot]
	for t, r := range s.receipts[:m.stepped] {
		status := [...]string{"open", "suspended", "retracted"}[r.status]
		text += fmt.Sprintf(", table %d %s with %d of %d batches", t, status, r.batches, withdrawBatches)
	}
	for a := range m.atomic {
		text += fmt.Sprintf(", table %d %v", m.stepped+a, s.artifacts[a])
	}
	return text
}

func (m withdrawModel) String() string {
	text := fmt.Sprintf("processes %d, stepped %d, atomic %d", m.procs, m.stepped, m.atomic)
	if m.inOrder {
		text += ", in order"
	}
	return text
}
