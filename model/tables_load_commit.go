package main

import (
	"fmt"
	"slices"
)

// load is a step of the joint transaction, before the mark or as a replay.
func (m tableLoad) load(s *loadState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch {
	case s.open.holder != 0 && !s.holds(i):
		p.pc, p.table = loadBusy, 0
		return say("P%d times out on a lock", id)
	case p.pc == loadTable && s.holds(i):
		table := p.table
		s.open.rows[table] = p.spools[table]
		p.table++
		if p.table == 2 {
			p.pc = loadMark
			p.table = 0
			if p.decided {
				p.pc = loadCommit
			}
		}
		return say("P%d loads table %d", id, table)
	case p.decided && has(s.receipts, p.slot) && m.keeps(receiptsReadLocked):
		p.end()
		return say("P%d cannot insert the receipts, which exist", id)
	}
	s.open = transaction{holder: id + 1}
	p.pc = loadTable
	if m.keeps(replayedWhole) {
		p.table = 0
	}
	return say("P%d opens a transaction", id)
}

func (m tableLoad) commit(s *loadState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	run := s.procs[i].slot
	if !s.holds(i) {
		p.pc = loadOpen
		if has(s.receipts, run) || p.own && !m.keeps(lostLoadReplayed) {
			p.end()
		}
		return say("P%d has no transaction and looks for the receipts of run %d", id, run)
	}
	for table, rows := range s.open.rows {
		if rows.owner != 0 {
			s.shown[table] = rows
		}
	}
	s.open, s.latest = transaction{}, run
	s.commits[run]++
	p.pc = loadReceipt
	if m.keeps(receiptsWithRows) {
		s.receipts |= 1 << run
		p.end()
	}
	return say("P%d commits its transaction as run %d", id, run)
}

// inBounds also limits repeated commits, to keep mutations finite.
func (m tableLoad) inBounds(s *loadState) bool {
	return s.tail <= m.slots && s.source < m.snapshots && slices.Max(s.commits[:]) <= 2
}

func (m tableLoad) faults(s loadState, add func(loadState, Label)) {
	next := s
	next.source++
	add(next, say("the source changes"))
	next = s
	next.open = transaction{}
	add(next, say("the transaction is lost"))
	for i := range m.jobs {
		p, id := s.procs[i], uint8(i)
		next = s
		next.rollBack(i)
		next.procs[i] = loadProcess{}
		add(next, say("P%d loses its state, abandons its run or is run again", id))
		if !p.begun {
			continue
		}
		next.procs[i].loadJournal = p.loadJournal
		add(next, say("P%d crashes", id))
		for table := uint8(0); table < 2 && !p.decided; table++ {
			next.procs[i].spools = p.spools
			next.procs[i].spools[table] = artifact{}
			add(next, say("P%d crashes and loses the spool file of table %d", id, table))
		}
	}
}

func (m tableLoad) violations(s *loadState) (names []string) {
	for n, mark := range s.marks[:s.tail] {
		names = appendIf(names, mark[1].owner != 0 && mark[0] != mark[1], MixedSnapshots)
		names = appendIf(names, s.commits[n] > 1, TableTwice)
		names = appendIf(names, s.commits[n] > 0 && uint8(n) > s.latest, OlderWins)
	}
	names = appendIf(names, s.shown[0] != s.shown[1], SomeTables)
	names = appendIf(names, s.shown != spools{} && !slices.Contains(s.marks[:s.tail], s.shown), UnmarkedRows)
	for _, p := range s.procs {
		names = appendIf(names, p.pc == loadDone && s.commits[p.slot] == 0, ExitIncomplete)
	}
	return names
}

func (m tableLoad) Show(s loadState) string {
	return fmt.Sprintf("marks %+v, tables %+v, commits %v", s.marks[:s.tail], s.shown, s.commits[:s.tail])
}
