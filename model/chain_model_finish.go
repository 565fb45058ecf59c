package main

// finish executes the next step of a committed run.
func (m chainModel) finish(s *chainState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	run := lowest(p.decided)
	switch p.pc {
	case chainPublish:
		return m.publish(s, i)
	case chainManifest:
		s.manifests |= p.decided
		p.pc = chainRecheck
		return say("P%d writes manifest %d", id, run)
	case chainRecheck:
		p.pc = chainRetract
		if s.notes&p.decided == 0 || !m.keeps(noteCheckedAfterManifest) {
			m.afterFinish(p, i)
		}
		return say("P%d has finished run %d", id, run)
	case chainRetract:
		s.manifests &^= p.decided
		m.afterFinish(p, i)
		return say("P%d deletes the manifest of its forgotten run %d", id, run)
	}
	return m.deleteSuperseded(s, i)
}

func (m chainModel) publish(s *chainState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	run := lowest(p.decided)
	switch {
	case s.staged[run] != 0:
		item := lowest(s.staged[run])
		s.staged[run] &^= 1 << item
		s.visible[run] |= 1 << item
		return say("P%d publishes item %d of run %d", id, item, run)
	case s.visible[run] != s.slots[run].items:
		p.pc = chainFailed
		p.pending = 0
		if s.notes&p.decided != 0 && m.keeps(noteCheckedOnLoss) {
			p.pc = chainRetract
		}
		return say("P%d finds a file of run %d neither staged nor published", id, run)
	case p.pending == 0:
		p.pc = chainManifest
	default:
		p.pc = chainForget
		if !m.keeps(manifestLast) {
			s.manifests |= p.decided
		}
	}
	return say("P%d has published run %d", id, run)
}

func (m chainModel) deleteSuperseded(s *chainState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	old := lowest(p.pending)
	switch p.pc {
	case chainForget:
		p.pc = chainDeleteManifest
		if m.keeps(noteBeforeDelete) {
			s.notes |= 1 << old
		}
		return say("P%d starts to forget run %d", id, old)
	case chainDeleteManifest:
		p.pc = chainDeleteFiles
		if m.keeps(manifestBeforeFiles) {
			s.manifests &^= 1 << old
			return say("P%d deletes manifest %d", id, old)
		}
	}
	if s.visible[old] &= s.visible[old] - 1; s.visible[old] == 0 {
		s.notes |= 1 << old // already present, unless mutated
		if !m.keeps(manifestBeforeFiles) {
			s.manifests &^= 1 << old
		}
		p.pending &^= 1 << old
		switch {
		case p.pending != 0:
			p.pc = chainForget
		case m.keeps(publishBeforeDelete):
			p.pc = chainManifest
		default:
			p.pc = chainPublish
		}
	}
	return say("P%d deletes a file of run %d", id, old)
}

// afterFinish ends the decided run, except that a checkpoint stays open until it has a successor.
func (m chainModel) afterFinish(p *chainProcess, i int) {
	if p.joined = m.modes[i] == checkpoint; !p.joined || !m.keeps(successorBeforeEnded) {
		p.decided = 0
	}
	p.pc = chainRead
	if p.committed {
		p.pc = chainEnd
	}
}
