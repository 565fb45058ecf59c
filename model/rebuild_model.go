package main

import "fmt"

// Invariants of rebuildModel.
const (
	DeliveredTwice = "a file is delivered twice"
	NeverDelivered = "a run finishes without delivering its file"
	NeedlessLoss   = "exit 4 for a file that could have been rebuilt"
)

// rebuildModel is one file of a committed run. The mark names copy 0, so an empty journal is that
// of a process that has just adopted the run. A consumer may remove the published file at any time.
type rebuildModel struct {
	procs    int
	shared   bool  // the processes use one journal
	wipes    bool  // a journal may be lost, any number of times
	damages  uint8 // staged copies that may be damaged or deleted
	rebuilds uint8 // new copies that may be staged
	without  rebuildRule
}

type rebuildRule uint8

const (
	proofRequired rebuildRule = 1 << iota
	copyElected
	noteFollowed
	recordBeforeAbort
	supersededAborted
	abortedOnResume
	sweepAfterPublish
)

type copyStatus uint8

const (
	copyStaged  copyStatus = iota
	copyDamaged            // still in progress and impossible to publish: the proof
	copyGone               // published, aborted or deleted
)

type rebuildJournal struct {
	current    uint8
	superseded uint16 // one bit per copy
	finished   bool
}

type rebuildPC uint8

const (
	rebuildOpen rebuildPC = iota
	rebuildAbortOld
	rebuildInspect
	rebuildPublish
	rebuildCheckName
	rebuildReadNote
	rebuildStage
	rebuildElect
	rebuildRecord
	rebuildFinish
	rebuildSweep
	rebuildDone
	rebuildLost
)

type rebuildProcess struct {
	pc          rebuildPC
	view        rebuildJournal
	proof       bool
	replacement uint8
}

type rebuildState struct {
	copies                        [10]copyStatus // those up to rebuilds exist
	notes                         [10]uint8      // each copy's elected replacement, or 0
	rebuilds, damages, deliveries uint8
	visible                       bool
	removed                       bool // a third party removed a staged copy or the published file
	journals                      [3]rebuildJournal
	procs                         [3]rebuildProcess
}

func (m rebuildModel) keeps(rule rebuildRule) bool          { return m.without&rule == 0 }
func (m rebuildModel) processes() int                       { return m.procs }
func (m rebuildModel) finished(s *rebuildState, i int) bool { return s.procs[i].pc >= rebuildDone }
func (m rebuildModel) size() Size                           { return systemSize[rebuildState]("rebuild", m) }

func (m rebuildModel) inBounds(s *rebuildState) bool {
	return s.rebuilds <= m.rebuilds && s.damages <= m.damages
}

func (m rebuildModel) journal(s *rebuildState, i int) *rebuildJournal {
	if m.shared {
		i = 0
	}
	return &s.journals[i]
}

// record updates the journal of process i, unless it has changed since the process read it.
func (m rebuildModel) record(s *rebuildState, i int, next rebuildJournal, then rebuildPC, format string) Label {
	p, journal := &s.procs[i], m.journal(s, i)
	if *journal != p.view {
		*p = rebuildProcess{}
		return say("P%d is fenced by the journal", uint8(i))
	}
	*journal, *p = next, rebuildProcess{pc: then, view: next}
	return say(format, uint8(i))
}

// abort removes the copies whose bits are set.
func (s *rebuildState) abort(copies uint16) {
	for c := range s.rebuilds + 1 {
		if copies&(1<<c) != 0 {
			s.copies[c] = copyGone
		}
	}
}

func (m rebuildModel) step(s *rebuildState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	current := p.view.current
	switch p.pc {
	case rebuildOpen:
		return m.open(s, i)
	case rebuildAbortOld:
		p.pc = rebuildInspect
		if !m.keeps(supersededAborted) {
			return say("P%d keeps superseded copies", id)
		}
		s.abort(p.view.superseded)
		return say("P%d aborts superseded copies", id)
	case rebuildInspect:
		p.pc, p.proof = rebuildCheckName, s.copies[current] == copyDamaged
		if s.copies[current] == copyStaged {
			p.pc = rebuildPublish
		}
		return say("P%d inspects copy %d", id, current)
	case rebuildPublish:
		p.pc = rebuildInspect
		if s.visible {
			p.pc = rebuildFinish
		} else if s.copies[current] == copyStaged {
			s.copies[current], s.visible = copyGone, true
			s.deliveries++
			return say("P%d publishes copy %d", id, current)
		}
		return say("P%d cannot publish copy %d", id, current)
	case rebuildCheckName:
		p.pc = rebuildReadNote
		if s.visible {
			p.pc = rebuildFinish
		}
		return say("P%d checks the final name", id)
	case rebuildFinish:
		return m.record(s, i, rebuildJournal{finished: true}, rebuildSweep, "P%d journals finished")
	case rebuildSweep:
		s.abort(^uint16(0))
		*p = rebuildProcess{pc: rebuildDone}
		return say("P%d sweeps and exits 0", id)
	}
	return m.replace(s, i)
}

func (m rebuildModel) open(s *rebuildState, i int) Label {
	p := &s.procs[i]
	p.view, p.pc = *m.journal(s, i), rebuildInspect
	if p.view.finished {
		p.pc = rebuildSweep
	} else if p.view.superseded != 0 && m.keeps(abortedOnResume) {
		p.pc = rebuildAbortOld
	}
	if !m.keeps(sweepAfterPublish) {
		s.abort(^(1 << p.view.current))
	}
	return say("P%d resumes or adopts the run with copy %d", uint8(i), p.view.current)
}

// replace takes the next step for a copy that is neither staged nor at its final name.
func (m rebuildModel) replace(s *rebuildState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	lost := p.view.current
	switch p.pc {
	case rebuildReadNote:
		if s.notes[lost] != 0 && m.keeps(noteFollowed) {
			p.pc = rebuildRecord
			p.replacement = s.notes[lost]
			p.proof = false
			return say("P%d follows the note to copy %d", id, p.replacement)
		}
		if !p.proof && m.keeps(proofRequired) {
			*p = rebuildProcess{pc: rebuildLost}
			return say("P%d has no proof and exits 4", id)
		}
		p.pc, p.proof = rebuildStage, false
		return say("P%d decides to rebuild", id)
	case rebuildStage:
		s.rebuilds++
		p.pc = rebuildElect
		p.replacement = s.rebuilds
		if !m.keeps(copyElected) {
			p.pc = rebuildRecord
		}
		if !m.keeps(recordBeforeAbort) {
			s.abort(1 << lost)
		}
		return say("P%d stages copy %d", id, p.replacement)
	case rebuildElect:
		if s.notes[lost] == 0 {
			s.notes[lost] = p.replacement
		}
		p.pc, p.replacement = rebuildRecord, s.notes[lost]
		return say("P%d puts the note and reads back copy %d", id, p.replacement)
	}
	next := rebuildJournal{current: p.replacement, superseded: p.view.superseded | 1<<lost}
	return m.record(s, i, next, rebuildAbortOld, "P%d journals restaged")
}

func (m rebuildModel) faults(s rebuildState, add func(rebuildState, Label)) {
	for i := range m.procs {
		next := s
		next.procs[i] = rebuildProcess{}
		add(next, say("P%d is restarted", uint8(i)))
		if m.wipes {
			*m.journal(&next, i) = rebuildJournal{}
			add(next, say("P%d is restarted without its state", uint8(i)))
		}
	}
	for c := range s.rebuilds + 1 {
		if s.copies[c] == copyGone {
			continue
		}
		next := s
		next.damages++
		if s.copies[c] == copyStaged {
			next.copies[c] = copyDamaged
			add(next, say("copy %d is damaged", c))
		}
		next.copies[c], next.removed = copyGone, true
		add(next, say("a third party deletes copy %d", c))
	}
	if s.visible {
		s.visible, s.removed = false, true
		add(s, say("a consumer removes the published file"))
	}
}

func (m rebuildModel) violations(s *rebuildState) []string {
	var done, lost bool
	for _, p := range s.procs {
		done, lost = done || p.pc == rebuildDone, lost || p.pc == rebuildLost
	}
	names := appendIf(nil, s.deliveries > 1, DeliveredTwice)
	names = appendIf(names, done && s.deliveries == 0, NeverDelivered)
	return appendIf(names, lost && !s.removed, NeedlessLoss)
}

func (m rebuildModel) Show(s rebuildState) string {
	return fmt.Sprintf("deliveries %d, notes %v, journals %+v", s.deliveries, s.notes[:s.rebuilds+1], s.journals[:m.procs])
}

func (m rebuildModel) String() string {
	text := fmt.Sprintf("processes %d, damages %d, rebuilds %d", m.procs, m.damages, m.rebuilds)
	if m.shared {
		text += ", shared state"
	}
	if m.wipes {
		text += ", state loss"
	}
	return text
}
