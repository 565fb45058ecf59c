package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// ConstraintFinder is a stage.Tables whose tables can have constraints that part of a copy could violate.
type ConstraintFinder interface {
	// Constraints modifies nothing, and also serves a table that no job has written to. A missing table
	// has none.
	Constraints(ctx context.Context, at stage.Place) (Constraints, error)
}

// Constraints says which kinds of constraint relate a mirror's rows to other rows.
type Constraints struct {
	ForeignKey bool // of any kind, from or to the table
	Unique     bool // a unique or exclusion constraint that distinct keys do not already satisfy
}
