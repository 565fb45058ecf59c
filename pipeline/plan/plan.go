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

// Plan is a job with all defaults filled in. It is journaled, so that any later process can
// continue the run.
//
// Digest hashes the JSON encoding. Keep the order of the fields, and omit new fields by default.
type Plan struct {
	Name        string            `json:"name"`
	Origin      string            `json:"-"` // digest of the unexpanded source path
	Source      Source            `json:"source"`
	Columns     []runstate.Column `json:"columns"`          // empty in passthrough mode
	Infer       bool              `json:"infer,omitempty"`  // the columns are inferred, not declared
	Copied      bool              `json:"copied,omitempty"` // row groups are copied without decoding
	Sinks       []Sink            `json:"sinks"`
	Subtasks    int               `json:"subtasks"`
	Checkpoint  Checkpoint        `json:"checkpoint"`
	OnEmpty     OnEmpty           `json:"on_empty"`
	MaxRejects  int64             `json:"max_rejects,omitempty"` // limit on rejected records
	OnPending   OnPending         `json:"on_pending"`
	ExactlyOnce bool              `json:"exactly_once,omitempty"` // the job sets guarantee: exactly_once
	CommitWait  Duration          `json:"commit_wait"`
	MaxRun      Duration          `json:"max_run,omitempty"`      // expected upper bound on run time
	MaxDowntime Duration          `json:"max_downtime,omitempty"` // and on the time from a failure to resume
	Vars        map[string]string `json:"-"`                      // template variables of the current run

	// AutoSubtasks is the most subtasks that subtasks: auto may give the source's table, or 0. A run
	// chooses their number by the table's size and its host's cores. Subtasks is then 1, so that the
	// choice does not affect digests.
	AutoSubtasks int `json:"auto_subtasks,omitempty"`

	// Revision is set when a run begins; the first release left it out. See LatestRevision.
	Revision int `json:"revision,omitempty"`
	// Regroup means that the run sorts rows by partition before it encodes them. It is set when a run
	// begins; older releases left it out.
	Regroup bool `json:"regroup,omitempty"`

	ExpectRows *int64 `json:"expect_rows,omitempty"` // exact number of source records
	MinRows    int64  `json:"min_rows,omitempty"`    // least number of exported rows
	Checks     Checks `json:"checks,omitzero"`

	// Selected holds the declared columns if some have no type. Inference then fills in Columns.
	Selected []runstate.Column `json:"selected,omitempty"`

	CommitCheckpoints bool         `json:"commit_checkpoints,omitempty"` // publish each checkpoint as it completes
	Incremental       *Incremental `json:"incremental,omitempty"`
	AddColumns        bool         `json:"add_columns,omitempty"`     // on_schema_change: add, evolve or follow
	Evolve            bool         `json:"evolve,omitempty"`          // on_schema_change: evolve or follow
	Follow            bool         `json:"follow,omitempty"`          // on_schema_change: follow
	Extend            bool         `json:"extend,omitempty"`          // on_schema_change: extend, which limits Evolve to new columns and wider types
	OnlyOwnTables     bool         `json:"only_own_tables,omitempty"` // on_schema_change is not set, so the user's tables are not altered

	// YieldAfter is how long the source's application may wait for a snapshot; 0 means without a limit.
	YieldAfter Duration `json:"yield_after,omitempty"`
	// KeepDefinitions gives created tables the types, collations and indexes of their source.
	KeepDefinitions bool `json:"keep_definitions,omitempty"`
	// PostponeTables is on_table_error: postpone.
	PostponeTables bool `json:"postpone_tables,omitempty"`

	// FailIncomplete is on_incomplete: fail. AcceptsEmpty is on_empty: skip, if the job says so itself.
	FailIncomplete bool `json:"fail_incomplete,omitempty"`
	AcceptsEmpty   bool `json:"accepts_empty,omitempty"`

	// FailExisting is on_existing: fail. It does not affect digests.
	FailExisting bool `json:"fail_existing,omitempty"`

	// FailBadRows means that the rejects sink takes only constraint violations; see RejectsViolations.
	FailBadRows bool `json:"fail_bad_rows,omitempty"`
	// OtherSinks are the row sinks that were taken out of Sinks, to reproduce the rows of the rest.
	OtherSinks []Sink `json:"-"`

	// Types declares some columns of a source whose others are inferred. Like the inferred ones, they
	// do not affect digests.
	Types    []runstate.Column `json:"types,omitempty"`
	Resolved Resolved          `json:"resolved,omitzero"`

	Where  string  `json:"where,omitempty"`  // filter over Columns, in canonical SQL
	Select string  `json:"select,omitempty"` // output expressions over Columns; "" is all of them
	Inputs []Input `json:"inputs,omitempty"` // the tables of a ConnectorDuckDB source
	Former *Former `json:"-"`

	// Unmasked has the new columns that the user knows to hold no masked values. It does not affect digests.
	Unmasked []string `json:"unmasked,omitempty"`

	// EnvDigests identifies the value of each variable that getenv reads. Env has the values themselves.
	EnvDigests map[string]string `json:"getenv,omitempty"`
	Env        map[string]string `json:"-"`

	// KeySets has the pgp.SetID of each encrypted sink. It is set when a run begins, and does not affect digests.
	KeySets []string `json:"key_sets,omitempty"`

	Rules []TableRule `json:"tables,omitempty"` // set if the source has Tables

	// These decide which exports the job may delete. They do not affect digests.
	Identity  *runstate.JobIdentity `json:"identity,omitempty"`
	Templates map[string]string     `json:"templates,omitempty"` // of the Fields that use user-defined variables
	Owns      []string              `json:"owns,omitempty"`      // further job names and run IDs

	// History is set when a run with a commit record begins. Older releases left it out.
	History   *History   `json:"history,omitempty"`
	Amendment *Amendment `json:"-"`

	// Rerun is a shell command without secrets that repeats the export, if its source cannot be
	// resumed. It lacks --state, and does not affect digests.
	Rerun shell.Words `json:"rerun,omitempty"`
	// Given is set with Rerun, for the other commands that need the job.
	Given *advice.Job `json:"given,omitempty"`

	// Requested is the plan as the command gave it, if resume may have to begin a new run. It is set when a
	// run begins, and does not affect digests.
	Requested json.RawMessage `json:"requested,omitempty"`

	// CatchUp means that the key is one of a range that a schedule repeats. It is skipped if it would
	// overwrite a later key. This is not journaled and does not affect digests.
	CatchUp bool `json:"catch_up,omitempty"`
	// PastKey is set with CatchUp on all keys but the last. The job may have committed them before it was
	// edited. The last key still reveals another job with the same name.
	PastKey bool `json:"past_key,omitempty"`
	// IgnoredRuns are interrupted runs that another key of the same command sets aside. They are not
	// journaled and do not affect digests.
	IgnoredRuns []runstate.Token `json:"ignored_runs,omitempty"`

	Overwrite          bool `json:"-"` // replace the key's earlier exports
	FailOnSourceChange bool `json:"-"` // fail instead of warning if a committed key's source has changed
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
