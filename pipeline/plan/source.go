package plan

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/stage"
)

// Source describes the input.
type Source struct {
	Path       string         `json:"path"` // absolute path, glob or password-free URL
	Format     string         `json:"format"`
	Options    map[string]any `json:"options,omitempty"`     // format options
	SplitBytes int64          `json:"split_bytes,omitempty"` // split size; 0 derives it from Subtasks
	SampleRows int64          `json:"sample_rows,omitempty"` // rows sampled for inference
	Reach      map[string]any `json:"reach,omitempty"`       // connection options

	// Connector names the source.Connector of a database, pipe or command. It is empty for files.
	// A database has no Format.
	Connector string `json:"connector,omitempty"`
	Table     string `json:"table,omitempty"`
	Query     string `json:"query,omitempty"` // with its template variables unexpanded
	// Tables holds the patterns that select many tables, instead of Table or Query.
	Tables        []string `json:"tables,omitempty"`
	ExcludeTables []string `json:"exclude_tables,omitempty"`
	// SkipWorkTables leaves out the work tables of online migrations. It does not affect digests.
	SkipWorkTables bool `json:"skip_work_tables,omitempty"`
	// Declared holds the connector's capabilities, unless its name implies them. It does not affect
	// digests. WithConnector sets it, and Capabilities reads it.
	Declared *Capabilities `json:"capabilities,omitempty"`
	// Views makes wildcards select views too. It is only for listing them.
	Views bool `json:"-"`
	// Params holds the variables for a query or command, except those that derive from the run ID.
	Params map[string]string `json:"params,omitempty"`
	Cursor *Cursor           `json:"cursor,omitempty"`
	// TypeMap gives the columns of each source type a declaration, in the syntax of --type after the colon.
	// Like Plan.Types, it does not affect digests.
	TypeMap map[string]string `json:"type_map,omitempty"`
	// KeepSpelling makes text output repeat the source's text for the columns that no expression changes.
	KeepSpelling bool `json:"keep_spelling,omitempty"`
	// ColumnNames is the style into which the names of the source's columns are converted, or "".
	ColumnNames string `json:"column_names,omitempty"`
	// Repeatable is set for a DuckDB query whose result depends only on files. It does not affect digests.
	Repeatable bool `json:"repeatable,omitempty"`
	// NullZeroDates reads 0000-00-00 as NULL. It does not affect digests.
	NullZeroDates bool `json:"null_zero_dates,omitempty"`
	// Reached is the result of source.Locator. It does not affect digests.
	Reached string `json:"reached,omitempty"`
	// RowSecurity is set when a run begins. Neither it nor AcceptRowSecurity affects digests.
	RowSecurity       RowSecurity `json:"row_security,omitempty"`
	AcceptRowSecurity bool        `json:"accept_row_security,omitempty"`
	// Access is set when a run of one table or query begins. It does not affect digests.
	Access *access.Access `json:"access,omitempty"`

	// ByRanges is consistency: range. Layout is set for each table when such a run begins, and belongs to
	// the connector. Neither affects digests.
	ByRanges bool            `json:"by_ranges,omitempty"`
	Layout   json.RawMessage `json:"layout,omitempty"`

	MorePaths []string `json:"more_paths,omitempty"`        // further paths or globs, in the store of Path
	Encoding  string   `json:"encoding,omitempty"`          // of text without a byte order mark; "" is UTF-8
	Detect    *bool    `json:"detect,omitempty"`            // nil: as in the job's previous export
	Hive      *bool    `json:"hive_partitioning,omitempty"` // nil: on unless Detected.Off
	Detected  Detected `json:"detected,omitzero"`
	// Strict turns off Plan.KeepsFlawed, for a table that is not read by the data path but by a
	// DuckDB query. Such a plan does not show which columns are masked.
	Strict bool `json:"-"`
	// WorkDir is the base of a relative Path, if it has name=value segments. They are not columns.
	WorkDir string `json:"-"`
	// Literal lists the directories at the start of the paths that contain wildcard characters which
	// the user did not type, such as the working directory. Path has them unescaped, because it is
	// hashed. A journaled run needs none of this, since it lists its files.
	Literal []string `json:"-"`

	// DownloadTo is the local directory for copies of files that can be read only once. It does not
	// affect digests.
	DownloadTo string `json:"download_to,omitempty"`

	// ArchiveTo and FailedTo are the directories, in the source's store, to which exported and bad files are
	// moved. They do not affect digests.
	ArchiveTo string `json:"archive_to,omitempty"`
	FailedTo  string `json:"failed_to,omitempty"`
	// ReadsArchive makes a reopened source look for its files in ArchiveTo.
	ReadsArchive bool `json:"-"`

	// PGP is set if the files are OpenPGP messages. It does not affect digests.
	PGP *pgp.Settings `json:"pgp,omitempty"`
	// Printed means that the rows go to standard output, from which they cannot be taken back.
	Printed bool `json:"-"`

	// Only, if not nil, replaces the files that Path matches.
	Only []string `json:"-"`
	// Waiting has the new files that later runs of the same command will read.
	Waiting []string `json:"-"`
	// Except has files that Path must not match.
	Except []string `json:"-"`

	// These may hold secrets and are never stored.
	URL     string   `json:"-"` // as given, or as read from an env: reference
	Command []string `json:"-"` // program and arguments
	URLEnv  string   `json:"-"` // the variable that holds URL
}

// LeavesOut reports whether a file is no part of the source, even if its path matches.
func (s Source) LeavesOut(name string) bool {
	isBelow := func(dir string) bool { return dir != "" && strings.HasPrefix(name, dir+"/") }
	return isBelow(s.ArchiveTo) || isBelow(s.FailedTo) || slices.Contains(s.Except, name)
}

// Detected is what a run found out about its source before it began. Like inferred columns, it is
// journaled but does not affect digests.
type Detected struct {
	// Off is set if files are read only as the options say, as in the first release.
	Off bool `json:"off,omitempty"`
	// Dialect summarizes the detected format options. The fingerprint has those of each file.
	Dialect  map[string]string `json:"dialect,omitempty"`
	Encoding string            `json:"encoding,omitempty"` // declared by a byte order mark
	Framing  string            `json:"framing,omitempty"`  // such as json-array
	// Partitions are the source columns whose values come from name=value directories.
	Partitions []string `json:"partitions,omitempty"`
}

// withoutDetection returns p without the results of detection and the policies that govern it, so
// that following a warning's advice never turns a committed export into a different one.
func (p Plan) withoutDetection() Plan {
	p.Source.Detected = Detected{}
	p.Source.Detect = nil
	p.Source.Hive = nil
	p.AddColumns = false
	p.Follow, p.PostponeTables = false, false
	p.Sinks = slices.Clone(p.Sinks)
	for i, s := range p.Sinks {
		if shape, changed := p.Resolved.Shapes[s.To]; changed {
			p.Sinks[i].Shape = shape
		}
	}
	p.Evolve = false
	p.Unmasked = nil
	p.Types = nil
	p.Source.TypeMap = nil
	p.Resolved = Resolved{}
	p.Source.NullZeroDates = false
	return p.withoutChangePolicies()
}

// EffectiveOptions returns the format options with the detected dialect added.
func (s Source) EffectiveOptions() map[string]any {
	options := map[string]any{}
	for name, value := range s.Detected.Dialect {
		options[name] = value
	}
	maps.Copy(options, s.Options)
	return options
}

// Paths returns Path and MorePaths.
func (s Source) Paths() []string { return append([]string{s.Path}, s.MorePaths...) }

// Connectors that a job selects by settings of their own, instead of by a URL.
const (
	ConnectorPipe    = "pipe" // standard input or a FIFO
	ConnectorCommand = "command"
)

// Traits are the properties of a kind of source that decide how it can be exported.
type Traits struct {
	// Files means that the source is a list of files in a store, opened without a connector.
	Files bool
	// Rereadable means that another process can read a range of it again, with the same result.
	Rereadable bool
	// Resumable means that another process can read what a run has not staged yet.
	Resumable bool
	// Fingerprinted means that its fingerprint changes with its content.
	Fingerprinted bool
}

// Traits returns the source's traits. Snapshots, pipes and commands have none.
func (s Source) Traits() Traits {
	files := s.Connector == ""
	return Traits{Files: files, Rereadable: files, Resumable: files || s.ByRanges, Fingerprinted: files || s.Repeatable}
}

// Cursor selects the new rows of a database source in an incremental export.
type Cursor struct {
	Column string   `json:"column"`
	Lag    Duration `json:"lag"`            // longest time from assigning a value to committing its row
	Zone   string   `json:"zone,omitempty"` // IANA time zone of a column that has none

	// AutoLag is lag: auto. Lag then applies only to a date or time, and an integer waits for the open
	// transactions instead.
	AutoLag bool `json:"auto_lag,omitempty"`
}

// DefaultSampleRows is the default number of rows sampled to infer columns.
const DefaultSampleRows = 20_000

// Place returns the source in the form that backends take.
func (s Source) Place() stage.Place {
	return stage.Place{To: s.Path, Reach: s.Reach, Literal: s.Literal}
}

// Incremental makes each run export only what earlier runs have not: new rows if the source has a
// Cursor, and new files otherwise.
type Incremental struct {
	// Start is where the first run begins: StartBeginning, the last cursor value already exported
	// or, for files, StartNow or an RFC 3339 time. Files modified before then count as exported.
	Start     string    `json:"start,omitempty"`
	MinAge    Duration  `json:"min_age,omitempty"` // more recently modified files wait for a later run
	OnChanged OnChanged `json:"on_changed,omitempty"`
	Changes   *Changes  `json:"changes,omitempty"`  // set if the rows come from the source's log
	Bookmark  bool      `json:"bookmark,omitempty"` // the source's command keeps the position
	// ReplacesFiles means that replace_where has {file} or {path}, so each file has a run of its own.
	ReplacesFiles bool `json:"replaces_files,omitempty"`
}

// Special values of Incremental.Start.
const (
	StartBeginning = "beginning"
	StartNow       = "now"
)

// OnChanged is the policy for a file whose content changed after it was exported.
type OnChanged string

// The values of on_changed_file. The zero value means ChangedFail.
const (
	ChangedFail   OnChanged = "fail"
	ChangedSkip   OnChanged = "skip"
	ChangedExport OnChanged = "export"
)
