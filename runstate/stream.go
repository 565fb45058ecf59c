package runstate

import (
	"encoding/json"
	"fmt"
	"slices"
)

// A run that exports many tables has a stream for each, numbered from 1. Begun.Sinks then starts with
// the run's own sinks, which are in stream 0: the roots, and perhaps the one for rejects. A root receives
// no rows; it stores the commit records and the manifest that lists all tables. Each stream's sinks
// follow, one under each root and in the same order. A unit belongs to one stream.
//
// In any other run, everything is in stream 0.

// Stream is one table of a run.
type Stream struct {
	Table    string          `json:"table"`
	Plan     json.RawMessage `json:"plan"` // as in Begun, for this table alone
	Columns  []Column        `json:"columns"`
	Position *Position       `json:"position,omitempty"`
}

// OwnSinks returns the sinks of stream 0, which are those of the run's plan.
func (b *Begun) OwnSinks() []SinkID {
	if i := slices.IndexFunc(b.Sinks, func(id SinkID) bool { return id.Stream > 0 }); i >= 0 {
		return b.Sinks[:i:i]
	}
	return b.Sinks
}

// RootOf returns the index of the root that a table's sink is under. Any other sink is its own root.
func (b *Begun) RootOf(sink int) int {
	if b.Sinks[sink].Stream == 0 {
		return sink
	}
	own := len(b.OwnSinks())
	return (sink - own) % ((len(b.Sinks) - own) / len(b.Streams))
}

// SinksOf returns the indexes of the sinks that a stream writes to, with the one for rejects last.
func (b *Begun) SinksOf(stream int) (sinks []int) {
	own := b.OwnSinks()
	roots, first := len(own), 0
	if own[roots-1].Rejects {
		roots--
	}
	if stream > 0 {
		first = len(own) + (stream-1)*roots
	}
	for i := range roots {
		sinks = append(sinks, first+i)
	}
	if roots < len(own) {
		sinks = append(sinks, roots)
	}
	return sinks
}

// streamOf returns the stream of a unit.
func (b *Begun) streamOf(u Unit) int {
	switch {
	case len(u.Ranges) > 0:
		return b.Splits[u.Ranges[0].Split].Stream
	case len(u.Handles) > 0:
		return b.Sinks[u.Handles[0].Sink].Stream
	}
	return 0
}

// checkStreams verifies the layout that is described above.
func checkStreams(b *Begun) error {
	roots := slices.IndexFunc(b.Sinks, func(id SinkID) bool { return id.Rejects || id.Stream > 0 })
	if roots < 0 {
		roots = len(b.Sinks)
	}
	members := b.Sinks[len(b.OwnSinks()):]
	if len(members) != roots*len(b.Streams) {
		return fmt.Errorf("%d tables under %d roots have %d sinks", len(b.Streams), roots, len(members))
	}
	for i, id := range members {
		if id.Rejects || id.Stream != i/roots+1 {
			return fmt.Errorf("sink %s is out of order", id.To)
		}
	}
	last := min(1, len(b.Streams))
	for i, split := range b.Splits {
		if split.Stream < last || split.Stream > len(b.Streams) {
			return fmt.Errorf("split %d is of stream %d", i, split.Stream)
		}
		last = split.Stream
	}
	return nil
}

// checkSinks verifies that a unit has handles only at its stream's sinks, and at all those for rows if
// it has rows. Without rows it has them at all or none, except that a table's partitioned sinks have no
// place for an empty file.
func (s *State) checkSinks(u *Unit, has map[int]bool) error {
	b := s.Begun
	stream := b.streamOf(*u)
	if slices.ContainsFunc(u.Ranges, func(r Range) bool { return b.Splits[r.Split].Stream != stream }) || stream == 0 && len(b.Streams) > 0 {
		return fmt.Errorf("a unit does not belong to exactly one table")
	}
	var rowSinks, withRows, withRejects int
	for _, i := range b.SinksOf(stream) {
		switch {
		case !b.Sinks[i].Rejects:
			rowSinks++
			if has[i] {
				withRows++
			}
		case has[i]:
			withRejects++
		}
	}
	if own := b.OwnSinks(); u.Rejected > 0 && !own[len(own)-1].Rejects {
		return fmt.Errorf("a unit has %d rejected records, but the run has no rejects sink", u.Rejected)
	}
	needsAll := u.Rows > 0 || withRows > 0 && stream == 0
	if needsAll && withRows < rowSinks || (withRejects > 0) != (u.Rejected > 0) || withRows+withRejects < len(has) {
		return fmt.Errorf("a unit of %d rows and %d rejected records has handles in %d of %d sinks", u.Rows, u.Rejected, len(has), len(b.Sinks))
	}
	return nil
}

// ByStream returns a view of each table as if a run had exported it alone, with its own numbering of
// splits and sinks. The views have no manifests, do not follow later records, and must not be changed.
func (s *State) ByStream() []*State {
	b := s.Begun
	views, firstSplit := make([]*State, len(b.Streams)), make([]int, len(b.Streams))
	local := make([]int, len(b.Sinks)) // the index of each sink in a view
	for n, stream := range b.Streams {
		own := *b
		own.Streams = nil
		own.Splits = nil
		own.Sinks = nil
		own.Plan = stream.Plan
		own.Columns = stream.Columns
		own.Position = stream.Position
		for j, i := range b.SinksOf(n + 1) {
			own.Sinks = append(own.Sinks, b.Sinks[i])
			own.Sinks[j].Stream, local[i] = 0, j
		}
		views[n] = NewState()
		views[n].Begun = &own
		views[n].Attempts = s.Attempts
		views[n].Decision = s.Decision
		views[n].Why = s.Why
		views[n].Ended = s.Ended
	}
	for i, split := range b.Splits {
		if n := split.Stream - 1; n >= 0 {
			v := views[n]
			firstSplit[n], split.Stream = i-len(v.Begun.Splits), 0
			v.Begun.Splits, v.covered = append(v.Begun.Splits, split), append(v.covered, nil)
		}
	}
	for _, u := range s.Units {
		if n := b.streamOf(u.Unit) - 1; n >= 0 && !u.Dropped {
			views[n].addUnit(s, u.Unit, firstSplit[n], local)
		}
	}
	return views
}

// addUnit adds a unit of the whole run to a view.
func (s *State) addUnit(whole *State, u Unit, firstSplit int, local []int) {
	u.Ranges, u.Handles = slices.Clone(u.Ranges), slices.Clone(u.Handles)
	for i := range u.Ranges {
		u.Ranges[i].Split -= firstSplit
	}
	for i, h := range u.Handles {
		u.Handles[i].Sink = local[h.Sink]
		id := u.Handles[i].ID()
		s.handles[id] = len(s.Units)
		if whole.Finished[h.ID()] {
			s.Finished[id] = true
		}
		if r, resolved := whole.Resolved[h.ID()]; resolved {
			r.HandleID = id
			s.Resolved[id] = r
		}
	}
	s.cover(u.Ranges)
	s.units[u.ID()], s.Units = len(s.Units), append(s.Units, UnitState{Unit: u})
}
