package task

import (
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// maxOpenKeys bounds the memory for update_before rows that await their update_after.
const maxOpenKeys = 1 << 20

// pairs follows a changelog in source order, so that rejecting or filtering records never leaves
// half of an update. The halves are an update_before with the old row and an update_after with the
// new one.
//
// An update_before pairs with the update_after that directly follows it, unless that update_after
// has the key of an open update_before. An update_before without such a partner is open until a
// later row has its key.
//
// A record is stuck if it is bad but cannot be rejected, because its other half might still be
// applied. A stuck record fails the run.
type pairs struct {
	previous *record        // the last record, if the next one may be its other half
	open     map[uint64]int // the number of open update_before rows, by the hash of their key
	overflow bool           // open has reached maxOpenKeys, so any key may be open
	seen     bool           // there has been an update_before

	// unordered is set for a query, whose result does not show where its inputs had the records that
	// they rejected. Such a record may have been half of any update.
	unordered bool
	misplaced *record // the first of those records

	output outputState
}

// outputState describes the end of the rows that the sinks have received.
type outputState struct {
	endsOpen bool // the last row is an update_before that is not paired
	removed  bool // records after the last row were removed
}

// unfinished reports whether the outcome of a later record may depend on those so far.
func (p *pairs) unfinished() bool { return p.previous != nil || p.anyOpen() }

// anyOpen reports whether some update_before may still await its other half.
func (p *pairs) anyOpen() bool { return len(p.open) > 0 || p.overflow }

// mayBeOpen reports whether an open update_before may have the given key. The key 0 is unknown, and
// may equal any other.
func (p *pairs) mayBeOpen(key uint64) bool {
	if p.overflow || p.open[key] > 0 || p.open[0] > 0 {
		return true
	}
	return key == 0 && len(p.open) > 0
}

// next pairs a record with the earlier ones, and may change it and the previous one. It returns a
// record that is bad but cannot be rejected, or nil.
func (p *pairs) next(r *record) (stuck *record) {
	// Settle the previous record, which is an update_before or a bad record of unknown kind.
	before := p.previous
	p.previous = nil
	switch {
	case before != nil && before.kind == kindBefore && p.completes(before, r):
		return p.join(before, r)
	case before != nil && before.kind == kindBefore:
		stuck = p.leaveOpen(before)
	case before != nil && r.kind == kindAfter && r.kept() && !p.mayBeOpen(r.key):
		stuck = before // the bad record may be the update_before of a change of key
	}

	// r is not the second half of an adjacent pair.
	switch r.kind {
	case kindBefore:
		p.seen = true
		if !r.filtered {
			p.previous = r
		}
	case kindUnknown:
		if p.unordered && p.misplaced == nil && r.bad() {
			p.misplaced = r.detached()
		}

		// An unreadable record may be the second half of an open update, or the first of a new one.
		if r.bad() && p.anyOpen() {
			return r
		}
		if r.bad() && p.seen {
			p.previous = r
		}
	default:
		r.farHalf = r.kind == kindAfter && p.mayBeOpen(r.key)
		if r.farHalf && r.bad() {
			return r
		}

		// A row that is not rejected closes one open update_before with its key.
		if n := p.open[r.key]; n > 1 && !r.bad() {
			p.open[r.key]--
		} else if n == 1 && !r.bad() {
			delete(p.open, r.key)
		}
	}
	return stuck
}

// completes reports whether r is the other half of the update_before that precedes it.
func (p *pairs) completes(before, r *record) bool {
	sameKey := r.key != 0 && r.key == before.key
	if r.kind != kindAfter {
		return r.kind == kindInsert && sameKey
	}
	return sameKey || !p.mayBeOpen(r.key)
}

// join gives the halves of an adjacent pair the same outcome: if one is rejected, so is the other. It
// returns a stuck record, or nil.
func (p *pairs) join(before, after *record) (stuck *record) {
	before.paired, after.paired = true, true
	switch {
	case after.bad() && before.kept():
		before.err = &format.DataError{Offset: format.Unplaced, Reason: advice.Plain("its update_after is rejected")}
	case before.bad() && after.kept():
		after.err = &format.DataError{Offset: format.Unplaced, Reason: advice.Plain("its update_before is rejected")}
	case after.filtered && before.kept(): // the row leaves the filtered set
		before.kind, before.relabeled = kindDelete, true
	case before.key != after.key: // the halves may be adjacent only because a query's input lost a record
		return p.misplaced
	}
	return nil
}

// leaveOpen records that an update_before has no adjacent partner, unless it is itself removed. It
// returns p.misplaced as stuck, since that record may have been the partner.
func (p *pairs) leaveOpen(before *record) (stuck *record) {
	if !before.kept() {
		return nil
	}

	if p.open == nil {
		p.open = map[uint64]int{}
	}
	if len(p.open) == maxOpenKeys {
		p.overflow = true
	}
	if !p.overflow {
		p.open[before.key]++
	}
	return p.misplaced
}

// end settles the last record when the input has ended. It returns a stuck record, or nil.
func (p *pairs) end() (stuck *record) {
	before := p.previous
	p.previous = nil
	if before == nil {
		return nil
	}
	return p.leaveOpen(before)
}

// separate turns an update_after into an insert where removed records would make it adjacent to an
// unrelated update_before, since a sink would take the two for one update. It returns the state
// after the records.
func (s outputState) separate(records []*record) outputState {
	for _, r := range records {
		if !r.kept() {
			s.removed = true
			continue
		}

		if s.endsOpen && s.removed && r.kind == kindAfter && !r.farHalf {
			r.kind, r.relabeled = kindInsert, true
		}
		s = outputState{endsOpen: r.kind == kindBefore && !r.paired}
	}
	return s
}
