package task

import (
	"maps"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// missingColumns counts, per column, the non-empty readers that never saw it.
type missingColumns struct {
	mu      sync.Mutex
	readers int
	columns map[string]int
}

// note records a finished reader.
func (a *missingColumns) note(reader source.Reader) {
	r, ok := reader.(format.Absent)
	if !ok {
		return
	}
	names, ok := r.Absent()
	if !ok {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.readers++
	for _, name := range names {
		if a.columns == nil {
			a.columns = map[string]int{}
		}
		a.columns[name]++
	}
}

// maxMissingWarnings limits how many missing columns are named.
const maxMissingWarnings = 20

// warnings describes the columns that no reader saw.
func (a *missingColumns) warnings() (w []message.Message) {
	for _, name := range slices.Sorted(maps.Keys(a.columns)) {
		if a.columns[name] == a.readers && name != stage.RowKind { // which is optional
			w = append(w, message.Warnf("missing_column", "column %s is NULL in every row because no record has that field; check its name", name))
		}
	}

	if more := len(w) - maxMissingWarnings; more > 1 {
		w = append(w[:maxMissingWarnings], message.Warnf("missing_column", "%d more columns are NULL in every row because no record has those fields", more))
	}
	return w
}
