package upsert

import (
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/runstate"
)

// Commit is what another run has done to a table.
type Commit struct {
	Run      runstate.Token
	Replaces bool        // otherwise it has appended or upserted
	Scope    scope.Scope // of a replace
}

// Replacement is the rows that a replace deletes.
type Replacement struct {
	Scope scope.Scope
	// Overlaps reports whether a row may also be in another scope.
	Overlaps func(other scope.Scope) bool
	// SparesAdded means that it must not delete the rows that a newer run has appended or upserted.
	SparesAdded bool
}

// Overtaker returns one of some newer commits whose rows the replace must not delete, or a zero value. It prefers
// a replace of all the same rows, and then sets covers: there is nothing left to do.
func (r Replacement) Overtaker(newer []Commit) (found Commit, covers bool) {
	for _, c := range newer {
		switch {
		case c.Replaces && c.Scope.Covers(r.Scope):
			return c, true
		case c.Replaces && r.Overlaps(c.Scope), !c.Replaces && r.SparesAdded:
			found = c
		}
	}
	return found, false
}
