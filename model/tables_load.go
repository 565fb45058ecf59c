package main

import "fmt"

// tableLoad is one key whose runs replace two tables of a database in one transaction. Table 1 is
// empty at the source, so its artifact covers no range.
type tableLoad struct {
	jobs             []tableJob // one per process
	snapshots, slots uint8
	without          tableRule
}

// artifact is a spool file. It is missing if it has no owner.
type artifact struct{ owner, snapshot uint8 }

type spools [2]artifact

type loadPC uint8

const (
	loadResume loadPC = iota
	loadStage
	loadOpen
	loadTable
	loadMark
	loadCommit
	loadReceipt
	loadDone
	loadBusy // a lock timeout
)

// loadJournal is the part of a process that survives a crash.
type loadJournal struct {
	begun, decided bool
	slot           uint8
	spools         spools
}

type loadProcess struct {
	loadJournal
	pc       loadPC
	own      bool // the process exits after the decided run
	snapshot uint8
	table    uint8 // the next to stage or load
}

// transaction is the open transaction, which locks all tables.
type transaction struct {
	holder uint8 // process number plus one
	rows   spools
}

type loadState struct {
	marks    [6]spools
	tail     uint8
	source   uint8 // the current snapshot
	open     transaction
	shown    spools   // what the tables hold
	commits  [6]uint8 // by run
	latest   uint8    // the run that was committed last
	receipts uint8    // runs
	procs    [2]loadProcess
}

func (m tableLoad) keeps(rule tableRule) bool         { return m.without&rule == 0 }
func (m tableLoad) processes() int                    { return len(m.jobs) }
func (m tableLoad) finished(s *loadState, i int) bool { return s.procs[i].pc >= loadDone }
func (m tableLoad) size() Size                        { return systemSize[loadState]("tables", m) }

func (s *loadState) holds(i int) bool { return s.open.holder == uint8(i)+1 }

func (s *loadState) rollBack(i int) {
	if s.holds(i) {
		s.open = transaction{}
	}
}

func (m tableLoad) step(s *loadState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch p.pc {
	case loadResume:
		return m.resume(s, i)
	case loadStage:
		table := p.table
		p.spools[table] = artifact{id + 1, p.snapshot}
		p.table++
		if p.table == 2 {
			m.staged(p)
		}
		return say("P%d stages table %d from snapshot %d", id, table, p.spools[table].snapshot)
	case loadOpen, loadTable:
		return m.load(s, i)
	case loadMark:
		return m.mark(s, i)
	case loadCommit:
		return m.commit(s, i)
	}
	s.receipts |= 1 << p.slot
	p.end()
	return say("P%d writes the receipts", id)
}

func (m tableLoad) resume(s *loadState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	complete := p.spools[0].owner != 0 && (p.spools[1].owner != 0 || !m.keeps(emptyArtifactRequired))
	switch {
	case p.decided:
		p.pc = loadCommit
		return say("P%d resumes run %d", id, p.slot)
	case p.begun && complete:
		m.staged(p)
		return say("P%d resumes its staged run", id)
	case p.begun && m.keeps(incompleteAborted):
		*p = loadProcess{}
		return say("P%d aborts its incomplete run", id)
	case p.begun:
		p.pc = loadStage
		p.snapshot = s.source
		if p.spools[0].owner != 0 {
			p.table = 1
		}
		return say("P%d continues from snapshot %d", id, s.source)
	case s.tail > 0 && !has(s.receipts, s.tail-1) && (m.keeps(predecessorLoaded) || m.jobs[i] != overwriteTables):
		p.loadJournal, p.pc = loadJournal{true, true, s.tail - 1, s.marks[s.tail-1]}, loadCommit
		return say("P%d adopts run %d", id, p.slot)
	case s.tail > 0 && m.jobs[i] != overwriteTables:
		p.pc, p.slot = loadDone, s.tail-1
		return say("P%d finds the key committed", id)
	}
	p.begun = true
	p.slot = s.tail
	p.pc = loadStage
	p.snapshot = s.source
	return say("P%d begins a run for slot %d", id, p.slot)
}

func (m tableLoad) staged(p *loadProcess) {
	p.pc = loadOpen
	p.snapshot = 0
	p.table = 0
	if !m.keeps(loadedBeforeMark) {
		p.pc = loadMark
	}
}

func (m tableLoad) mark(s *loadState, i int) Label {
	p := &s.procs[i]
	if s.holds(i) && !m.keeps(committedAfterMark) {
		s.shown = s.open.rows
	}
	if p.slot != s.tail {
		*p = loadProcess{}
		if m.keeps(loserRollsBack) {
			s.rollBack(i)
		}
		return say("P%d has lost its slot and aborts", uint8(i))
	}
	s.marks[s.tail] = p.spools
	p.decided = true
	p.own = true
	p.pc = loadCommit
	s.tail++
	return say("P%d puts the mark of run %d", uint8(i), p.slot)
}

func (p *loadProcess) end() {
	if p.own {
		*p = loadProcess{pc: loadDone, loadJournal: loadJournal{slot: p.slot}}
	} else {
		*p = loadProcess{}
	}
}

func (m tableLoad) String() string {
	return fmt.Sprintf("loads of %v, snapshots %d, slots %d", m.jobs, m.snapshots, m.slots)
}
