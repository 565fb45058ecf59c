package main

import "fmt"

// tableCursors is an incremental job whose tables gain rows, disappear and return. A position is
// the number of rows of a table that have been exported. Publishing is left to the other systems.
type tableCursors struct {
	procs               int
	tables, rows, slots uint8
	without             tableRule
}

type positions [3]uint8

type cursorPC uint8

const (
	cursorRead cursorPC = iota
	cursorSnapshot
	cursorMark
	cursorSave
	cursorDone
)

type cursorProcess struct {
	pc       cursorPC
	slot     uint8
	from, to positions // the run exports the rows between them
	present  uint8     // tables in its snapshot
}

type cursorState struct {
	source   positions
	absent   uint8 // tables
	tail     uint8
	position positions // in the latest mark
	exported [3]uint8  // by table, a set of rows
	repeated bool
	procs    [2]cursorProcess
}

func (m tableCursors) keeps(rule tableRule) bool           { return m.without&rule == 0 }
func (m tableCursors) processes() int                      { return m.procs }
func (m tableCursors) finished(s *cursorState, i int) bool { return s.procs[i].pc == cursorDone }
func (m tableCursors) inBounds(s *cursorState) bool        { return s.tail <= m.slots }
func (m tableCursors) size() Size                          { return systemSize[cursorState]("tables", m) }

func (m tableCursors) step(s *cursorState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch p.pc {
	case cursorRead:
		p.pc = cursorSnapshot
		p.slot = s.tail
		p.from = s.position
		return say("P%d reads the positions before slot %d", id, p.slot)
	case cursorSnapshot:
		return m.snapshot(s, i)
	case cursorMark:
		return m.mark(s, i)
	}
	s.position, *p = p.to, cursorProcess{pc: cursorDone}
	return say("P%d saves its positions", id)
}

func (m tableCursors) snapshot(s *cursorState, i int) Label {
	p, present := &s.procs[i], allOf(m.tables)&^s.absent
	p.pc = cursorMark
	p.to = p.from
	p.present = present
	for table := range m.tables {
		if !has(present, table) {
			continue
		}
		p.to[table] = s.source[table]
		if p.slot > 0 && p.from[table] == 0 && !m.keeps(newTableFromStart) {
			p.from[table] = p.to[table]
		}
	}
	if p.from == p.to {
		*p = cursorProcess{pc: cursorDone}
	}
	return say("P%d reads tables %b", uint8(i), present)
}

func (m tableCursors) mark(s *cursorState, i int) Label {
	p := &s.procs[i]
	if p.slot != s.tail {
		*p = cursorProcess{}
		return say("P%d has lost its slot and aborts", uint8(i))
	}
	next := p.to
	for table := range m.tables {
		rows := allOf(p.to[table]) &^ allOf(p.from[table])
		s.repeated = s.repeated || s.exported[table]&rows != 0
		s.exported[table] |= rows
		switch present := has(p.present, table); {
		case present && !m.keeps(positionsFromSnapshot):
			next[table] = s.source[table]
		case present && rows == 0 && !m.keeps(idlePositionKept), !present && !m.keeps(absentPositionKept):
			next[table] = 0
		}
	}
	s.tail++
	*p = cursorProcess{pc: cursorSave, to: next}
	if m.keeps(positionsInMark) {
		s.position, *p = next, cursorProcess{pc: cursorDone}
	}
	return say("P%d commits run %d", uint8(i), s.tail-1)
}

func (m tableCursors) faults(s cursorState, add func(cursorState, Label)) {
	for table := range m.tables {
		next := s
		next.absent ^= 1 << table
		add(next, say("table %d disappears or returns", table))
		next = s
		if s.source[table] < m.rows {
			next.source[table]++
			add(next, say("table %d gains a row", table))
		}
	}
	for i := range m.procs {
		next := s
		next.procs[i] = cursorProcess{}
		add(next, say("P%d aborts, loses its state or is run again", uint8(i)))
	}
}

func (m tableCursors) violations(s *cursorState) []string {
	names := appendIf(nil, s.repeated, RangeRepeated)
	for table, position := range s.position {
		names = appendIf(names, allOf(position)&^s.exported[table] != 0, RangeSkipped)
	}
	return names
}

func (m tableCursors) Show(s cursorState) string {
	return fmt.Sprintf("positions %v, exported %b", s.position[:m.tables], s.exported[:m.tables])
}

func (m tableCursors) String() string {
	return fmt.Sprintf("cursors of %d processes, tables %d, rows %d, slots %d", m.procs, m.tables, m.rows, m.slots)
}
