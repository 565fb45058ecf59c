package main

import "slices"

type copyPhase uint8

const (
	copyWaiting copyPhase = iota
	copySweeping
	copyReading
	copyComplete
)

// copyProgress is what a mark stores about the copy.
type copyProgress struct {
	phase copyPhase
	swept uint8 // the first key that the sweep has not passed

	next, last uint8 // the pages that remain; next is 0 until they are measured
	file       uint8 // to which they belong
}

// measure makes all pages of the table's current file remain.
func (p *copyProgress) measure(source *copySource) {
	p.next = 1
	p.last = slices.Max(source.pages[:])
	p.file = source.file
}

// copySpool is what a step applies to the mirror in one transaction.
type copySpool struct {
	logged       [maxCopyWrites]copyChange
	fromSnapshot [copyKeys]copyChange // by key; these follow the logged changes
}

// put adds a row from the snapshot, or a delete for the zero row.
func (s *copySpool) put(key uint8, row copyRow) {
	s.fromSnapshot[key] = copyChange{kind: rowWritten, oldKey: key, key: key, row: row}
	if !row.exists() {
		s.fromSnapshot[key].kind = rowDeleted
	}
}

func (s *copySpool) applyTo(mirror *copyTable) {
	for _, c := range s.logged {
		mirror.apply(c)
	}
	for _, c := range s.fromSnapshot {
		mirror.apply(c)
	}
}

// collidesIn reports whether any of the changes gives a mirror a duplicate.
func (s *copySpool) collidesIn(mirror copyTable) bool {
	for _, c := range slices.Concat(s.logged[:], s.fromSnapshot[:]) {
		mirror.apply(c)
		if mirror.hasDuplicate() {
			return true
		}
	}
	return false
}

// copyStep is a run: its mark and its spool.
type copyStep struct {
	position uint8
	progress copyProgress
	spool    copySpool
}

// eachStep visits the steps that a process can decide with a snapshot of the source as it is now.
func (m copyModel) eachStep(s *copyState, visit func(copyStep, Label)) {
	end := s.source.end
	for position := min(1, end); position <= end; position++ {
		step := m.readWindow(s, position)
		isAhead := position < end && step.spool.fromSnapshot != [copyKeys]copyChange{}
		if isAhead && m.unique && m.keeps(uniqueNeverAhead) {
			continue
		}

		if position > 0 { // even at the snapshot, other tables may fill the step
			visit(step, say("a step reads only changes, %d of %d", position, end))
		}
		if position < end && m.keeps(advancesAtSnapshot) {
			continue
		}

		switch s.progress.phase {
		case copyWaiting:
			visit(m.begin(s, step), say("a step skips %d of %d changes and begins the copy", position, end))
		case copySweeping:
			visit(sweepKey(s, step, s.source.at(end)), say("a step reads %d of %d changes and sweeps a key", position, end))
			visit(sweepKey(s, step, copyTable{}), say("a step reads %d of %d changes and sweeps a key that it fails to match", position, end))
		case copyReading:
			visit(m.readSlice(s, step), say("a step reads %d of %d changes and a slice", position, end))
		}
	}
}

// readWindow returns a step that has the changes up to a position.
func (m copyModel) readWindow(s *copyState, position uint8) copyStep {
	step := copyStep{position: position, progress: s.progress}
	if s.progress.phase == copyWaiting {
		return step
	}

	snapshot := s.source.at(s.source.end)
	rereads := s.progress.phase != copyComplete && m.keeps(omittedReread)
	for i, c := range s.source.log[:position] {
		if rereads && c.omitsValue() {
			c = copyChange{kind: rowDeleted, oldKey: c.oldKey, key: c.key}
			if row := snapshot[c.key]; row.exists() {
				step.spool.put(c.key, row)
			}
		}
		step.spool.logged[i] = c
	}
	return step
}

// begin makes a step the copy's first. That reads a slice, unless the mirror needs a sweep.
func (m copyModel) begin(s *copyState, step copyStep) copyStep {
	if s.mirror == (copyTable{}) || !m.keeps(mirrorSwept) {
		step.progress.phase = copyReading
		return m.readSlice(s, step)
	}

	step.progress.phase = copySweeping
	if !m.keeps(measuredAfterSweep) {
		step.progress.measure(&s.source)
	}
	return step
}

// sweepKey makes a step delete the mirror's next key, unless that is among the rows found at the source.
// It sees the mirror without the step's own changes.
func sweepKey(s *copyState, step copyStep, found copyTable) copyStep {
	p := &step.progress
	if distance := slices.IndexFunc(s.mirror[p.swept:], copyRow.exists); distance >= 0 {
		key := p.swept + uint8(distance)
		if !found[key].exists() {
			step.spool.put(key, copyRow{})
		}
		p.swept = key + 1
	}

	if !slices.ContainsFunc(s.mirror[p.swept:], copyRow.exists) {
		p.phase = copyReading
		p.swept = 0
	}
	return step
}

// readSlice adds the rows of the next page to a step.
func (m copyModel) readSlice(s *copyState, step copyStep) copyStep {
	p := &step.progress
	restarts := p.file != s.source.file && m.keeps(rewriteRestarts)
	if p.next == 0 || restarts {
		p.measure(&s.source)
	}

	for key, row := range s.source.at(s.source.end) {
		if s.source.pages[key] == p.next {
			step.spool.put(uint8(key), row)
		}
	}

	p.next++
	if p.next > p.last {
		*p = copyProgress{phase: copyComplete}
	}
	return step
}
