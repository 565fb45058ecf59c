package main

import (
	"fmt"
	"slices"
	"strings"
)

// Invariants of slotModel.
const (
	CommittedTwice = "a key is committed twice at one sink"
	FalselyTaken   = "a key is reported as taken without a commit"
	ClaimedTwice   = "a tombstoned slot is claimed again, so claims grow without bound"
	ClaimLeaked    = "a claim outlives the abort of its run"
)

// slotModel is one key exported to overlapping sets of sinks by processes with separate state.
type slotModel struct {
	sets     []sinkSet // one per process
	restarts uint8     // runs in addition to each process's first
	without  slotRule
}

type slotRule uint32

const (
	markIfAbsent slotRule = 1 << iota
	markReadBack
	slotJournaled
	claimEverySink
	claimIfAbsent
	claimReadBack
	claimsOrdered
	ownClaimKept
	ownSlotChecked
	claimSuperseded
	tombstoneBeforeSuperseding
	tombstoneReadBack
	tombstoneFreesNext
	foreignClaimBlocks
	claimsReleased
	tombstoneBeforeRelease
	winnerKeepsClaims
)

// sinkSet identifies a set of sinks and its sequence of slots.
type sinkSet uint8

const (
	setA sinkSet = iota
	setB
	setC
	setAB
	setBC
	setCount
)

var (
	setNames = [setCount]string{"{A}", "{B}", "{C}", "{A,B}", "{B,C}"}
	setSinks = [setCount][]sinkSet{{setA}, {setB}, {setC}, {setA, setB}, {setB, setC}}
)

// slotValue is a slot's content. A claim packs the sequence and the slot that it names; a commit
// mark holds its run's number.
type slotValue uint8

const (
	emptySlot slotValue = 0
	tombstone slotValue = 1
	commitBit slotValue = 1 << 6
	claimBit  slotValue = 1 << 7
)

func claimOn(set sinkSet, slot uint8) slotValue {
	return claimBit | slotValue(set)<<4 | slotValue(slot)
}

func (v slotValue) isClaim() bool            { return v >= claimBit }
func (v slotValue) isCommit() bool           { return v >= commitBit && v < claimBit }
func (v slotValue) target() (sinkSet, uint8) { return sinkSet(v >> 4 & 7), uint8(v & 15) }

// putIfAbsent writes and reads back. One step models both because a written slot never changes.
func (v *slotValue) putIfAbsent(value slotValue) slotValue {
	if *v == emptySlot {
		*v = value
	}
	return *v
}

func (v slotValue) String() string {
	switch {
	case v.isClaim():
		set, slot := v.target()
		return fmt.Sprintf("claim(%s/%d)", setNames[set], slot)
	case v.isCommit():
		return fmt.Sprintf("commit(%d)", v&^commitBit)
	case v == tombstone:
		return "tombstone"
	}
	return "empty"
}

type sequence [16]slotValue

// last returns the last occupied slot's content and the number of the slot after it.
func (q *sequence) last() (value slotValue, next uint8) {
	for ; q[next] != emptySlot; next++ {
		value = q[next]
	}
	return value, next
}

type slotPC uint8

const (
	slotRead slotPC = iota
	slotCheckOwn
	slotAdvance
	slotClaim
	slotMark
	slotFindClaims
	slotFence
	slotRelease
	slotRestart
	slotCommitted
	slotTaken
	slotBlocked // by a claim whose slot the process cannot read
)

type slotProcess struct {
	pc      slotPC
	run     uint8 // how often the process has started a new run
	begun   bool
	slot    uint8     // journaled in begun
	claimed uint8     // number of sinks claimed
	last    slotValue // as last read from the sequence being advanced
	free    uint8     // the slot after last
	release [2]uint8  // by sink, the slot after a claim to release, or zero
	then    slotPC    // follows the abort
}

type slotState struct {
	sequences [setCount]sequence
	procs     [4]slotProcess
	restarts  uint8
	claims    uint8
	lost      bool // a multi-sink run has lost its state
}

func (m slotModel) keeps(rule slotRule) bool          { return m.without&rule == 0 }
func (m slotModel) processes() int                    { return len(m.sets) }
func (m slotModel) finished(s *slotState, i int) bool { return s.procs[i].pc >= slotCommitted }
func (m slotModel) size() Size                        { return systemSize[slotState]("slot", m) }

// inBounds also limits claims, to keep mutations finite. Only a violation of ClaimedTwice can
// exceed two claims per run.
func (m slotModel) inBounds(s *slotState) bool {
	return s.restarts <= m.restarts && s.claims <= 2*(uint8(len(m.sets))+m.restarts)+1
}

// afterClaims returns process i once it has begun its run and claimed that many sinks.
func (m slotModel) afterClaims(p slotProcess, i int, claimed uint8) slotProcess {
	p = slotProcess{run: p.run, begun: true, slot: p.slot, claimed: claimed}
	sinks := uint8(len(setSinks[m.sets[i]]))
	if sinks == 1 || claimed == sinks || claimed == 1 && !m.keeps(claimEverySink) {
		p.pc, p.claimed = slotMark, 0
	}
	return p
}

// advancing returns the sequence that process i works on: its own, then that of each sink.
func (m slotModel) advancing(s *slotState, i int) *sequence {
	p, sinks := s.procs[i], setSinks[m.sets[i]]
	switch {
	case !p.begun:
		return &s.sequences[m.sets[i]]
	case i == 0 && !m.keeps(claimsOrdered):
		return &s.sequences[sinks[len(sinks)-1-int(p.claimed)]]
	}
	return &s.sequences[sinks[p.claimed]]
}

func (m slotModel) step(s *slotState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	switch p.pc {
	case slotRead:
		p.last, p.free = m.advancing(s, i).last()
		switch {
		case !p.begun:
			p.pc = slotAdvance
			return say("P%d reads the last slot of its own sequence", id)
		case p.last == claimOn(m.sets[i], p.slot) && m.keeps(ownClaimKept):
			*p = m.afterClaims(*p, i, p.claimed+1)
			return say("P%d finds a claim that names its slot", id)
		}
		p.pc = slotCheckOwn
		return say("P%d reads the last slot at its sink %d", id, p.claimed)
	case slotCheckOwn:
		p.pc = slotAdvance
		if m.keeps(ownSlotChecked) && s.sequences[m.sets[i]][p.slot] != emptySlot {
			*p = slotProcess{pc: slotMark, run: p.run, begun: true, slot: p.slot}
			return say("P%d finds its slot occupied and stops claiming", id)
		}
		return say("P%d continues claiming", id)
	case slotAdvance:
		return m.advance(s, i)
	case slotClaim:
		return m.claim(s, i)
	case slotMark:
		return m.mark(s, i)
	case slotFindClaims, slotFence, slotRelease:
		return m.abort(s, i)
	}
	*p = slotProcess{run: p.run + 1}
	s.restarts++
	return say("P%d starts a new run", id)
}

// advance determines from the last slot whether the key is taken or the next slot is free.
func (m slotModel) advance(s *slotState, i int) Label {
	p, id := &s.procs[i], uint8(i)
	value, label := p.last, say("P%d chooses slot %d", id, p.free)
	if set, _ := value.target(); value.isClaim() && !slices.Contains(setSinks[m.sets[i]], setSinks[set][0]) {
		if m.keeps(foreignClaimBlocks) {
			*p = m.aborting(*p, i, slotBlocked)
			return say("P%d is blocked by a claim that names a slot at another sink", id)
		}
		value = tombstone
	}
	if value.isClaim() && m.keeps(claimSuperseded) {
		set, slot := value.target()
		if m.keeps(tombstoneBeforeSuperseding) {
			s.sequences[set][slot].putIfAbsent(tombstone)
			label = say("P%d tombstones the claimed slot and chooses slot %d", id, p.free)
		}
		value = s.sequences[set][slot]
		if !m.keeps(tombstoneReadBack) {
			value = tombstone
		}
	}
	if p.last == tombstone && !m.keeps(tombstoneFreesNext) {
		p.free--
	}
	switch {
	case value.isCommit() || value.isClaim():
		*p = m.aborting(*p, i, slotTaken)
		return say("P%d finds the key taken", id)
	case p.begun:
		p.pc, p.last = slotClaim, emptySlot
	default:
		p.slot = p.free
		*p = m.afterClaims(*p, i, 0)
	}
	return label
}

func (m slotModel) claim(s *slotState, i int) Label {
	p := &s.procs[i]
	label := say("P%d puts a claim in slot %d at its sink %d", uint8(i), p.free, p.claimed)
	if slot := &m.advancing(s, i)[p.free]; *slot == emptySlot || !m.keeps(claimIfAbsent) {
		*slot = claimOn(m.sets[i], p.slot)
		s.claims++
	}
	if !m.keeps(claimReadBack) {
		p.claimed++
	}
	*p = m.afterClaims(*p, i, p.claimed)
	return label
}

func (m slotModel) mark(s *slotState, i int) Label {
	p, own := &s.procs[i], &s.sequences[m.sets[i]]
	if last, next := own.last(); last == tombstone && !m.keeps(slotJournaled) {
		p.slot = next
	}
	slot, mark := p.slot, commitBit|slotValue(p.run<<2|uint8(i))
	if !m.keeps(markIfAbsent) {
		own[slot] = mark
	}
	switch value := own[slot].putIfAbsent(mark); {
	case value == mark || !m.keeps(markReadBack):
		*p = slotProcess{pc: slotCommitted}
		return say("P%d puts its mark in slot %d and commits", uint8(i), slot)
	case value.isCommit():
		*p = slotProcess{pc: slotTaken}
	default:
		*p = m.aborting(*p, i, slotRestart)
	}
	return say("P%d has lost slot %d and aborts", uint8(i), slot)
}

// aborting returns process i as it starts to abort its run, if it has one.
func (m slotModel) aborting(p slotProcess, i int, then slotPC) slotProcess {
	if !p.begun || len(setSinks[m.sets[i]]) == 1 || !m.keeps(claimsReleased) {
		return p.ended(then)
	}
	return slotProcess{pc: slotFindClaims, run: p.run, begun: true, slot: p.slot, then: then}
}

func (p slotProcess) ended(then slotPC) slotProcess {
	if then == slotRestart {
		return slotProcess{pc: then, run: p.run}
	}
	return slotProcess{pc: then}
}

// abort finds the run's claims, tombstones the slot that they name and releases them.
func (m slotModel) abort(s *slotState, i int) (label Label) {
	p := &s.procs[i]
	id := uint8(i)
	set := m.sets[i]
	switch p.pc {
	case slotFindClaims:
		for n, sink := range setSinks[set] {
			if last, next := s.sequences[sink].last(); last == claimOn(set, p.slot) {
				p.release[n] = next
			}
		}
		p.pc, label = slotFence, say("P%d looks for its claims", id)
	case slotFence:
		own := &s.sequences[set][p.slot]
		if m.keeps(tombstoneBeforeRelease) {
			own.putIfAbsent(tombstone)
		}
		if own.isCommit() && m.keeps(winnerKeepsClaims) {
			p.release = [2]uint8{}
		}
		p.pc, label = slotRelease, say("P%d fences its slot", id)
	default:
		n := slices.IndexFunc(p.release[:], func(slot uint8) bool { return slot != 0 })
		s.sequences[setSinks[set][n]][p.release[n]].putIfAbsent(tombstone)
		p.release[n], label = 0, say("P%d releases the claim at its sink %d", id, uint8(n))
	}
	if p.release == [2]uint8{} {
		*p = p.ended(p.then)
	}
	return label
}

// leaked reports whether a claim has neither a commit nor a run that will release it.
func (m slotModel) leaked(s *slotState, claim slotValue) bool {
	for i, set := range m.sets {
		if p := s.procs[i]; p.begun && claim == claimOn(set, p.slot) {
			return false
		}
	}
	set, slot := claim.target()
	return !s.lost && !s.sequences[set][slot].isCommit()
}

func (m slotModel) faults(s slotState, add func(slotState, Label)) {
	for i, set := range m.sets {
		p, next := s.procs[i], s
		if !p.begun {
			continue
		}
		next.procs[i] = m.afterClaims(p, i, 0)
		add(next, say("P%d crashes and resumes", uint8(i)))
		next.procs[i] = m.aborting(p, i, slotRestart)
		add(next, say("P%d starts to abort", uint8(i)))
		next.procs[i], next.lost = p.ended(slotRestart), s.lost || len(setSinks[set]) > 1
		add(next, say("P%d loses its state", uint8(i)))
		next = s
		next.sequences[set][p.slot].putIfAbsent(tombstone)
		add(next, say("P%d stalls and abandon tombstones its slot", uint8(i)))
	}
}

func (m slotModel) violations(s *slotState) []string {
	var commits [setCount]int
	for i, set := range m.sets {
		if s.procs[i].pc == slotCommitted {
			for _, sink := range setSinks[set] {
				commits[sink]++
			}
		}
	}
	var falselyTaken, claimedTwice, leaked bool
	for i, set := range m.sets {
		committed := slices.ContainsFunc(setSinks[set], func(sink sinkSet) bool { return commits[sink] > 0 })
		falselyTaken = falselyTaken || s.procs[i].pc == slotTaken && !committed
	}
	for sink := range setAB {
		q := &s.sequences[sink]
		last, next := q.last()
		claimedTwice = claimedTwice || last.isClaim() && slices.Contains(q[:next-1], last)
		leaked = leaked || last.isClaim() && m.leaked(s, last)
	}
	names := appendIf(nil, slices.Max(commits[:]) > 1, CommittedTwice)
	names = appendIf(names, falselyTaken, FalselyTaken)
	names = appendIf(names, leaked, ClaimLeaked)
	return appendIf(names, claimedTwice, ClaimedTwice)
}

func (m slotModel) Show(s slotState) string {
	var parts []string
	for set, q := range s.sequences {
		if _, next := q.last(); next > 0 {
			parts = append(parts, fmt.Sprintf("%s: %v", setNames[set], q[:next]))
		}
	}
	return strings.Join(parts, ", ")
}

func (m slotModel) String() string {
	var names []string
	for _, set := range m.sets {
		names = append(names, setNames[set])
	}
	return fmt.Sprintf("sets %s, restarts %d", strings.Join(names, " "), m.restarts)
}
