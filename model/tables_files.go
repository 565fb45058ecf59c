package main

import "fmt"

// tableFiles is one key exported and overwritten at a file store, with one file per table and run.
// Each run can find any nonempty set of tables.
type tableFiles struct {
	jobs          []tableJob // one per process
	tables, slots uint8
	without       tableRule
}

// rootSink is the root in a set of sinks. The members have the numbers of their tables.
const rootSink uint8 = 3

type filesPC uint8

const (
	filesResume filesPC = iota
	filesMark
	filesPublish
	filesForget
	filesDeleteManifest
	filesDeleteFile
	filesManifest
	filesDoneNote
	filesRetract
	filesDone
	filesIncomplete
	filesFailed
)

// filesRun is a mark and what the destination shows of its run.
type filesRun struct {
	tables, supersedes uint8
	staged, visible    uint8 // tables
	manifests, notes   uint8 // sinks with a manifest, and with a forgotten note
	done               bool  // the root has the done note
}

type filesProcess struct {
	decided uint8 // the journaled run that has not ended, as a set
	pc      filesPC
	own     bool  // the process exits after the decided run
	slot    uint8 // of the next run
	pending uint8 // superseded runs still to delete
	sinks   uint8 // still to visit in this phase
}

type filesState struct {
	runs    [6]filesRun
	tail    uint8
	orphans uint8 // runs whose stale manifests may have outlived their writer's state
	procs   [2]filesProcess
}

func (m tableFiles) keeps(rule tableRule) bool          { return m.without&rule == 0 }
func (m tableFiles) soloLimit() int                     { return 128 }
func (m tableFiles) processes() int                     { return len(m.jobs) }
func (m tableFiles) finished(s *filesState, i int) bool { return s.procs[i].pc >= filesDone }
func (m tableFiles) inBounds(s *filesState) bool        { return s.tail <= m.slots }
func (m tableFiles) size() Size                         { return systemSize[filesState]("tables", m) }

func (r filesRun) sinks() uint8 { return r.tables | 1<<rootSink }
func (r filesRun) ended() bool  { return has(r.manifests|r.notes, rootSink) }

func (m tableFiles) step(s *filesState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch {
	case p.pc == filesMark:
		return m.mark(s, i, allOf(m.tables))
	case p.decided != 0:
		return m.finish(s, i)
	case s.tail > 0 && !s.runs[s.tail-1].ended() && m.keeps(predecessorFinished):
		*p = filesProcess{decided: 1 << (s.tail - 1)}
		return say("P%d adopts run %d", id, s.tail-1)
	case s.tail > 0 && m.jobs[i] != overwriteTables:
		p.pc = filesDone
		return say("P%d finds the key committed", id)
	}
	p.pc, p.slot = filesMark, s.tail
	return say("P%d begins a run for slot %d", id, p.slot)
}

func (m tableFiles) mark(s *filesState, i int, tables uint8) Label {
	p := &s.procs[i]
	if p.slot != s.tail {
		*p = filesProcess{}
		return say("P%d has lost its slot and aborts", uint8(i))
	}
	s.runs[s.tail] = filesRun{tables: tables, staged: tables, supersedes: m.superseded(s, tables)}
	*p = filesProcess{decided: 1 << s.tail, own: true}
	s.tail++
	return say("P%d commits tables %b as run %d", uint8(i), tables, s.tail-1)
}

// superseded returns the runs back to and including the latest one that has all of these tables.
// An overwrite that lacks a table has left the earlier files of that table in place.
func (m tableFiles) superseded(s *filesState, tables uint8) (runs uint8) {
	for n, run := range s.runs[:s.tail] {
		if tables&^run.tables == 0 || run.supersedes != 0 && !m.keeps(returningTablesListed) {
			runs = 0
		}
		runs |= 1 << n
	}
	return runs
}

func (m tableFiles) faults(s filesState, add func(filesState, Label)) {
	for i := range m.jobs {
		p, next := s.procs[i], s
		next.procs[i] = filesProcess{decided: p.decided}
		add(next, say("P%d crashes or is run again", uint8(i)))
		if p.decided != 0 {
			if run := s.runs[lowest(p.decided)]; run.manifests&run.notes != 0 {
				next.orphans |= p.decided
			}
			next.procs[i] = filesProcess{}
			add(next, say("P%d loses its state", uint8(i)))
		}
		for tables := uint8(1); p.pc == filesMark && tables < allOf(m.tables); tables++ {
			next = s
			label := m.mark(&next, i, tables)
			add(next, label)
		}
	}
}

func (m tableFiles) violations(s *filesState) (names []string) {
	var later, published, listed uint8 // tables of later runs: all, published, and under a root manifest
	for n := s.tail; n > 0; n-- {
		run := s.runs[n-1]
		manifests := run.manifests
		if has(s.orphans|s.procs[0].decided|s.procs[1].decided, n-1) {
			manifests &^= run.notes // a stalled process may have recreated them
		}
		deleted := run.tables &^ (run.staged | run.visible)
		names = appendIf(names, run.visible&listed != 0, TableTwice)
		names = appendIf(names, has(manifests, rootSink) && run.visible&run.manifests != run.tables, RootIncomplete)
		names = appendIf(names, manifests&deleted != 0, StaleManifest)
		names = appendIf(names, deleted&later&^published != 0, DeletedEarly)
		names = appendIf(names, deleted&^later != 0 || has(run.notes, rootSink) && run.tables&^later&^run.manifests != 0, TableDeleted)
		later |= run.tables
		if run.staged == 0 {
			published |= run.tables
		}
		if has(run.manifests, rootSink) {
			listed |= run.tables
		}
	}
	for _, p := range s.procs {
		names = appendIf(names, p.pc == filesIncomplete, ExitIncomplete)
		names = appendIf(names, p.pc == filesFailed, FalseLoss)
	}
	return names
}

func (m tableFiles) Show(s filesState) string { return fmt.Sprintf("runs %+v", s.runs[:s.tail]) }

func (m tableFiles) String() string {
	return fmt.Sprintf("files of %v, tables %d, slots %d", m.jobs, m.tables, m.slots)
}
