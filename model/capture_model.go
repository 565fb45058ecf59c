package main

// captureModel is a job that exports the log of a PostgreSQL source to change files and a SQL mirror.
type captureModel struct {
	procs         int
	jobs          []captureJob // a process starts with the first and can rerun any; the last has all tables
	writes, marks uint8
	losses        uint8 // of staged data
	fault         captureFault
	without       captureRule
}

func (m captureModel) keeps(rule captureRule) bool          { return m.without&rule == 0 }
func (m captureModel) processes() int                       { return m.procs }
func (m captureModel) finished(s *captureState, i int) bool { return s.procs[i].pc == captureDone }
func (m captureModel) inBounds(s *captureState) bool        { return s.tail <= m.marks }
func (m captureModel) size() Size                           { return systemSize[captureState]("capture", m) }

// reset ends or restarts process i, which closes its connections.
func (s *captureState) reset(i int, pc capturePC, job uint8) {
	s.procs[i] = captureProcess{pc: pc, job: job}
	if s.source.lock == uint8(i)+1 {
		s.source.lock = 0
	}
}

func (s *captureState) exit(i int)      { s.reset(i, captureDone, 0) }
func (s *captureState) startOver(i int) { s.reset(i, captureRead, s.procs[i].job) }

func (s *captureState) exit4(i int) {
	s.falseAlarm = s.falseAlarm || !s.disturbed
	s.exit(i)
}

func (m captureModel) step(s *captureState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch p.pc {
	case captureRead:
		p.last = s.tail
		p.pc = capturePublish
		if s.tail == 0 || !m.keeps(lastRunFinished) && !s.marks[s.tail].ended {
			p.pc = capturePlan
		} else if s.marks[s.tail].ended {
			p.pc = captureAcknowledge
		}
		return say("P%d reads the last mark, number %d", id, p.last)
	case capturePublish, captureApply, captureApplyRest, captureEnd, captureAcknowledge:
		return m.finish(s, i)
	case capturePlan:
		return m.plan(s, i)
	case captureLock, captureSlot, captureCheckMark, captureDrop:
		return m.manageSlot(s, i)
	case captureSnapshot:
		m.snapshot(s, p)
		return say("P%d takes a temporary slot's snapshot at %d", id, s.source.end)
	case captureStream:
		return m.stream(s, i, s.source.end)
	}
	if p.last != s.tail {
		s.startOver(i)
		return say("P%d has lost the race for the mark and starts over", id)
	}
	s.tail++
	s.marks[s.tail] = p.run
	*p = captureProcess{pc: capturePublish, last: s.tail, own: true, created: p.created, loadable: p.run.touched()}
	if !m.keeps(acknowledgedAfterEnd) {
		m.acknowledge(s, s.tail)
	}
	return say("P%d writes mark %d with position %d", id, s.tail, s.marks[s.tail].position)
}

func (m captureModel) plan(s *captureState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	job, last := m.jobs[p.job], &s.marks[p.last]
	p.run = captureRun{tables: last.tables | job.tables, copied: job.tables&^last.tables | job.resync}
	switch {
	case last.affected&^p.run.copied != 0 && m.keeps(affectedCopied):
		s.exit4(i)
		return say("P%d exits 4 because the last run is partial", id)
	case p.run.copied == 0:
		return m.stream(s, i, s.source.end)
	case p.run.copied == p.run.tables:
		p.pc = captureLock
	default:
		p.pc = captureSnapshot
	}
	if m.keeps(publishedBeforeSnapshot) {
		s.addToPublication(p.run.copied)
	}
	return say("P%d prepares to copy tables %02b", id, p.run.copied)
}

func (s *captureState) addToPublication(tables uint8) {
	if _, _, publication := s.source.between(0, s.source.end); tables&^publication != 0 {
		s.source.write(logEntry{adds: tables &^ publication, time: s.restores})
	}
}

// manageSlot creates or adopts the slot for a copy of every table, or drops it after a failure.
func (m captureModel) manageSlot(s *captureState, i int) Label {
	p := &s.procs[i]
	id := uint8(i)
	src := &s.source
	if src.lock == 0 && (p.pc == captureLock || p.pc == captureCheckMark && !m.keeps(lockNotRetaken)) {
		src.lock = id + 1
	}
	locked := src.lock == id+1
	switch {
	case p.pc == captureLock && (locked || !m.keeps(firstRunLocks)):
		p.pc = captureSlot
		return say("P%d asks for the advisory lock", id)
	case p.pc == captureSlot && !src.hasSlot:
		src.setSlot(true)
		p.created = p.last == 0 && m.fault&firstRunFails != 0
		m.snapshot(s, p)
		return say("P%d creates the slot and takes its snapshot at %d", id, src.end)
	case p.pc == captureSlot && (locked || !m.keeps(adoptedUnderLock)):
		p.pc = captureSnapshot
		return say("P%d adopts the slot", id)
	case p.pc == captureCheckMark && (locked || !m.keeps(droppedUnderLock)) && (s.tail == 0 || !m.keeps(droppedWithoutMark)):
		p.pc = captureDrop
		return say("P%d decides to drop the slot", id)
	case p.pc == captureDrop && (locked || !m.keeps(droppedUnderLock)):
		src.setSlot(false)
		s.exit(i)
		return say("P%d drops the slot", id)
	}
	s.exit(i)
	return say("P%d gives up and leaves the slot alone", id)
}

func (m captureModel) snapshot(s *captureState, p *captureProcess) {
	p.pc = captureStream
	p.run.position = s.source.end
	p.run.snapshot = s.source.rowsAt(s.source.end, p.run.copied)
	if p.last == 0 && !m.keeps(adoptedAtSnapshot) {
		p.run.position = s.source.confirmed
	}
}

// stream stages a window that ends at to, or at the snapshot if the run copies a table. It is one
// step because nobody else can move a slot that is in use.
func (m captureModel) stream(s *captureState, i int, to uint8) Label {
	p := &s.procs[i]
	id := uint8(i)
	src := &s.source
	run, last := &p.run, &s.marks[p.last]
	s.addToPublication(run.copied)
	if run.copied == run.tables || run.copied != 0 && m.keeps(streamedToSnapshot) {
		to = run.position
	}
	if run.copied != run.tables {
		if !src.hasSlot && !m.keeps(slotNotRecreated) {
			src.setSlot(true)
		}
		if !m.continues(src, last) {
			if s.tail > p.last && m.keeps(markReread) {
				s.startOver(i)
				return say("P%d cannot continue its mark, finds a newer one and starts over", id)
			}
			s.exit4(i)
			return say("P%d cannot continue from position %d and exits 4", id, last.position)
		}
		from := max(last.position, src.confirmed)
		if !m.keeps(startsAtStored) {
			from = src.confirmed
		}
		_, run.streamed, _ = src.between(from, to)
		if m.keeps(copiedChangesSkipped) {
			run.streamed &^= changesOf(run.copied)
		}
		if m.keeps(uncopiedTablesSkipped) {
			run.streamed &= changesOf(run.tables)
		}
	}
	run.want = src.rowsAt(to, run.tables)
	if run.copied == 0 && to <= last.position {
		s.diverged = s.diverged || run.want != last.want
		m.exit0(s, i)
		return say("P%d finds nothing new and exits 0", id)
	}
	if to < src.end && run.copied == 0 && !m.keeps(wholeTransactions) {
		run.streamed |= src.log[to+1].changes & changesOf(tableA)
	}
	p.pc = captureMark
	run.position = to
	run.witness = to
	run.witnessTime = src.log[to].time
	if run.copied != 0 && run.streamed == 0 && !m.keeps(copyHasWitness) {
		run.witness, run.witnessTime = last.witness, last.witnessTime
	}
	if !m.keeps(mirroredAfterMark) {
		s.mirror = m.applied(s.mirror, run, bothTables)
	}
	return say("P%d stages a run up to position %d", id, to)
}

// continues reports whether the slot can deliver everything after the last mark's position.
func (m captureModel) continues(src *captureSource, last *captureRun) bool {
	seen := last.witness <= src.end && src.log[last.witness].time == last.witnessTime
	switch {
	case !src.hasSlot:
		return false
	case src.confirmed > last.position:
		return !m.keeps(confirmedChecked)
	case !m.keeps(witnessChecked):
		return true
	case !m.keeps(witnessRetained): // an acknowledgement consumes the witness
		return src.confirmed == last.position || seen && (last.witness == 0 || src.confirmed < last.witness)
	}
	return seen
}
