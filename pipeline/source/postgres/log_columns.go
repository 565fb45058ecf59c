package postgres

import (
	"cmp"
	"slices"
)

// The log lists a row's columns in the order of their numbers, with the names that they had at the time.
// A name alone proves nothing, because it may since have passed to another column. Logged columns are
// therefore matched by their order. Names count only for columns whose catalog row is unchanged. If that
// leaves two ways to read a row, as when the last column is dropped and another is added, the table is copied.

// columnHistory is what the catalog shows to have happened to a table's columns since a position.
type columnHistory struct {
	Added   []int `json:"added,omitempty"`   // column numbers, including those that were dropped again
	Altered []int `json:"altered,omitempty"` // the columns whose catalog row has changed
	Dropped []int `json:"dropped,omitempty"`
}

// IsZero reports whether the columns are as they were.
func (h columnHistory) IsZero() bool { return len(h.Added)+len(h.Altered)+len(h.Dropped) == 0 }

// historySince returns the history of the columns since the position that has stored an earlier state.
func (s tableState) historySince(old tableState) columnHistory {
	h := columnHistory{
		Added:   slices.Clone(old.History.Added),
		Altered: slices.Clone(old.History.Altered),
		Dropped: slices.Clone(old.History.Dropped),
	}

	for number := 1; number <= s.Highest; number++ {
		was, existed := old.numbered(number)
		now, exists := s.numbered(number)
		isAdded := number > old.Highest
		if isAdded {
			h.Added = append(h.Added, number)
		}

		switch {
		case !exists && (existed || isAdded):
			h.Dropped = append(h.Dropped, number)
		case existed && was.Version != now.Version && !slices.Contains(h.Altered, number):
			h.Altered = append(h.Altered, number)
		}
	}
	return h
}

// numbered returns the column with a number, unless it was dropped.
func (s tableState) numbered(number int) (columnState, bool) {
	at, found := slices.BinarySearchFunc(s.Columns, number, func(c columnState, n int) int { return cmp.Compare(c.Number, n) })
	if !found {
		return columnState{}, false
	}
	return s.Columns[at], true
}

// slot is a column of a leaf that a logged row may have.
type slot struct {
	name     string // the present name, or "" if the table has no such column
	isFixed  bool   // it has had that name since the position
	isAdded  bool   // a row from before it was added lacks it, and all later columns
	optional bool   // any row may lack it
}

// slotsOf returns the columns that a leaf may have had since the position, in the order of the log.
func (t *followed) slotsOf(leaf relationInfo) []slot {
	// A partition has its own column numbers, so any gap in them may be a column that the table has
	// dropped. A leaf that merely inherits from the table may also have dropped columns of its own.
	isRoot := leaf.OID == t.root.OID
	mayHaveGaps := len(t.history.Dropped) > 0 || t.root.Kind != partitionedTable

	var slots []slot
	rest := leaf.Columns
	for number := 1; number <= leaf.Highest; number++ {
		switch {
		case len(rest) > 0 && rest[0].Number == number:
			if !rest[0].Unlogged {
				slots = append(slots, t.slotOf(rest[0].Name))
			}
			rest = rest[1:]
		case isRoot && slices.Contains(t.history.Dropped, number), !isRoot && mayHaveGaps:
			slots = append(slots, slot{optional: true})
		}
	}
	return slots
}

// slotOf returns the slot of the column that now has a name.
func (t *followed) slotOf(name string) slot {
	at := t.state.column(name)
	if at < 0 {
		return slot{optional: true}
	}

	number := t.state.Columns[at].Number
	isAdded := slices.Contains(t.history.Added, number)
	isFixed := !isAdded && !slices.Contains(t.history.Altered, number)

	// An altered column may have been a generated one, which the log omits. If the job reads such a
	// column, compareColumns has already asked for a copy.
	return slot{name: name, isFixed: isFixed, isAdded: isAdded, optional: !isFixed && !t.needsColumn(name)}
}

// needsColumn reports whether the job must know where a logged row has a column.
func (t *followed) needsColumn(name string) bool {
	return name != "" && (t.Needs.Reads(name) || slices.Contains(t.root.Key, name))
}

// matchColumns returns the present names of the columns that a leaf's changes were logged with. A name is
// "" if the table has no such column. doubt says why the result cannot be trusted, or is "".
func (t *followed) matchColumns(leafOID string, logged []string) (names []string, doubt string) {
	at := slices.IndexFunc(t.leaves, func(leaf relationInfo) bool { return leaf.OID == leafOID })
	if at >= 0 {
		return t.matchSlots(t.slotsOf(t.leaves[at]), logged)
	}

	// The catalog no longer has the order of a dropped partition. It is normally that of the table.
	if t.history.IsZero() {
		return logged, ""
	}
	names, doubt = t.matchSlots(t.slotsOf(t.root), logged)
	for i, name := range names {
		if name != "" && name != t.Migration.PresentName(logged[i]) {
			doubt = uncertainColumn(logged[i])
		}
	}
	return names, doubt
}

// matchSlots is matchColumns for a leaf with the given slots.
func (t *followed) matchSlots(slots []slot, logged []string) (names []string, doubt string) {
	m := matcher{slots: slots, logged: logged, known: map[[2]int]bool{}, candidates: make([][]string, len(logged))}
	names = make([]string, len(logged))
	if !m.fits(0, 0) {
		return names, "the log has changes whose columns match no state of the table since the last run"
	}

	for i, candidates := range m.candidates {
		if len(candidates) == 1 {
			names[i] = candidates[0]
		} else if slices.ContainsFunc(candidates, t.needsColumn) {
			return names, uncertainColumn(logged[i])
		}
	}
	return names, ""
}

func uncertainColumn(logged string) string {
	return "columns were both dropped and added, and the catalog does not show which one the log calls " + logged
}

// matcher finds all ways to assign logged columns to slots, keeping their order.
type matcher struct {
	slots      []slot
	logged     []string
	known      map[[2]int]bool // the results of fits
	candidates [][]string      // for each logged column, the names of the slots that it can be in
}

// fits reports whether the slots from index i on can be the logged columns from index j on. It records
// every such assignment in m.candidates.
func (m *matcher) fits(i, j int) bool {
	if j == len(m.logged) {
		return !slices.ContainsFunc(m.slots[i:], func(s slot) bool { return !s.optional && !s.isAdded })
	}
	if i == len(m.slots) {
		return false
	}
	if result, isKnown := m.known[[2]int{i, j}]; isKnown {
		return result
	}

	s := m.slots[i]
	canSkip := s.optional && m.fits(i+1, j)
	canTake := (!s.isFixed || s.name == m.logged[j]) && m.fits(i+1, j+1)
	if canTake && !slices.Contains(m.candidates[j], s.name) {
		m.candidates[j] = append(m.candidates[j], s.name)
	}

	m.known[[2]int{i, j}] = canSkip || canTake
	return canSkip || canTake
}
