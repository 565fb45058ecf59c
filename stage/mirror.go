package stage

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/runstate"
)

// Mirror is a Table to which captured changes are applied; see Capabilities.Mirrors.
type Mirror interface {
	Table
	Fencer
	Populated
	TableComparer

	// Stamp says which table and columns are behind the mirror's names. With the columns of a run whose
	// schema has been checked, it describes the table as that run will leave it.
	Stamp(ctx context.Context, columns []columnar.Column) (origin.Stamp, error)

	// ScanKeys serves a mirror that is copied again in steps while it keeps its rows. Its keys are then
	// looked up at the source, to find the rows that the source no longer has.
	//
	// It visits the keys of at most scan.Limit committed rows, as text that columnar.Vector.Parse reads or
	// the bytes of a binary string. A key is valid only during its visit, which may take long. The result
	// is the After of the next scan, or nil if no row is left. It modifies nothing, and treats a missing
	// table as an empty one.
	//
	// A series of scans, by any processes, visits at least once every key that the table has throughout.
	// It may also visit keys that were deleted. The error is ErrUnsearchable if the table has another key,
	// or does not return its values as they were written.
	ScanKeys(ctx context.Context, scan KeyScan, visit func(key [][]byte) error) (next []byte, err error)
}

// Fencer is a table whose artifacts can be declared lost while a process is still applying them.
type Fencer interface {
	// Fence keeps every process from applying the rest of an artifact.
	Fence(ctx context.Context, h runstate.Handle) error
}

// KeyScan asks for some of a mirror's keys.
type KeyScan struct {
	Key   []QueryColumn // only Name and Kind are set
	After []byte        // nil starts a series; the job's position stores this value
	Limit int           // at least 1
}

// QueryColumn is a column as the source has it.
type QueryColumn struct {
	Name      string
	Kind      columnar.Kind
	Collation string // MySQL's name for it; "" unless the column has text
	// Loose means that the collation takes some different strings for equal. Find then gets only values that
	// are IsPlain, and must find all that the collation may take for them.
	Loose bool
}

// IsStoredAs reports whether a column of some kind returns the values as they were written.
func (c QueryColumn) IsStoredAs(stored columnar.Kind) bool {
	isExactNumber := func(k columnar.Kind) bool { return columnar.Int8 <= k && k <= columnar.Uint64 || k == columnar.Decimal }
	return stored == c.Kind || isExactNumber(stored) && isExactNumber(c.Kind)
}

// ErrUnsearchable marks the errors of a search in a mirror that another attempt would have too. A lock
// timeout is ErrBusy.
var ErrUnsearchable = errors.New("the mirror cannot be searched")
