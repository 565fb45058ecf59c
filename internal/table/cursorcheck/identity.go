package cursorcheck

import "context"

// Identifier is a source that can tell its table from another that has taken the same name. Its methods
// are called after Window.
type Identifier interface {
	// TableID returns the zero value for a query, or if the server has no IDs.
	TableID(ctx context.Context) (TableID, error)
	// Sample describes the rows that have one value of the cursor.
	Sample(ctx context.Context, value string) (Sample, error)
}

// TableID changes when a table is created again.
type TableID struct {
	Value         string
	SurvivesAlter bool
}

// Sample has short checksums of a few rows, in the columns that the job exports unchanged.
type Sample struct {
	Columns string `json:"columns"`        // of their names and types
	Rows    string `json:"rows,omitempty"` // "" if there are none
}

// Identity describes the table that a position belongs to. Commits store it.
type Identity struct {
	Table string `json:"table"` // as in TableID
	At    string `json:"at"`    // the cursor's value in the sample
	Sample
}
