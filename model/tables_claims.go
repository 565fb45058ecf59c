package main

import (
	"fmt"
	"slices"
)

// tableClaims is one key at a root and its members. Jobs with many tables commit at the root, and
// single-table jobs commit in the sequence of table 1.
type tableClaims struct {
	jobs             []tableJob // one per process
	tables, restarts uint8
	exported         bool // table 0 has been exported before the processes start
	without          tableRule
}

type claimsPC uint8

const (
	claimsBegin claimsPC = iota
	claimsRead
	claimsCheckOwn
	claimsPass
	claimsPut
	claimsMark
	claimsFind
	claimsFence
	claimsRelease
	claimsRestart
	claimsDone
	claimsRefused // exit 64
)

type claimsRun struct {
	tables, slot uint8 // tables is empty until a run with many tables has begun
	follows      bool
}

type claimsProcess struct {
	claimsRun
	pc      claimsPC
	pending uint8     // tables still to claim
	last    slotValue // as last read from a member's sequence
	free    uint8     // the slot after last
	release [3]uint8  // by table, the slot after a claim to release, or zero
	refused bool      // exit 64 follows the abort
}

type claimsState struct {
	roots    [4]sequence // only a mutation uses more than the first; a mark holds its tables
	members  [3]sequence
	procs    [3]claimsProcess
	restarts uint8
	lost     bool // a run with many tables has lost its state
}

func (m tableClaims) keeps(rule tableRule) bool           { return m.without&rule == 0 }
func (m tableClaims) processes() int                      { return len(m.jobs) }
func (m tableClaims) finished(s *claimsState, i int) bool { return s.procs[i].pc >= claimsDone }
func (m tableClaims) size() Size                          { return systemSize[claimsState]("tables", m) }

// inBounds also limits the members' sequences of a mutated model, to keep it finite.
func (m tableClaims) inBounds(s *claimsState) bool {
	return s.restarts <= m.restarts && (m.without == 0 || s.members[0][6]|s.members[1][6] == emptySlot)
}

func (q *sequence) committed() bool { return slices.ContainsFunc(q[:], slotValue.isCommit) }

// root returns the sequence in which a run of these tables commits.
func (m tableClaims) root(tables uint8) sinkSet {
	if m.keeps(slotsAtRoot) {
		return 0
	}
	return sinkSet(tables & 3)
}

func (m tableClaims) step(s *claimsState, i int) Label {
	switch p := &s.procs[i]; {
	case m.jobs[i] == oneTable:
		return m.single(s, i)
	case p.pc == claimsBegin:
		return m.begin(s, i, allOf(m.tables))
	case p.pc == claimsMark:
		if own := &s.roots[m.root(p.tables)][p.slot]; *own == emptySlot {
			label := say("P%d commits tables %b in slot %d", uint8(i), p.tables, p.slot)
			*own, *p = commitBit|slotValue(p.tables), claimsProcess{pc: claimsDone}
			return label
		}
		p.pc = claimsFind
		return say("P%d has lost slot %d", uint8(i), p.slot)
	case p.pc == claimsRestart:
		*p = claimsProcess{}
		s.restarts++
		return say("P%d starts again", uint8(i))
	case p.pc >= claimsFind:
		return m.abort(s, i)
	}
	return m.claim(s, i)
}

// single is a step of the job that writes straight to table 1. It cannot open the root.
func (m tableClaims) single(s *claimsState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	q := &s.members[1]
	last, next := q.last()
	switch {
	case p.pc == claimsMark && p.slot == next:
		q[next], *p = commitBit, claimsProcess{pc: claimsDone}
		return say("P%d commits table 1 alone", id)
	case q.committed():
		*p = claimsProcess{pc: claimsDone}
		return say("P%d finds the key committed", id)
	case last.isClaim() && m.keeps(claimBlocksSingle):
		*p = claimsProcess{pc: claimsRefused}
		return say("P%d is blocked by a claim", id)
	}
	p.pc, p.slot = claimsMark, next
	return say("P%d chooses slot %d of table 1", id, next)
}

func (m tableClaims) begin(s *claimsState, i int, tables uint8) Label {
	if m.exported {
		s.members[0][0], s.roots[m.root(1)][0] = claimOn(m.root(1), 0), commitBit|1
	}
	q := &s.roots[m.root(tables)]
	if q.committed() && m.jobs[i] != overwriteTables {
		s.procs[i].pc = claimsDone
		return say("P%d finds the key committed", uint8(i))
	}
	_, next := q.last()
	s.procs[i] = m.resumed(claimsRun{tables, next, q.committed()})
	return say("P%d stages tables %b for slot %d", uint8(i), tables, next)
}

// resumed returns a process whose run is fully staged.
func (m tableClaims) resumed(run claimsRun) claimsProcess {
	if !m.keeps(membersClaimed) || run.follows && !m.keeps(followerClaims) {
		return run.claiming(0)
	}
	return run.claiming(run.tables)
}

func (r claimsRun) claiming(pending uint8) claimsProcess {
	if pending == 0 {
		return claimsProcess{claimsRun: r, pc: claimsMark}
	}
	return claimsProcess{claimsRun: r, pc: claimsRead, pending: pending}
}

func (m tableClaims) claim(s *claimsState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	table := lowest(s.procs[i].pending)
	if i == 0 && !m.keeps(membersOrdered) {
		table = highest(p.pending)
	}
	q, ours := &s.members[table], claimOn(m.root(p.tables), p.slot)
	switch p.pc {
	case claimsRead:
		p.last, p.free = q.last()
		switch {
		case q.committed() && m.keeps(singleMarkBlocks):
			*p = claimsProcess{claimsRun: p.claimsRun, pc: claimsFind, refused: true}
		case p.last == ours:
			*p = p.claiming(p.pending &^ (1 << table))
		case p.last == emptySlot:
			p.pc = claimsPut
		default:
			p.pc = claimsCheckOwn
		}
		return say("P%d reads the sequence of table %d", id, table)
	case claimsCheckOwn:
		p.pc = claimsPass
		if s.roots[m.root(p.tables)][p.slot] != emptySlot {
			*p = claimsProcess{claimsRun: p.claimsRun, pc: claimsFind}
		}
		return say("P%d reads its own slot", id)
	case claimsPass:
		return m.pass(s, i, table)
	}
	q[p.free].putIfAbsent(ours)
	*p = p.claiming(p.pending)
	return say("P%d tries to claim table %d", id, table)
}

// pass decides whether the member is held already, is taken, or can be claimed in the next slot.
func (m tableClaims) pass(s *claimsState, i int, table uint8) Label {
	p := &s.procs[i]
	id := uint8(i)
	last := s.procs[i].last
	p.pc = claimsPut
	p.last = emptySlot
	if !last.isClaim() {
		return say("P%d finds no claim at table %d", id, table)
	}
	root, slot := last.target()
	named := &s.roots[root][slot]
	if m.keeps(namedSlotFenced) {
		named.putIfAbsent(tombstone)
	}
	held := named.isCommit() && m.keeps(markHoldsMember) || p.follows && !m.keeps(heldOnlyByMark)
	switch {
	case held && root == m.root(p.tables):
		*p = p.claiming(p.pending &^ (1 << table))
		return say("P%d counts table %d as held by slot %d", id, table, slot)
	case named.isCommit():
		*p = claimsProcess{claimsRun: p.claimsRun, pc: claimsFind, refused: true}
		return say("P%d finds table %d taken", id, table)
	}
	return say("P%d passes the claim of slot %d at table %d", id, slot, table)
}

func (m tableClaims) String() string {
	text := fmt.Sprintf("claims of %v, tables %d, restarts %d", m.jobs, m.tables, m.restarts)
	if m.exported {
		text += ", table 0 exported"
	}
	return text
}
