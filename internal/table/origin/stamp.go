package origin

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
)

// rowKind is stage.RowKind, which a mirror does not store.
const rowKind = "__row_kind"

// Stamp identifies the table and the columns that a commit has written to. A mirror that no longer
// matches it has lost values, although its names may be the same. Commits store it.
type Stamp struct {
	// Scope, if the server has one, changes when the server assigns all IDs again, as when a dump is restored.
	Scope   string         `json:"scope,omitempty"`
	Table   string         `json:"table,omitempty"`   // its ID, unless the sink's identity includes that
	Columns map[string]int `json:"columns"`           // their IDs, which are never used again
	Ordinal bool           `json:"ordinal,omitempty"` // Columns has positions instead, so only their order counts

	// Extends means that the run applies changes, and is not a copy.
	Extends bool `json:"extends,omitempty"`
	// Takeovers is how often the table had passed from one job to another.
	Takeovers int `json:"takeovers,omitempty"`
	// Run has taken the stamp. Releases up to 0.5.0 did not record it.
	Run string `json:"run,omitempty"`
}

// StampOf returns the stamp of the sink with an identity. Commits of earlier releases have only the
// names of the columns.
func (w Written) StampOf(identity string) Stamp {
	if stamp, recorded := w.Mirrors[identity]; recorded {
		return stamp
	}
	return w.Restrict(Stamp{Ordinal: true})
}

// Restrict leaves in a table's stamp the columns that were written. The others belong to other users.
func (w Written) Restrict(table Stamp) Stamp {
	written := map[string]int{}
	for name := range w.Types {
		if !changecolumn.Is(name) && name != rowKind {
			written[name], _ = table.find(name)
		}
	}
	table.Columns = written
	return table
}

// find matches a name as a load does: exactly, or else in all but case.
func (s Stamp) find(name string) (id int, found bool) {
	if id, found := s.Columns[name]; found {
		return id, true
	}
	for own, id := range s.Columns {
		if strings.EqualFold(own, name) {
			return id, true
		}
	}
	return 0, false
}

// Change returns how a table has lost what the stamp describes, or "".
func (s Stamp) Change(now Stamp) string {
	hasIDs := !s.Ordinal && s.Scope == now.Scope
	if hasIDs && s.Table != now.Table {
		return "another table has taken its name"
	}
	names := slices.SortedFunc(maps.Keys(s.Columns), func(a, b string) int {
		return cmp.Or(cmp.Compare(s.Columns[a], s.Columns[b]), cmp.Compare(a, b))
	})
	previous := 0
	for _, name := range names {
		was := s.Columns[name]
		id, found := now.find(name)
		renumbered := hasIDs && id != was
		moved := was != 0 && id < previous
		switch {
		case !found:
			return "column " + name + " was dropped or renamed"
		case renumbered, moved:
			return "another column has taken the name " + name
		}
		previous = id
	}
	return ""
}
