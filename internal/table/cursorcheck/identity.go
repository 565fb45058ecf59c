package cursorcheck

import "context"

// Identifier is a source that can tell its table from another that has taken the same name. Its methods
// are called after Window.
type Identifier interface {
	// TableID returns the zero value for a query, or if the server has no IDs.
	TableID(ctx context.Context) (TableID, error)
	// Sample describes the rows that have one value of the cursor.
	Sample(ctx context.Context, value string) (Sample, error)
	// IsStoredSince reports whether those rows may have been written anew since the table had an earlier
	// TableID.Storage. They have not if only other partitions are new.
	IsStoredSince(ctx context.Context, value, storage string) (bool, error)
}

// TableID changes when a table is created again.
type TableID struct {
	Value         string
	SurvivesAlter bool
	ReusesIDs     bool   // a new row may get the ID of a deleted one
	Storage       string // changes when the table or a partition is truncated or rebuilt; "" if unknown
}

// Sample has short checksums of a few rows, in the columns that the job exports unchanged.
type Sample struct {
	Columns string `json:"columns"`        // of their names and types
	Rows    string `json:"rows,omitempty"` // "" if there are none

	// NumberNames and Numbers cover only the columns of numbers, whichever of their types these have.
	NumberNames string `json:"number_names,omitempty"`
	Numbers     string `json:"numbers,omitempty"`
}

// Identity describes the table that a position belongs to. Commits store it.
type Identity struct {
	Table   string `json:"table"` // as in TableID
	Storage string `json:"storage,omitempty"`
	At      string `json:"at"` // the cursor's value in the sample
	Sample
}
