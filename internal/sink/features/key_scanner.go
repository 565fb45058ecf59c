package features

import "context"

// KeyScanner is a mirror that can be copied again in steps while it keeps its rows. Its keys are then
// looked up at the source, to find the rows that the source no longer has. It modifies nothing, and
// treats a missing table as an empty one without constraints.
type KeyScanner interface {
	// Constraints describes what a partly copied table could violate.
	Constraints(ctx context.Context) (Constraints, error)

	// ScanKeys visits the keys of at most scan.Limit committed rows, in the form that a Search gives
	// values. A key is valid only during its visit, which may take long. The result is the After of
	// the next scan, or nil if no row is left.
	//
	// A series of scans, by any processes, visits at least once every key that the table has throughout.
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

// Constraints says which kinds of constraint relate a mirror's rows to other rows.
type Constraints struct {
	ForeignKey bool // of any kind, from or to the table
	Unique     bool // a unique or exclusion constraint that distinct keys do not already satisfy
}
