// Package plan defines the resolved form of a job: its source, columns, sinks and limits. It does
// no I/O.
package plan

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Plan is what a command and its run know about an export. stored.go has the form in which a journal
// keeps it, so that any later process can continue the run.
type Plan struct {
	Job
	Prepared
	Command
}

// Job is a job's settings, with all defaults filled in.
type Job struct {
	Name   string
	Origin string // digest of the unexpanded source path
	Source Source
	Sinks  []Sink
	Rules  []TableRule // set if the source has Tables
	Inputs []Input     // the tables of a ConnectorDuckDB source
	Former *Former

	// The columns. A run fills in those that are inferred.
	Columns  []runstate.Column // empty in passthrough mode
	Infer    bool              // the columns are inferred, not declared
	Selected []runstate.Column // the declared columns, if some have no type
	Types    []runstate.Column // declarations for some columns of a source whose others are inferred

	Where      string            // filter over Columns, in canonical SQL
	Select     string            // output expressions over Columns; "" is all of them
	Unmasked   []string          // the new columns that the user knows to hold no masked values
	EnvDigests map[string]string // identifies the value of each variable that getenv reads

	Incremental *Incremental

	Tuning
	RowPolicy
	SchemaPolicy

	OnPending      OnPending
	ExactlyOnce    bool // the job sets guarantee: exactly_once
	FailExisting   bool // on_existing: fail
	FailIncomplete bool // on_incomplete: fail
	PostponeTables bool // on_table_error: postpone

	// These decide which exports are the job's.
	Identity  *runstate.JobIdentity
	Templates map[string]string // of the Fields that use user-defined variables
	Owns      []string          // further job names and run IDs

	// NamedByFile means that the name is only that of the job's file, which another job's file may have too.
	NamedByFile bool

	// WithKey maps each value of a setting in which {key} was expanded to its text with {key}.
	WithKey map[string]string
}

// Tuning is the settings that affect only speed, file sizes and time limits.
type Tuning struct {
	Subtasks int

	// AutoSubtasks is the most subtasks that subtasks: auto may give the source's table, or 0. A run
	// chooses their number by the table's size and its host's cores. Subtasks is then 1.
	AutoSubtasks int

	Checkpoint        Checkpoint
	CommitCheckpoints bool // publish each checkpoint as it completes
	CommitWait        Duration
	MaxRun            Duration // expected upper bound on run time
	MaxDowntime       Duration // and on the time from a failure to resume
	YieldAfter        Duration // how long the source's application may wait for a snapshot; 0 is unlimited
}

// RowPolicy is what a job requires of its rows.
type RowPolicy struct {
	OnEmpty      OnEmpty
	AcceptsEmpty bool   // the job itself says on_empty: skip
	ExpectRows   *int64 // exact number of source records
	MinRows      int64  // least number of exported rows
	Checks       Checks
	MaxRejects   int64 // limit on rejected records
	FailBadRows  bool  // the rejects sink takes only constraint violations; see RejectsViolations
}

// SchemaPolicy is how a job treats the definitions of its destinations.
type SchemaPolicy struct {
	AddColumns      bool // on_schema_change: add, evolve or follow
	Evolve          bool // on_schema_change: evolve or follow
	Follow          bool // on_schema_change: follow
	Extend          bool // on_schema_change: extend, which limits Evolve to new columns and wider types
	OnlyOwnTables   bool // on_schema_change is not set, so the user's tables are not altered
	KeepDefinitions bool // created tables get the types, collations and indexes of their source
}

// Prepared is what the preparation of a run adds to its job. Earlier releases left some of it out.
type Prepared struct {
	Revision int  // see LatestRevision
	Copied   bool // row groups are copied without decoding
	Regroup  bool // the run sorts rows by partition before it encodes them
	Resolved Resolved
	KeySets  []string // the pgp.SetID of each encrypted sink
	History  *History

	Request Request // identifies the command that began the run

	// Requested is the job as that command gave it, if resume may have to begin a new run. Package
	// savedrequest defines it.
	Requested json.RawMessage

	// These are not stored.
	Vars       map[string]string // the run's template variables
	OtherSinks []Sink            // row sinks that were taken out of Sinks, to reproduce the rows of the rest
}

// Command is the options of one command. A run stores only Rerun and Given.
type Command struct {
	Overwrite          bool // replace the key's earlier exports
	FailOnSourceChange bool // fail instead of warning if a committed key's source has changed
	ExportsEarly       bool // export a key whose date has not ended
	SkipsChecks        bool // --skip-checks, whether or not the job has any
	Amendment          *Amendment
	Env                map[string]string // the values of EnvDigests

	// CatchUp means that the key is one of a range that a schedule repeats. It is skipped if it would
	// overwrite a later key.
	CatchUp bool

	// PastKey is set with CatchUp on all keys but the last. The job may have committed them before it was
	// edited. The last key still reveals another job with the same name.
	PastKey bool

	// IgnoredRuns are the interrupted runs that another key of the same command deals with.
	IgnoredRuns []runstate.Token

	// Rerun is a shell command without secrets that repeats the export, if its source cannot be
	// resumed. It lacks --state. Given is set with it, for the other commands that need the job.
	Rerun shell.Words
	Given *advice.Job
}

// LatestRevision is the Revision of new runs. The releases that wrote 2 to 4 select a Parquet writer by
// it, and refuse a higher number. A change of the output's bytes needs no new revision.
const LatestRevision = 5

// Sink describes one destination.
type Sink struct {
	To      string         `json:"to"`
	File    bool           `json:"file,omitempty"`    // To is a single file
	Replace Replace        `json:"replace,omitempty"` // policy for an existing single file
	Format  string         `json:"format"`
	Options map[string]any `json:"options,omitempty"` // format options
	Ext     string         `json:"ext"`               // file extension, without the dot
	Reach   map[string]any `json:"reach,omitempty"`   // connection options
	Shape   map[string]any `json:"shape,omitempty"`   // backend options that affect the output
	Rejects bool           `json:"rejects,omitempty"` // receives rejected records instead of rows
	Marker  string         `json:"marker,omitempty"`  // name of the success marker
	Layout  Layout         `json:"layout,omitempty"`

	Naming filename.Naming `json:"naming,omitzero"` // file_name, and a marker with variables

	PGP *pgp.Settings `json:"pgp,omitempty"` // it affects digests only through Ext

	ManifestTo *Location `json:"manifest_to,omitempty"` // nil means the destination itself
	// Template is To before {key} was expanded, or "" if that is the same. It does not affect digests.
	Template string `json:"template,omitempty"`

	PartitionBy  []string `json:"partition_by,omitempty"`   // Hive partition columns
	MaxFolders   int      `json:"max_folders,omitempty"`    // maximum open partitions
	MaxFileBytes int64    `json:"max_file_bytes,omitempty"` // size at which a new file starts; 0 is unlimited

	Records *stage.Capabilities `json:"records,omitempty"` // set for a table or topic, which has no Format
	Staging string              `json:"staging,omitempty"` // where its spool and temporary files go, if not the default
	URLEnv  string              `json:"url_env,omitempty"` // the variable that holds URL
	Route   string              `json:"route,omitempty"`   // see stage.Server
	URL     string              `json:"-"`                 // as given; it may hold a password

	// In a job of many tables, these are as in stage.Place.
	Tables string `json:"tables,omitempty"`
	Under  string `json:"under,omitempty"`
}

// Location is a separate directory for manifests.
type Location struct {
	To    string         `json:"to"`
	Reach map[string]any `json:"reach,omitempty"` // as in Sink
	Shape map[string]any `json:"shape,omitempty"`
}

// Place returns the location in the form that backends take.
func (p Location) Place() stage.Place { return stage.Place{To: p.To, Reach: p.Reach, Shape: p.Shape} }

// Layout is how files become visible at a destination.
type Layout string

// The layouts.
const (
	LayoutFiles Layout = ""    // individually, in a possibly shared directory
	LayoutDir   Layout = "dir" // atomically, as a new directory
)

// DefaultMaxFolders is the default limit on open partitions.
const DefaultMaxFolders = 100

// Place returns the destination in the form that backends take.
func (s Sink) Place() stage.Place {
	at := stage.Place{To: s.To, Reach: s.Reach, Shape: s.Shape, Set: s.Layout == LayoutDir,
		URL: s.URL, URLEnv: s.URLEnv, Route: s.Route, Spool: s.Staging, TempDir: s.tempDir(), Tables: s.Tables, Under: s.Under, Partitioned: len(s.PartitionBy) > 0, Named: s.Named()}
	at.Private = s.Rejects
	if s.Tables != "" && s.Records == nil {
		at.File = s.rootFile()
	}
	if s.File {
		i := strings.LastIndexByte(s.To, '/')
		at.To = cmp.Or(s.To[:i], "/")
		at.File = s.To[i+1:]
		at.Ours = s.Replace == ReplaceOurs
	}
	return at
}

// Replace is the policy for a single-file destination that already exists.
type Replace string

// The values of replace.
const (
	ReplaceNever Replace = ""     // refuse to run
	ReplaceOurs  Replace = "ours" // replace it if a manifest shows that clinkctl wrote it
)

// File reports whether any destination is a single file. Such a run has one subtask and one unit.
func (p Plan) File() bool {
	return slices.ContainsFunc(p.Sinks, func(s Sink) bool { return s.File })
}

// Rejects reports whether the plan has a rejects sink.
func (p Plan) Rejects() bool {
	return slices.ContainsFunc(p.Sinks, func(s Sink) bool { return s.Rejects })
}

// Checkpoint limits the size of a unit. The first limit reached ends it.
type Checkpoint struct {
	Bytes    int64    `json:"bytes"`              // source bytes; 0 is unlimited
	Rows     int64    `json:"rows,omitempty"`     // 0 is unlimited
	Interval Duration `json:"interval,omitempty"` // time spent reading; 0 is unlimited
}

// OnEmpty is the policy for a source without rows.
type OnEmpty string

// The values of on_empty.
const (
	EmptySkip  OnEmpty = "skip"  // commit only a manifest
	EmptyWrite OnEmpty = "write" // commit an empty file and a manifest
	EmptyFail  OnEmpty = "fail"  // abort the run
)

// OnPending is the policy for a job's interrupted, undecided runs.
type OnPending string

// The values of on_pending.
const (
	PendingResume OnPending = "resume" // finish them
	PendingAbort  OnPending = "abort"  // abort them
)

// Duration is a time.Duration that is encoded as text, such as "30s".
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	v, err := time.ParseDuration(string(text))
	*d = Duration(v)
	return err
}

// Defaults for MaxRun and MaxDowntime.
const (
	DefaultMaxRun      = 6 * time.Hour
	DefaultMaxDowntime = 12 * time.Hour
)

// ExpectsEmpty reports whether the job itself says that a source without rows is to be committed.
func (p Plan) ExpectsEmpty() bool {
	return p.AcceptsEmpty || p.OnEmpty == EmptyWrite || p.ExpectRows != nil && *p.ExpectRows == 0
}
