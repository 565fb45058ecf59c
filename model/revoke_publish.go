package main

import "math/bits"

// resuming returns the first step of a process that resumes the run.
func (m revokeModel) resuming() revokePC {
	if m.stepped > 0 {
		return revokeReadReceipt
	}
	return revokeReadNote
}

// publishing returns the first step of the process that began the run.
func (m revokeModel) publishing() revokePC {
	if m.stepped > 0 {
		return revokeApply
	}
	return revokeCommit
}

// finishing returns the first step of a process that has found writes. It must not read the note, which
// would send it back to the first read.
func (m revokeModel) finishing() revokePC {
	if m.stepped == 0 && m.keeps(writesOverrideNote) {
		return revokeCommit
	}
	return m.resuming()
}

func (m revokeModel) readNote(s *revokeState, p *revokeProcess, id uint8) Label {
	if s.note {
		p.jump(m.abandoning())
		return say("P%d finds the note", id)
	}

	p.jump(revokeCommit)
	return say("P%d finds no note", id)
}

// readReceipt reads one stepped table for a resuming process, which reads all before it lifts any.
func (m revokeModel) readReceipt(s *revokeState, p *revokeProcess, id uint8) Label {
	t := p.table
	status := s.receipts[t].status
	if status == receiptRetracted && m.keeps(retractionResumed) {
		p.jump(revokeSuspendRest)
		return say("P%d finds table %d retracted", id, t)
	}

	label := say("P%d finds table %d open", id, t)
	if status != receiptOpen {
		p.seen |= 1 << t
		label = say("P%d finds table %d suspended", id, t)
	}

	switch {
	case t+1 < m.stepped:
		p.table++
	case p.seen != 0:
		*p = revokeProcess{pc: revokeLift, seen: p.seen}
	default:
		p.jump(revokeApply)
	}
	return label
}

// lift ends the suspension of the next table that the process found suspended.
func (m revokeModel) lift(s *revokeState, p *revokeProcess, id uint8) Label {
	t := uint8(bits.TrailingZeros8(p.seen))
	r := &s.receipts[t]
	if r.status == receiptRetracted {
		p.jump(revokeReadReceipt)
		return say("P%d cannot lift the suspension of table %d", id, t)
	}

	if r.status == receiptSuspended && r.batches == 0 {
		r.lifted = true
	}
	r.status = receiptOpen

	p.seen &^= 1 << t
	if p.seen == 0 {
		p.jump(revokeApply)
	}
	return say("P%d lifts the suspension of table %d", id, t)
}

// applyNext applies a batch to the first incomplete stepped table. A complete table stays complete, so
// finding that table needs no steps of its own.
func (m revokeModel) applyNext(s *revokeState, p *revokeProcess, id uint8) Label {
	for t := range m.stepped {
		r := s.receipts[t]
		if r.batches == revokeBatches {
			continue
		}
		if r.status != receiptOpen {
			p.jump(revokeReadReceipt)
			return say("P%d is stopped by the receipt of table %d, and resumes", id, t)
		}
		return s.applyBatch(id, t)
	}

	p.jump(revokeCommit)
	return say("P%d finds the stepped tables complete", id)
}

func (s *revokeState) applyBatch(id, t uint8) Label {
	s.receipts[t].batches++
	s.recordWrite()
	return say("P%d applies a batch to table %d", id, t)
}

// commitNext works on the first artifact without a receipt, and ends the run if there is none. Receipts
// are final, so reading them needs no steps of its own.
func (m revokeModel) commitNext(s *revokeState, p *revokeProcess, id uint8) Label {
	var committed uint8
	for a := range m.atomic {
		if !s.artifacts[a].hasReceipt() {
			return m.publishArtifact(s, id, a)
		}
		if s.artifacts[a] == artifactCommitted {
			committed++
		}
	}

	switch {
	case committed == m.atomic:
		s.reportedFinished = true
		p.jump(revokeIdle)
		return say("P%d reports the run as finished", id)
	case committed == 0 && m.keeps(allFencedIsNoLoss):
		p.jump(revokeTombstone)
		return say("P%d finds every artifact revoked", id)
	}

	s.reportedLost = true
	p.jump(revokeIdle)
	return say("P%d reports the fenced artifacts as lost", id)
}

// publishArtifact takes an artifact without a receipt one step further.
func (m revokeModel) publishArtifact(s *revokeState, id, a uint8) Label {
	if s.artifacts[a] == artifactGone {
		s.artifacts[a] = artifactPrepared
		return say("P%d rebuilds the transaction at table %d", id, m.stepped+a)
	}

	s.artifacts[a] = artifactCommitted
	s.recordWrite()
	return say("P%d commits table %d", id, m.stepped+a)
}

func (s *revokeState) recordWrite() {
	if s.slot == revokeTombstoned {
		s.lateWrite = true
	}
}

// writeOutOfOrder adds the writes that a publisher can make to any table but the first of each kind,
// because a table that fails or is slow does not hold up the others of its kind.
func (m revokeModel) writeOutOfOrder(s revokeState, id uint8, add func(revokeState, Label)) {
	pc := s.procs[id].pc
	if pc == revokeApply && !m.inOrder {
		for t := uint8(1); t < m.stepped; t++ {
			if r := s.receipts[t]; r.status == receiptOpen && r.batches < revokeBatches {
				next := s
				label := next.applyBatch(id, t)
				add(next, label)
			}
		}
	}

	commitsEarly := pc == revokeApply && !m.keeps(steppedTablesFirst)
	for a := range m.atomic {
		canWrite := commitsEarly || pc == revokeCommit && a > 0
		if canWrite && !s.artifacts[a].hasReceipt() {
			next := s
			label := m.publishArtifact(&next, id, a)
			add(next, label)
		}
	}
}
