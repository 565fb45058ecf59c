// Package masking describes which columns of a table a job has hidden, so that a later run can tell
// a table that has lost such a column from one that never had it.
package masking

import (
	"maps"
	"slices"
)

// Record is what a commit stores about one table.
type Record struct {
	// Columns has the table's columns that * EXCLUDE or * REPLACE names.
	Columns []string `json:"columns,omitempty"`

	// Others is a digest of the names of its other columns. It is "" if they are unknown, or if
	// Columns is empty.
	Others string `json:"others,omitempty"`

	// Places has the place of each of Columns, if that is known.
	Places map[string]Place `json:"places,omitempty"`
}

// Equal reports whether two records are the same. Either may be nil.
func (r *Record) Equal(other *Record) bool {
	if r == nil || other == nil {
		return r == other
	}
	return slices.Equal(r.Columns, other.Columns) && r.Others == other.Others && maps.Equal(r.Places, other.Places)
}
