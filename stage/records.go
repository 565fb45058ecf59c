package stage

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/runstate"
)

// Table is a sink that stores rows: a table or a topic, also called a record sink. Its Backend sets
// Capabilities. An artifact is a prepared transaction or a spool file, and the evidence for Published
// is a receipt that was written atomically with the rows. A missing receipt is proof too, so Inspect
// sets NeverPublished and a lost artifact is rebuilt automatically.
//
// Its Identity must not contain a slash. The sink whose identity sorts first stores the marks, so a
// database uses the prefix "db:" and a store that is less suited uses "~".
type Table interface {
	Sink
	Stager
	MarkLister

	// CheckSchema is called before a new run starts. It returns ErrRefused if the table cannot store
	// the columns. It creates the table if the job asks for that.
	CheckSchema(ctx context.Context, schema *columnar.Schema) error
	// RestageRows is Open for a second copy of a lost artifact, with the same receipt. If a receipt
	// or a partly applied run depends on the bytes, Prepare must return ErrNotReproduced, and prepare
	// nothing, unless the digest equals that of lost. Only a table that consists of files (see
	// FileLocator) may return other bytes, whose rows the caller then checks.
	RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (Writer, error)
}

// Capabilities describes a record sink as configured. It is journaled with the plan.
type Capabilities struct {
	SingleUnit bool `json:"single_unit,omitempty"` // a commit takes one artifact
	Ordered    bool `json:"ordered,omitempty"`     // artifacts must be contiguous in the source
	Replaces   bool `json:"replaces,omitempty"`    // a commit removes the existing rows
	Spools     bool `json:"spools,omitempty"`      // staged data may exist only in Place.Spool
	// Lines means that records are taken unparsed: the schema is empty and Batch.Data holds lines.
	Lines bool `json:"lines,omitempty"`
	// Condition qualifies the guarantee, as in "for read_committed consumers".
	Condition string `json:"condition,omitempty"`

	Guarantee     Guarantee `json:"guarantee,omitempty"`
	PrimaryKey    []string  `json:"primary_key,omitempty"`    // set if rows are upserted
	DeleteMissing bool      `json:"delete_missing,omitempty"` // keys that a commit lacks are deleted
	// Scope limits Replaces to some rows. It is the option replace_where, with its variables expanded.
	Scope string `json:"replace_where,omitempty"`
	// VersionColumn is set if an upsert leaves alone a row that has a higher value in it.
	VersionColumn string `json:"version_column,omitempty"`
	// TombstoneKey is the key column of a topic that receives a delete as a record without a value.
	TombstoneKey string `json:"tombstone_key,omitempty"`
	// Mirrors means that the upserts are captured changes, and that a new copy of the table replaces its
	// rows. Mirrors share a transaction only if they implement features.JointMirror.
	Mirrors bool `json:"mirrors,omitempty"`
	// WholeRows means that an upsert replaces the row, so it cannot keep a value that the update lacks.
	// Such a sink needs no index on its key, which cannot have floating-point or nested columns.
	WholeRows bool `json:"whole_rows,omitempty"`
	// Sifts means that the sink's writers implement Sifter.
	Sifts bool `json:"-"`
	// Modes lists every mode of the backend, whichever is configured; nil means only append.
	Modes []string `json:"-"`
	// Identifiers are the columns whose bytes identify a record, so that 1.5 and 1.50 would differ.
	Identifiers []string `json:"-"`
}

// GroupPublisher commits a run's artifacts in source order.
type GroupPublisher interface {
	// PublishAll receives all of the run's handles at this sink, including those already published.
	// It is idempotent, stops at the first error, and returns ErrRestage if staged data is missing.
	// After it succeeds, Publish is called for each handle and only has to clean up.
	PublishAll(ctx context.Context, handles []runstate.Handle) error
}

// Replacer is a sink whose commits can remove rows.
type Replacer interface {
	// Removed returns how many rows a published run removed; known is false if that was not recorded.
	Removed(ctx context.Context, run runstate.Token) (rows int64, known bool, err error)
}

// Sifter is a Writer that can try rows against the table's constraints before the decision.
type Sifter interface {
	// Sift returns an unplaced error for each row that the server refuses, given the rows that it has
	// accepted so far. It is called for every batch of the run's only artifact or for none, in source
	// order, and never concurrently with itself or Append. Exactly the accepted rows are then encoded
	// and appended, perhaps after further calls. Both rows of an adjacent update pair are accepted or
	// refused together, if they are in one batch.
	Sift(ctx context.Context, b *columnar.Batch) ([]*format.DataError, error)
}

// Reconciler is a Table whose staged data holds locks on the server. A run does not end until
// its leftovers are gone, and every run cleans up after dead ones.
type Reconciler interface {
	Sink
	// Register is called before an attempt stages. It durably stores owner for the run and keeps a
	// heartbeat until the run is swept or the sink is closed. It rolls back the run's transactions of
	// lower attempts that live does not list.
	Register(ctx context.Context, run runstate.Token, attempt int, owner []byte, live []runstate.Handle) error
	// Transactions lists the sink's prepared transactions. With watch, it observes the heartbeats for
	// a few seconds if that is needed to set Dead.
	Transactions(ctx context.Context, watch bool) ([]Transaction, error)
}

// Transaction is a prepared transaction on a server.
type Transaction struct {
	ID    string         `json:"id"`
	Since time.Time      `json:"since"`
	Run   runstate.Token `json:"run,omitempty"` // empty if it belongs to other software
	Owner []byte         `json:"-"`             // as passed to Register
	Dead  bool           `json:"-"`             // the run's heartbeat has stopped
}

// RowError, from Append or Prepare, reports a row that the server rejected. The data path
// translates Row into a source location.
type RowError struct {
	Row int64 // in the artifact, from 1
	Err *format.DataError
	// Finder may be set if Row is 0, because the server did not say which row it was.
	Finder RowFinder
}

// RowFinder searches for a rejected row after its Writer has been discarded.
type RowFinder interface {
	// FindRow returns the row's number from 1, or 0. batches start at the artifact's first row, and may go
	// on after its last. It leaves the destination's rows unchanged.
	FindRow(ctx context.Context, batches iter.Seq[*columnar.Batch]) int64
}

// Announcer is a sink that can affect other systems by being created.
type Announcer interface {
	// Announcements returns warnings about what Open has created. It is called at once, because the run
	// may end before it consults a Warner.
	Announcements() []message.Message
}

// Reviewer is a destination whose runs can have side effects that the user should know about.
type Reviewer interface {
	// Review returns warnings about a run that has just been published with these handles. written
	// names the export's columns; it is nil for a checkpoint that others follow.
	Review(ctx context.Context, handles []runstate.Handle, written []string) ([]message.Message, error)
}

func (e *RowError) Error() string { return e.Err.Error() }

func (e *RowError) Unwrap() error { return e.Err }

var (
	// ErrNotReproduced means that a rebuilt artifact differs from the lost one.
	ErrNotReproduced = errors.New("the rebuilt data does not match the journaled digest")
	// ErrBusy, while staging, means that another transaction holds a lock. The run is aborted.
	ErrBusy = errors.New("the destination is locked")
	// ErrRejected, while publishing, means that the server refuses the rows until an operator acts.
	ErrRejected = errors.New("the server rejected the data")
)
