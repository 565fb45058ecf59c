package stage

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/setting"
)

// Backend describes one kind of destination.
type Backend struct {
	Name   string // stored in handles
	Scheme string // URL scheme; "" for local paths
	// NoSets explains why atomic directories are unsupported; "" if they are supported.
	NoSets string
	// Keeps explains why `replace: ours` is unsupported; "" if it is supported.
	Keeps string
	// Delivers means that a receiver collects the files, so a repeated export cannot be taken back.
	Delivers bool
	// Expand validates a URL and its options and fills in defaults, without any I/O. checkpoint is
	// the number of source bytes per artifact. An error must name the option it concerns. Expand is
	// nil if the backend has no options.
	Expand func(to string, options map[string]any, checkpoint int64) (Place, error)
	// Options documents the options that Expand accepts.
	Options []setting.Key
	// Open opens a destination. An absent one is created if create is set, and is fs.ErrNotExist
	// otherwise.
	Open func(ctx context.Context, at Place, create bool) (Sink, error)
	// MetadataTo is set if the backend implements metadata_to itself, and files a destination's records
	// by its path. It returns the setting and the directory below it, without any I/O. Both are zero
	// if the option is not set.
	MetadataTo func(at Place) (base, records Place, err error)
	// State opens a location for run state. It is nil if unsupported.
	State func(ctx context.Context, at Place) (runstate.Objects, error)
	// Memory returns the most bytes buffered for that many concurrent writers. It may be nil.
	Memory func(at Place, writers int) (int64, error)
	// Store opens a location as a source. Its paths include the scheme. It is nil if unsupported.
	Store func(ctx context.Context, at Place) (Store, error)
	// Volumes is nil unless a destination can be unmounted.
	Volumes Volumes

	// Aliases are other schemes that Expand accepts. It may rewrite them to Scheme.
	Aliases []string
	// SinkKeys are further keys of the sink, such as partition_by, that the Expand of a record sink
	// receives as options.
	SinkKeys []string
	// NoCreate and NoAlter explain why create_table and on_schema_change have no effect on a record
	// sink, which then causes a warning; "" if they have one.
	NoCreate, NoAlter string
	// RowSecurity means that a table's policies can hide rows, so the sink takes the option accept_row_security.
	RowSecurity bool
	// TypedColumns means that no server parses text, so the table's types always apply.
	TypedColumns bool
	// Namespaces says how a record sink's tables are qualified, so that mirror: true can name them
	// after the source's.
	Namespaces Namespaces
	// Maintains means that its tables may need maintenance even when they receive no rows.
	Maintains bool
	// Capabilities is set only for record sinks. Their Expand also receives the sink's table, mode
	// and create_table settings as options, and a URL that may hold a password. It returns a To that
	// holds none and is unique to the table or topic.
	Capabilities func(at Place) Capabilities
	// ParseURL describes the URL of a record sink without any I/O. Its error does not quote the URL.
	// A backend without it cannot run on a cluster.
	ParseURL func(url string) (Server, error)
	// Columns returns the types in which to parse a text source for an existing table, given the
	// inferred ones, or nil if the table does not exist. It modifies nothing. If it is nil, the types
	// from Tables apply.
	Columns func(ctx context.Context, at Place, inferred []columnar.Column) ([]columnar.Column, error)
	// Tables is nil if the backend has no tables whose columns can be read.
	Tables Tables
	// TableSets is nil if a record backend cannot receive many tables in one run.
	TableSets TableSets
	// Diagnose checks what a record sink needs for commit and recovery, and reports every problem. It
	// works before the first run and leaves nothing behind. schema is nil if the source is unreadable.
	Diagnose func(ctx context.Context, at Place, schema *columnar.Schema) Diagnosis
}

// Volumes describes the file systems of directories, which need not exist.
type Volumes interface {
	// MountPoint returns the root of the file system that holds a directory, or would hold it. It is "" for "/".
	MountPoint(dir string) string
	// IsEmpty reports whether a directory is missing or has no entries.
	IsEmpty(dir string) bool
}

// Namespaces is the meaning of the first part of a table name such as shop.orders.
type Namespaces string

// The kinds of namespace.
const (
	NamespaceOptional   Namespaces = ""         // a schema, which has a default
	NamespaceRequired   Namespaces = "required" // it has no default
	NamespaceIsDatabase Namespaces = "database" // it replaces the database that the URL names
)

// Place is a destination's URL and options. Only URL may hold a secret.
type Place struct {
	To    string         // URL or path of the directory
	File  string         // file name of a single-file destination
	Ours  bool           // File may replace one that clinkctl published
	Reach map[string]any // connection options, which do not affect the output
	Shape map[string]any // options that affect the output
	Set   bool           // publish the directory atomically; the sink must implement Set
	Run   runstate.Token // the run that owns a Set; "" gives a reader's view

	// Passive makes Open and reads write nothing. A file sink then opens even if it is absent or has
	// no ID; see HasID.
	Passive bool

	// Cleaned means that others delete old files in the directory, its ID among them. An open sink and its
	// handles then do not depend on that ID, and the caller must identify the destination.
	Cleaned bool `json:"-"`

	// DataOnly means that the directory holds no commit records. Its server then needs no conditional
	// writes, provided that the names of its files are unique to a run.
	DataOnly bool `json:"-"`
	// Bare means that the directory takes no file of the sink's own, not even an ID. It implies Cleaned
	// and DataOnly. Only S3 supports it.
	Bare bool `json:"-"`
	// ID, if set, is the ID that a new directory gets instead of a random one: 32 hex digits.
	ID string `json:"-"`

	// Private means that the files have rejected records, which no mask covers. A local directory
	// keeps them from other users; see vfs.Private.
	Private bool `json:"-"`

	// Partitioned means that the files are published in subdirectories.
	Partitioned bool `json:"-"`

	// Named means that the job names the directory's files, through runstate.Artifact.As. As with File,
	// those names need not contain the run ID.
	Named bool `json:"-"`

	// TempDir is a local directory for temporary files, which may not exist yet. "" is the system's.
	TempDir string `json:"-"`

	// Literal lists local directories whose names a Store must not read as globs where a pattern
	// starts with one.
	Literal []string `json:"-"`

	// For record sinks.
	URL    string // as given, possibly with a password; never stored, so use To if it is empty
	URLEnv string // the environment variable that URL comes from
	Route  string // see Server
	// Schema returns the columns of a new run, for an Open that has to create the table. It may be nil.
	Schema func(ctx context.Context) (*columnar.Schema, error) `json:"-"`
	Spool  string                                              // directory or URL for spool files; it may not exist yet
	// SpoolBackend is the backend of Spool, if that is a URL.
	SpoolBackend *Backend

	// For a run that exports many tables; see TableSets. At a file store, the root is a directory, and
	// the members are in it or below it.
	Tables string `json:",omitempty"` // set in a root: the template of its members' names
	Under  string `json:",omitempty"` // set in a member: the To of its root
}

// Of returns a copy of p scoped to the given run.
func (p Place) Of(run runstate.Token) Place {
	p.Run = run
	return p
}
