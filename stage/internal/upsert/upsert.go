package upsert

import (
	"context"
	"errors"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// ErrConflict means that a Swap did not find the expected value.
var ErrConflict = errors.New("another process has changed the record")

// Swap is a compare-and-swap of a metadata record. New is not nil and never equals Old.
type Swap struct {
	Name     string // ASCII, at most 200 bytes
	Old, New []byte // a nil Old means that the record must not exist
}

// Metadata is the durable, linearizable storage of the small records that this package keeps for one
// table, such as the receipts of its runs. This package never deletes a record, but a connector
// that is a features.NotePruner can delete those of old runs.
type Metadata interface {
	// Get returns a record, or nil if it does not exist.
	Get(ctx context.Context, name string) ([]byte, error)

	// Swap returns ErrConflict, and changes nothing, unless the record equals Old.
	Swap(ctx context.Context, s Swap) error

	// List returns the names that start with prefix, in any order.
	List(ctx context.Context, prefix string) ([]string, error)
}

// Store is a connector's open table. It must be safe for concurrent use and set its own timeouts.
type Store interface {
	Metadata

	// Layout maps a source to the table. With create, it first creates a missing table. It returns
	// stage.ErrRefused if the table is missing or unsuitable.
	Layout(ctx context.Context, source Source, create bool) (Layout, error)

	// Table prepares for operations on the given columns. They are the fields of an earlier Layout,
	// which another process may have made.
	Table(ctx context.Context, columns Columns) (Table, error)

	io.Closer
}

// Columns names the fields of Op.Key and Op.Values.
type Columns struct {
	Key    []string `json:"key,omitempty"`
	Values []string `json:"values"`
}

// Table reads and writes rows. Calls do not overlap, and must not keep their arguments.
type Table interface {
	// Apply performs the operations and then the receipt's swap, atomically if the server can.
	// Otherwise it must write with the batch's timestamps, so that a late replay changes nothing.
	//
	// It returns ErrConflict like Swap, and stage.ErrRejected if an operator has to act. If a row is
	// at fault, the rejection is a stage.Violation, and none of the batch is applied.
	Apply(ctx context.Context, b Batch) error

	// Lookup calls found, not concurrently, for each of ops whose key exists. stored is the key as
	// Scan returns it. same reports whether the row has the values of ops[i]; deletes ignore it.
	Lookup(ctx context.Context, ops []Op, found func(i int, stored Tuple, same bool)) error

	// Scan visits every key at least once, in a form that Apply can delete, and in bounded memory.
	Scan(ctx context.Context, visit func(key Tuple) error) error

	// ExactKeys reports whether the server treats two keys as equal only if their encodings are
	// equal, and Scan returns those encodings. It is false under a case-insensitive collation, for
	// example.
	ExactKeys() bool
}

// Releaser is a Table that holds resources, such as prepared statements, until it is released.
type Releaser interface{ Release() }

// release frees the resources of a table that is a Releaser. The table may be nil.
func release(table Table) {
	if r, ok := table.(Releaser); ok {
		r.Release()
	}
}

// Batch is a group of consecutive changes that are applied together with one update of the run's
// receipt, the metadata record of its progress.
type Batch struct {
	// Ops is in source order and may be empty. No operation changes a row's key. Unless rows are
	// appended, a key has at most a delete and a later upsert. Without ExactKeys, Apply must keep
	// the order of equal keys.
	Ops []Op

	// Rows has the same changes before netting, which drops the operations that later ones
	// overwrite. A SQLTable applies Rows instead of Ops.
	Rows []Op

	// Receipt records that the batch has been applied.
	Receipt Swap

	// Base + Op.Seq is a write timestamp in Unix microseconds. It is the same in every replay, and
	// above those of all earlier runs.
	Base      int64
	Completed []File // the artifacts that this batch completes

	// amend returns a second swap, to follow Receipt, which adds a correction to the receipt's
	// counts. changed is false if there is nothing to correct. Only the last call matters.
	amend func(by stage.Changes) (s Swap, changed bool)
}

// Op is an upsert or a delete.
type Op struct {
	Delete bool
	Key    Tuple
	Values Tuple // a delete needs no value but its version
	From   Tuple // the key that the row had before, if the upsert changes it
	Seq    int64 // row number in the run, from 1; 0 for a delete that delete_missing adds

	// id and fromID stand for Key and From. Once a batch is numbered, its equal keys have equal IDs.
	id, fromID int32
}

// Source describes the exported columns.
type Source struct {
	Columns []columnar.Column // without stage.RowKind
	Key     []int             // indexes in Columns; empty if rows are appended
}

// Layout says how rows are encoded. Its functions are deterministic and are called concurrently.
// They should reject whatever the server would reject, because a rejection after the commit decision
// stops the run halfway.
type Layout struct {
	Key    []Field // one per Source.Key
	Values []Field // any columns; key columns may be repeated
	// Check, if set, validates a whole operation, such as its size. An error makes it a bad row.
	Check func(op Op) error
}

// Field describes how a source column is encoded as one element of a Tuple.
type Field struct {
	Name    string // the column's name in the table
	Source  int    // index in Source.Columns
	NotNull bool

	// Encode appends the cursor's next value, which is not NULL, and advances the cursor. An error
	// other than ErrUnchecked makes the row a bad row; see BadValue.
	Encode func(dst []byte, b *columnar.Batch, c *columnar.Cursor) ([]byte, error)

	// EncodeBulk, if every field has it, replaces Encode for the rows of a mirror's copy of a whole
	// table. BulkType names the form that it writes; see BulkInserter.
	EncodeBulk func(dst []byte, b *columnar.Batch, c *columnar.Cursor) ([]byte, error)
	BulkType   string

	// Verify asks the server about values for which Encode returned ErrUnchecked. It returns a
	// BadValue if any of them is invalid.
	Verify func(ctx context.Context, values [][]byte) error
}

// ErrUnchecked, from Field.Encode, means that the value is encoded but only the server can validate it.
var ErrUnchecked = errors.New("the value needs to be verified")
