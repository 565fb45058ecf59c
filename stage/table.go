package stage

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
)

// Tables reads and changes the columns of a backend's tables. No sink needs to be open, and one that
// is open may not see a change.
type Tables interface {
	// Describe returns the columns of a table in order, or nil if it does not exist. It modifies nothing.
	Describe(ctx context.Context, at Place) ([]TableColumn, error)
	// Alter makes changes in a transaction of their own, and returns the statements that do so. With
	// dryRun it only returns them. A change that the table already satisfies has no statement, even if
	// a concurrent run has just made it. If any change is impossible, it makes none, and the error is
	// ErrRefused and names every such column. If the server denies them, it is ErrRefused and has the
	// statements. It is ErrBusy if the table stays locked for the sink's lock timeout.
	//
	// Names match as in a load: exactly, or else in all but case. A text or JSON column satisfies any
	// type. So does one without an equivalent type, whose values only the server can judge.
	Alter(ctx context.Context, at Place, changes []ColumnChange, dryRun bool) ([]string, error)
}

// TableColumn is a column of a destination table.
type TableColumn struct {
	Name      string
	Declared  string        // the type as the server spells it
	Type      columnar.Type // Kind 0 if there is no equivalent, as for a numeric without a precision
	Length    int           // of text, in characters; 0 if it has no limit
	MaxLength int           // the highest Length that it can be given, as in a key; 0 if that is not limited
	Nullable  bool
	Default   bool // the server supplies a value if a row has none
	Key       bool // part of the primary key

	Family string // as in columnar.Native
}

// ColumnChange adds a nullable column or, if the table has it, widens it without changing any value.
type ColumnChange struct {
	Name   string
	Type   columnar.Type // the column must hold every value of this type, and of its own
	Length int           // likewise, for text; 0 adds a column without a limit, and keeps an existing limit
	// Nullable instead drops the NOT NULL of an existing column, which must have no other change.
	Nullable bool
	// New means that a column whose name differs in case is another one, where the table allows both.
	New bool

	Native columnar.Native // the type of an added column, if the table's server has it
}
