// Package masking describes which columns of a table a job has hidden, so that a later run can tell
// whether their values may have another name now.
package masking

import (
	"maps"
	"slices"
)

// Record is what a commit stores about one table. It is zero if the table has no masked column.
type Record struct {
	// Columns has the table's columns that * EXCLUDE or * REPLACE covers.
	Columns []string `json:"columns,omitempty"`
	// Others has the names of its other columns, or is nil if they are unknown.
	Others []string `json:"other_columns,omitempty"`
	// OthersDigest takes the place of Others in the records of releases 0.6 and 0.7.
	OthersDigest string `json:"others,omitempty"`

	Tracking
}

// Tracking identifies the masked columns of a table whose source numbers its columns.
type Tracking struct {
	Table   string         `json:"table,omitempty"` // its ID
	Numbers map[string]int `json:"numbers,omitempty"`
	// Follows has the mask of each column that is covered only because it was renamed.
	Follows map[string]string `json:"follows,omitempty"`
}

// Equal reports whether two records are the same. Either may be nil.
func (r *Record) Equal(other *Record) bool {
	if r == nil || other == nil {
		return r == other
	}

	sameNames := slices.Equal(r.Columns, other.Columns) && slices.Equal(r.Others, other.Others) && r.OthersDigest == other.OthersDigest
	return sameNames && r.Table == other.Table && maps.Equal(r.Numbers, other.Numbers) && maps.Equal(r.Follows, other.Follows)
}
