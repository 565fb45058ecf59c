package main

import (
	"fmt"
	"slices"
)

// abort finds the run's claims, tombstones the slot that they name and releases them.
func (m tableClaims) abort(s *claimsState, i int) (label Label) {
	p := &s.procs[i]
	id := uint8(i)
	root := m.root(s.procs[i].tables)
	switch p.pc {
	case claimsFind:
		releases := m.keeps(membersReleased) && (!p.follows || m.keeps(followerReleases))
		for table := range m.tables {
			last, next := s.members[table].last()
			if releases && has(p.tables, table) && last == claimOn(root, p.slot) {
				p.release[table] = next
			}
		}
		p.pc, label = claimsFence, say("P%d aborts and looks for its claims", id)
	case claimsFence:
		own := &s.roots[root][p.slot]
		if m.keeps(fencedBeforeRelease) {
			own.putIfAbsent(tombstone)
		}
		if own.isCommit() && m.keeps(markKeepsClaims) {
			p.release = [3]uint8{}
		}
		p.pc, label = claimsRelease, say("P%d fences slot %d", id, p.slot)
	default:
		table := slices.IndexFunc(p.release[:], func(slot uint8) bool { return slot != 0 })
		s.members[table][p.release[table]].putIfAbsent(tombstone)
		p.release[table], label = 0, say("P%d releases table %d", id, uint8(table))
	}
	switch {
	case p.release != [3]uint8{}:
	case p.refused:
		*p = claimsProcess{pc: claimsRefused}
	default:
		*p = claimsProcess{pc: claimsRestart}
	}
	return label
}

func (m tableClaims) faults(s claimsState, add func(claimsState, Label)) {
	for i, job := range m.jobs {
		p := s.procs[i]
		id := uint8(i)
		next := s
		switch {
		case job == oneTable && p.pc == claimsMark:
			next.members[1][p.slot].putIfAbsent(tombstone)
			next.restarts++
			add(next, say("P%d stalls and abandon tombstones its slot", id))
		case job != oneTable && p.pc == claimsBegin:
			for tables := uint8(1); tables < allOf(m.tables); tables++ {
				next = s
				label := m.begin(&next, i, tables)
				add(next, label)
			}
		case job == overwriteTables && p.pc == claimsDone:
			next.procs[i].pc = claimsRestart
			add(next, say("P%d is run again", id))
		case p.tables != 0:
			next.procs[i] = m.resumed(p.claimsRun)
			add(next, say("P%d crashes and resumes", id))
			next.procs[i] = claimsProcess{claimsRun: p.claimsRun, pc: claimsFind}
			add(next, say("P%d starts to abort", id))
			next.procs[i], next.lost = claimsProcess{pc: claimsRestart}, true
			add(next, say("P%d loses its state", id))
		}
	}
}

func (m tableClaims) violations(s *claimsState) (names []string) {
	var exported uint8
	for _, q := range s.roots {
		for _, value := range q {
			if value.isCommit() {
				exported |= uint8(value &^ commitBit)
			}
		}
	}
	alone := s.members[1].committed()
	names = appendIf(names, alone && has(exported, 1), TableTwice)
	for i, job := range m.jobs {
		names = appendIf(names, job != oneTable && s.procs[i].pc == claimsRefused && !alone, SelfRefused)
	}
	for table := range m.tables {
		last, _ := s.members[table].last()
		names = appendIf(names, last.isClaim() && m.leaked(s, table, last), ClaimLeaked)
	}
	return names
}

// leaked reports whether a claim has neither a commit nor a run that will release it.
func (m tableClaims) leaked(s *claimsState, table uint8, claim slotValue) bool {
	for _, p := range s.procs {
		if has(p.tables, table) && claim == claimOn(m.root(p.tables), p.slot) {
			return false
		}
	}
	root, slot := claim.target()
	return !s.lost && !s.roots[root][slot].isCommit()
}

func (m tableClaims) Show(s claimsState) string {
	_, next := s.roots[0].last()
	text := fmt.Sprintf("root: %v", s.roots[0][:next])
	for table, q := range s.members[:m.tables] {
		text += fmt.Sprintf(", table %d:", table)
		_, next := q.last()
		for _, value := range q[:next] {
			_, slot := value.target()
			if value.isClaim() {
				text += fmt.Sprintf(" claim(%d)", slot)
			} else {
				text += " " + value.String()
			}
		}
	}
	return text
}
