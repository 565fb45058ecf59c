package main

import "fmt"

// Invariants of captureModel.
const (
	MirrorDiverged    = "exit 0 with a mirror that differs from the source"
	MirrorMixed       = "the mirror matches no committed position"
	ChangeTwice       = "the files hold a change twice"
	ChangeMissing     = "exit 0 with files that differ from the source"
	FalseAlarm        = "exit 4 without a third party or lost data"
	AcknowledgedEarly = "the slot is acknowledged past a sink"
	LogRetained       = "exit 0 with the slot behind the position"
)

// captureFault selects the faults that a bound adds to kills and lost mirror transactions.
type captureFault uint8

const (
	serverCrashes captureFault = 1 << iota
	slotTampered
	firstRunFails // and connections that hold the advisory lock are lost
	sourceRestored
)

func (m captureModel) faults(s captureState, add func(captureState, Label)) {
	for i := range m.procs {
		m.processFaults(&s, i, add)
	}
	m.sourceFaults(&s, add)
	if s.losses == m.losses || s.tail == 0 || s.marks[s.tail].ended {
		return
	}
	s.losses, s.disturbed = s.losses+1, true
	for _, table := range [...]uint8{tableA, tableB} {
		run := &s.marks[s.tail]
		if run.touched()&^run.published&table != 0 {
			next := s
			next.marks[s.tail].lostFiles |= table
			add(next, say("the staged file of table %02b is lost", table))
		}
		if run.touched()&table != 0 && !run.receipt {
			next := s
			next.marks[s.tail].lostSpools |= table
			add(next, say("the spool of table %02b is lost", table))
		}
	}
}

func (m captureModel) processFaults(s *captureState, i int, add func(captureState, Label)) {
	p, id := &s.procs[i], uint8(i)
	for j, job := range m.jobs {
		next := *s
		next.reset(i, captureRead, uint8(j))
		add(next, say("P%d dies or exits, and runs again with tables %02b, resync %02b", id, job.tables, job.resync))
	}
	if p.created {
		next := *s
		next.procs[i] = captureProcess{pc: captureCheckMark}
		add(next, say("P%d fails", id))
	}
	if s.source.lock == id+1 && m.fault&firstRunFails != 0 {
		next := *s
		next.source.lock = 0
		add(next, say("P%d loses the advisory lock", id))
	}
	if p.pc == capturePublish && p.loadable != 0 {
		next := *s
		next.procs[i].loadable = 0
		add(next, say("P%d loses its transaction at the mirror", id))
	}
	job, last := m.jobs[p.job], &s.marks[p.last]
	if p.pc == capturePlan && job.tables&^last.tables|job.resync|last.affected == 0 {
		for to := last.position + 1; to < s.source.end; to++ { // a window that ends before the log does
			next := *s
			next.procs[i].run.tables = last.tables
			label := m.stream(&next, i, to)
			add(next, label)
		}
	}
}

func (m captureModel) sourceFaults(s *captureState, add func(captureState, Label)) {
	src := &s.source
	for tables := tableA; tables <= m.jobs[len(m.jobs)-1].tables && s.writes < m.writes; tables++ {
		next := *s
		next.source.write(logEntry{changes: tables << (2 * s.writes), time: s.restores})
		next.writes++
		add(next, say("transaction %d changes tables %02b", next.source.end, tables))
	}
	for to := src.created; m.fault&serverCrashes != 0 && to < src.confirmed; to++ {
		next := *s
		next.source.confirmed, next.movedBack = to, true
		add(next, say("the server crashes and the slot moves back to %d", to))
	}
	if m.fault&slotTampered != 0 {
		next := *s
		next.disturbed = true
		next.source.setSlot(true)
		add(next, say("a third party consumes or recreates the slot"))
		next.source.setSlot(false)
		add(next, say("a third party drops the slot"))
	}
	for end := uint8(0); m.fault&sourceRestored != 0 && s.restores == 0 && end < src.end; end++ {
		next := *s
		next.restores = 1
		next.disturbed = true
		next.source.end = end
		next.source.lock = 0
		clear(next.source.log[end+1:])
		for i, p := range s.procs {
			if p.pc >= captureLock && p.pc <= captureStream { // it loses its connections
				next.exit(i)
			}
		}
		if !src.hasSlot || end < src.created {
			next.source.setSlot(false)
			add(next, say("the source is restored to %d, without a slot", end))
			continue
		}
		for to := src.created; to <= min(end, src.confirmed); to++ {
			next.source.confirmed = to
			add(next, say("the source is restored to %d, with the slot at %d", end, to))
		}
	}
}

// delivered reports which sinks equal the source at the position of mark n or of a later one.
func (m captureModel) delivered(s *captureState, n uint8) (mirror, files bool) {
	var rows uint8
	for i := uint8(1); i <= s.tail; i++ {
		run := &s.marks[i]
		rows = m.applied(rows, run, run.published)
		if i >= n {
			mirror, files = mirror || s.mirror == run.want, files || rows == run.want
		}
	}
	return mirror, files
}

func (m captureModel) violations(s *captureState) []string {
	var rows, twice uint8
	consistent := s.mirror == 0
	for i := uint8(1); i <= s.tail; i++ {
		run := &s.marks[i]
		kept := m.applied(rows, &captureRun{copied: run.copied}, run.published)
		twice |= (kept&(run.snapshot|run.streamed) | run.snapshot&run.streamed) & changesOf(run.published)
		rows, consistent = m.applied(rows, run, run.published), consistent || s.mirror == run.want
	}
	names := appendIf(nil, s.diverged, MirrorDiverged)
	names = appendIf(names, !consistent, MirrorMixed)
	names = appendIf(names, twice != 0, ChangeTwice)
	names = appendIf(names, s.missing, ChangeMissing)
	names = appendIf(names, s.falseAlarm, FalseAlarm)
	names = appendIf(names, s.acknowledgedEarly, AcknowledgedEarly)
	return appendIf(names, s.retained, LogRetained)
}

func (m captureModel) Show(s captureState) string {
	last := s.marks[s.tail]
	now := s.source.rowsAt(min(last.position, s.source.end), last.tables)
	return fmt.Sprintf("log end %d, slot %t at %d, position %d, witness %d, mirror %06b, source at the position %06b",
		s.source.end, s.source.hasSlot, s.source.confirmed, last.position, last.witness, s.mirror, now)
}

func (m captureModel) String() string {
	names := [...]string{tableA: "A", tableB: "B", bothTables: "AB"}
	var jobs []string
	for _, job := range m.jobs {
		jobs = append(jobs, names[job.tables])
		if job.resync != 0 {
			jobs[len(jobs)-1] += "/" + names[job.resync]
		}
	}
	text := fmt.Sprintf("processes %d, jobs %v, writes %d, marks %d", m.procs, jobs, m.writes, m.marks)
	if m.losses > 0 {
		text += fmt.Sprintf(", losses %d", m.losses)
	}
	for bit, name := range []string{"server crashes", "third party", "first run fails", "restore"} {
		if m.fault&(1<<bit) != 0 {
			text += ", " + name
		}
	}
	return text
}
