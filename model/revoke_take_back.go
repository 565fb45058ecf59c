package main

import "math/bits"

// abandoning returns the first step of a process that takes the run back.
func (m revokeModel) abandoning() revokePC {
	if m.keeps(readBeforeStopping) {
		return revokeFirstRead
	}
	return m.stopping()
}

// stopping returns the first step that keeps other processes from publishing.
func (m revokeModel) stopping() revokePC {
	if m.stepped > 0 {
		return revokeSuspend
	}
	return revokePutNote
}

// readWrites reads one table, before or after the suspension. If it has writes, the run is finished.
func (m revokeModel) readWrites(s *revokeState, p *revokeProcess, id uint8) Label {
	t := p.table
	if m.hasWrites(s, t) {
		p.jump(m.finishing())
		return say("P%d finds writes in table %d", id, t)
	}

	then := revokeRetractFirst
	if p.pc == revokeFirstRead {
		then = m.stopping()
	}
	p.nextTable(m.stepped+m.atomic, then)
	return say("P%d finds no writes in table %d", id, t)
}

func (m revokeModel) hasWrites(s *revokeState, t uint8) bool {
	if t < m.stepped {
		return s.receipts[t].batches > 0
	}
	return s.artifacts[t-m.stepped] == artifactCommitted
}

// suspend suspends one stepped table, before or after the first one is retracted.
func (m revokeModel) suspend(s *revokeState, p *revokeProcess, id uint8) Label {
	t := p.table
	if s.receipts[t].status == receiptOpen {
		s.receipts[t].status = receiptSuspended
	}

	switch {
	case p.pc == revokeSuspendRest:
		p.nextTable(m.stepped, revokeRetractRest)
	case m.keeps(readAfterSuspension):
		p.nextTable(m.stepped, revokeSecondRead)
	default:
		p.nextTable(m.stepped, revokeRetractFirst)
	}
	return say("P%d suspends table %d", id, t)
}

// retractFirst is the point of no return for a run that has stepped tables. The table can then never be
// completed, so no publisher reaches an atomic table.
func (m revokeModel) retractFirst(s *revokeState, p *revokeProcess, id uint8) Label {
	if !m.keeps(suspensionMadeFinal) {
		p.jump(revokeDeleteStaged)
		return say("P%d leaves the tables suspended", id)
	}

	// Being suspended is not enough. Since the second read, one process may have lifted the suspension
	// and published the whole run, and another may have suspended the table again.
	r := &s.receipts[0]
	gainedWrites := r.batches > 0 && m.keeps(firstRetractedUnwritten)
	if r.status == receiptOpen || gainedWrites {
		p.jump(m.abandoning())
		return say("P%d cannot retract table 0, and starts over", id)
	}

	r.status = receiptRetracted
	if m.stepped > 1 && m.keeps(everyTableRetracted) {
		p.jump(revokeSuspendRest)
	} else {
		p.jump(revokeDeleteStaged)
	}
	return say("P%d retracts table 0", id)
}

// retractRest retracts one table of a run whose retraction has begun. The table's batches, if it has
// any, become the prefix for the next run.
func (m revokeModel) retractRest(s *revokeState, p *revokeProcess, id uint8) Label {
	t := p.table
	if s.receipts[t].status == receiptOpen {
		p.jump(revokeSuspendRest)
		return say("P%d cannot retract table %d", id, t)
	}

	s.receipts[t].status = receiptRetracted
	p.nextTable(m.stepped, revokeDeleteStaged)
	return say("P%d retracts table %d", id, t)
}

// deleteStaged rolls back one prepared transaction of a retracted run. It writes no receipt.
func (m revokeModel) deleteStaged(s *revokeState, p *revokeProcess, id uint8) Label {
	if m.atomic == 0 || !m.keeps(stagedDataDeleted) {
		p.jump(revokeTombstone)
		return say("P%d deletes the spools", id)
	}

	a := p.table
	p.nextTable(m.atomic, revokeTombstone)
	return m.rollBackArtifact(s, id, a)
}

func (m revokeModel) rollBackArtifact(s *revokeState, id, a uint8) Label {
	if s.artifacts[a] != artifactPrepared {
		return say("P%d finds nothing to roll back at table %d", id, m.stepped+a)
	}

	s.artifacts[a] = artifactGone
	return say("P%d rolls back the transaction at table %d", id, m.stepped+a)
}

func (m revokeModel) putNote(s *revokeState, p *revokeProcess, id uint8) Label {
	if m.keeps(artifactsFenced) {
		p.jump(revokeRollBack)
	} else {
		p.jump(revokeReadOutcome)
	}

	if !m.keeps(noteBeforeFence) {
		return say("P%d stores no note", id)
	}
	s.note = true
	return say("P%d stores the note", id)
}

// rollBack is the first half of an artifact's fence.
func (m revokeModel) rollBack(s *revokeState, p *revokeProcess, id uint8) Label {
	a := p.table
	if m.keeps(revokedReceiptInserted) {
		p.pc = revokeInsert
	} else {
		p.nextTable(m.atomic, revokeReadOutcome)
	}
	return m.rollBackArtifact(s, id, a)
}

// insertRevoked is the second half of an artifact's fence.
func (m revokeModel) insertRevoked(s *revokeState, p *revokeProcess, id uint8) Label {
	a := p.table

	// A transaction that was rebuilt since the rollback holds the primary key, even after its process dies.
	if s.artifacts[a] == artifactPrepared {
		if m.keeps(rollbackRepeated) {
			p.pc = revokeRollBack
		}
		return say("P%d is blocked by a transaction at table %d", id, a)
	}

	p.pc = revokeRollBack
	if m.keeps(readAfterFence) {
		p.nextTable(m.atomic, revokeReadOutcome)
	} else {
		p.nextTable(m.atomic, revokeTombstone)
	}

	if s.artifacts[a].hasReceipt() {
		return say("P%d finds a receipt at table %d", id, a)
	}
	s.artifacts[a] = artifactRevoked
	return say("P%d inserts a revoked receipt at table %d", id, a)
}

// readOutcome reads one artifact after the fence, and acts on the result after the last one.
func (m revokeModel) readOutcome(s *revokeState, p *revokeProcess, id uint8) Label {
	a := p.table
	if s.artifacts[a] == artifactCommitted {
		p.seen |= 1 << a
	}

	p.table++
	if p.table < m.atomic {
		return say("P%d reads table %d again", id, a)
	}

	switch bits.OnesCount8(p.seen) {
	case 0:
		p.jump(revokeTombstone)
		return say("P%d reads table %d again, and has found no commit", id, a)
	case int(m.atomic):
		s.reportedFinished = true
		p.jump(revokeIdle)
		return say("P%d reads table %d again, and reports the run as finished", id, a)
	}

	s.reportedLost = true
	p.jump(revokeIdle)
	return say("P%d reads table %d again, and reports the fenced artifacts as lost", id, a)
}
