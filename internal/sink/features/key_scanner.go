package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// KeyScanner is a mirror that can be copied again in steps while it keeps its rows. Its keys are then
// looked up at the source, to find the rows that the source no longer has. It modifies nothing, and
// treats a missing table as an empty one.
type KeyScanner interface {
	// ScanKeys visits the keys of at most scan.Limit committed rows, in the form that a Search gives
	// values. A key is valid only during its visit, which may take long. The result is the After of
	// the next scan, or nil if no row is left.
	//
	// A series of scans, by any processes, visits at least once every key that the table has throughout.
	// It may also visit keys that were deleted.
	// The error is ErrUnsearchable if the table has another key, or does not return its values as they
	// were written.
	ScanKeys(ctx context.Context, scan KeyScan, visit func(key [][]byte) error) (next []byte, err error)
}

// KeyScan asks for some of a mirror's keys.
type KeyScan struct {
	Key   []QueryColumn // only Name and Kind are set
	After []byte        // nil starts a series; the job's position stores this value
	Limit int           // at least 1
}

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
