package main

import (
	"cmp"
	"fmt"
	"slices"
)

// The invariants of copyModel.
const (
	CopyInexact  = "a complete table differs from the source at its position"
	CopyCollides = "a unique index rejects a step"
)

// The values of rows before the first write.
const (
	staleValue  = 1
	firstValue  = 2
	secondValue = 3
)

// copyModel is a job that copies one table to a mirror in steps, while an application writes to it.
// Each transition of the job is one durable write, which any process can make. A crash that keeps the
// spool therefore needs no transition of its own.
type copyModel struct {
	stale   bool // the mirror starts with rows
	unique  bool // it has a unique index on the small value; such a mirror must start empty
	writes  uint8
	losses  uint8 // of hosts
	without copyRule
}

// stepStatus says how far the step of the last mark has come.
type stepStatus uint8

const (
	stepEnded   stepStatus = iota
	stepDecided            // it has a mark and a spool
	stepLost               // only a process that seems dead has its spool
	stepFenced             // its receipt forbids applying it
	stepApplied            // its receipt has committed with its rows
)

type copyState struct {
	source   copySource
	mirror   copyTable
	progress copyProgress // of the last step that has ended

	status stepStatus
	step   copyStep // zero once it has ended

	losses   uint8
	unfenced copySpool // of a retracted step that has no receipt, so that its process can still apply it
}

func (m copyModel) keeps(rule copyRule) bool { return m.without&rule == 0 }

func (m copyModel) size() Size {
	mirror := "empty"
	if m.stale {
		mirror = "stale"
	}

	bounds := fmt.Sprintf("%s mirror, writes %d, losses %d", mirror, m.writes, m.losses)
	if m.unique {
		bounds += ", unique index"
	}
	return Size{"copy", bounds, func(b Bounds) Result { return Explore[copyState](m, b) }}
}

// Init gives the source two rows. A stale mirror has one of them with other values, and a third.
func (m copyModel) Init() (s copyState) {
	s.source.acknowledged = copyTable{0: {firstValue, firstValue}, 1: {secondValue, secondValue}}
	s.source.pages = [copyKeys]uint8{0: 1, 1: 2}

	if m.stale {
		old := copyRow{staleValue, staleValue}
		s.mirror = copyTable{1: old, 2: old}
	}
	return s
}

func (m copyModel) Next(s copyState, edges []Edge[copyState]) []Edge[copyState] {
	edges = m.faults(s, edges)
	if s.status != stepEnded {
		label := m.settle(&s)
		return append(edges, Edge[copyState]{To: s, Label: label})
	}

	m.eachStep(&s, func(step copyStep, label Label) {
		next := s
		next.status = stepDecided
		next.step = step
		edges = append(edges, Edge[copyState]{To: next, Label: label})
	})
	return edges
}

// settle takes the last mark's step one write further.
func (m copyModel) settle(s *copyState) Label {
	switch {
	case s.status == stepDecided:
		s.commit()
		return say("the step is applied")
	case s.status == stepApplied:
		s.progress = s.step.progress
		s.source.acknowledge(s.step.position)
		s.endStep()
		return say("the step ends, and the log is acknowledged")
	case s.status == stepLost && m.keeps(lostStepFenced):
		if !m.keeps(loadersFenced) {
			s.unfenced = s.loaderRows()
		}
		s.status = stepFenced
		s.step.spool = copySpool{}
		return say("another host fences the step")
	}

	s.unfenced = cmp.Or(s.step.spool, s.unfenced)
	if !m.keeps(progressRetracted) {
		s.progress = s.step.progress
	}
	s.endStep()
	return say("the step's mark is replaced by a tombstone")
}

func (s *copyState) commit() {
	s.step.spool.applyTo(&s.mirror)
	s.step.spool = copySpool{}
	s.status = stepApplied
}

// loaderRows returns the rows that further transactions can commit before the step's own: those of a
// slice, other than the first, that the step's changes leave alone.
func (s *copyState) loaderRows() (rows copySpool) {
	if s.progress.phase != copyReading {
		return rows
	}

	for key, copied := range s.step.spool.fromSnapshot {
		changesRow := func(c copyChange) bool {
			hasKey := c.key == copied.key || c.oldKey == copied.key
			return c.kind == tableTruncated || c.kind != 0 && hasKey
		}
		if !slices.ContainsFunc(s.step.spool.logged[:], changesRow) {
			rows.fromSnapshot[key] = copied
		}
	}
	return rows
}

func (s *copyState) endStep() {
	s.step = copyStep{}
	s.status = stepEnded
}

// faults appends what the application, a lost host and a late process can do.
func (m copyModel) faults(s copyState, edges []Edge[copyState]) []Edge[copyState] {
	add := func(label Label, change func(next *copyState)) {
		edges = append(edges, Edge[copyState]{To: s, Label: label, Fault: true})
		change(&edges[len(edges)-1].To)
	}

	// A step sees only its snapshot, so a write during a step is the same as one right after it.
	if s.status == stepEnded && s.source.writes < m.writes {
		s.source.eachWrite(m.unique, func(source copySource, label Label) {
			add(label, func(next *copyState) { next.source = source })
		})
	}

	if s.status == stepDecided && s.losses < m.losses {
		add(say("the step's host vanishes"), func(next *copyState) {
			next.status = stepLost
			next.losses++
		})
	}
	if rows := s.loaderRows(); rows != (copySpool{}) && !m.unique {
		add(say("the step's loaders commit"), func(next *copyState) { rows.applyTo(&next.mirror) })
	}
	if s.status == stepLost {
		add(say("the step's process wakes up and applies it"), (*copyState).commit)
	}
	if s.unfenced != (copySpool{}) {
		add(say("the process of the retracted step wakes up and applies it"), func(next *copyState) {
			next.unfenced.applyTo(&next.mirror)
			next.unfenced = copySpool{}
		})
	}
	return edges
}

// Broken checks that a decided step can be applied, and compares the mirror with the source at the
// position of the last applied one.
func (m copyModel) Broken(s copyState) []string {
	if m.unique && s.step.spool.collidesIn(s.mirror) {
		return []string{CopyCollides}
	}

	last := copyStep{progress: s.progress}
	if s.status == stepApplied {
		last = s.step
	}

	if last.progress.phase == copyComplete && s.mirror != s.source.at(last.position) {
		return []string{CopyInexact}
	}
	return nil
}

// Out reports whether the table is complete and current.
func (m copyModel) Out(s copyState) bool {
	return s.status == stepEnded && s.progress.phase == copyComplete && s.source.end == 0
}

func (m copyModel) Show(s copyState) string {
	return fmt.Sprintf("mirror %v, source at the last mark %v", s.mirror, s.source.at(s.step.position))
}
