package main

// finish takes one step towards the end of the process's own run, or of the last mark's run.
func (m captureModel) finish(s *captureState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	n, run := p.last, &s.marks[p.last]
	switch p.pc {
	case capturePublish:
		run.published |= run.touched() &^ run.lostFiles
		p.pc = captureApply
		if m.keeps(spoolReplayed) {
			p.loadable |= run.touched() &^ run.lostSpools
		}
		return say("P%d publishes the files of run %d and opens its spools", id, n)
	case captureApply, captureApplyRest:
		return m.apply(s, i)
	case captureEnd:
		p.pc = captureAcknowledge
		if !run.ended {
			run.ended, run.affected = true, run.touched()&^run.published
			if !m.keeps(wholeRunAffected) {
				run.affected |= run.lostSpools
			} else if !run.receipt && run.lostSpools != 0 {
				run.affected = run.touched()
			}
		}
		if run.affected != 0 {
			return say("an operator declares the loss, and P%d ends run %d as partial", id, n)
		}
		return say("P%d ends run %d as done", id, n)
	}
	label := say("P%d does not acknowledge run %d", id, n)
	due := p.own && m.keeps(acknowledgedAtEnd) || !p.own && m.keeps(acknowledgedAtStart)
	if due && (run.affected == 0 || !m.keeps(partialNotAcknowledged)) {
		m.acknowledge(s, n)
		label = say("P%d acknowledges position %d", id, run.position)
	}
	switch {
	case !p.own:
		p.pc = capturePlan
	case run.affected != 0:
		s.exit4(i)
	default:
		m.exit0(s, i)
	}
	return label
}

// apply commits the mirror's transaction, which checks and writes the receipts.
func (m captureModel) apply(s *captureState, i int) Label {
	p, run := &s.procs[i], &s.marks[s.procs[i].last]
	tables, first := p.loadable, p.pc == captureApply
	p.pc, p.loadable = captureEnd, 0
	skip := run.receipt && m.keeps(receiptChecked) || first && tables != run.touched() && m.keeps(partialNotMirrored)
	for _, later := range s.marks[p.last+1:] {
		skip = skip || later.receipt && m.keeps(laterReceiptChecked) && m.keeps(receiptChecked)
	}
	if skip {
		return say("P%d does not apply run %d to the mirror", uint8(i), p.last)
	}
	if tables == bothTables && !m.keeps(mirroredAtomically) {
		tables = tableA
		p.pc = captureApplyRest
		p.loadable = tableB
	}
	s.mirror, run.receipt = m.applied(s.mirror, run, tables), p.pc == captureEnd
	return say("P%d applies tables %02b of run %d to the mirror", uint8(i), tables, p.last)
}

// applied returns a sink's rows after it has received the given tables of a run.
func (m captureModel) applied(rows uint8, run *captureRun, tables uint8) uint8 {
	if m.keeps(copyTruncates) {
		rows &^= changesOf(run.copied & tables)
	}
	return rows | (run.snapshot|run.streamed)&changesOf(tables)
}

// acknowledge advances the slot as far as the log allows, on any connection.
func (m captureModel) acknowledge(s *captureState, n uint8) {
	mirror, files := m.delivered(s, n)
	s.acknowledgedEarly = s.acknowledgedEarly || !mirror || !files
	if src := &s.source; src.hasSlot {
		src.confirmed = max(src.confirmed, min(s.marks[n].position, src.end))
	}
}

func (m captureModel) exit0(s *captureState, i int) {
	n := s.procs[i].last
	mirror, files := m.delivered(s, n)
	s.diverged, s.missing = s.diverged || !mirror, s.missing || !files
	behind := s.source.hasSlot && s.source.confirmed < s.marks[n].position
	s.retained = s.retained || behind && !s.disturbed && !s.movedBack
	s.exit(i)
}
