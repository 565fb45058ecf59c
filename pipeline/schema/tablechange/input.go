package tablechange

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Input is what is known about a source table and one of its destinations. Only Job is required.
type Input struct {
	Job     Job
	Table   Table
	Source  []columnar.Column // the columns to write, without those that the source has lost
	Written origin.Written    // by the last commit

	New       []string // columns that the table lacks
	Unrelated bool     // it has none of the source's
	Doubtful  bool     // the new columns are probably a mistake, which the job does not accept
	Narrow    []Narrow
	Limited   []string // columns that keep their types, because the run checks that each value fits
	Nullable  []string // its NOT NULL columns that have lost that constraint at the source
	Guessed   []string // columns that had no values when they were first exported
	Grown     []string // nested columns that will hold their source once they have gained its fields

	Renamed  map[string]string // the source's new column names, by the former ones
	Defaults []string          // its new columns whose value in the earlier rows is a known constant

	Conflict string // why the columns cannot continue those of the job's earlier exports
	Evidence string // why the rows behind the position may differ, as after a gap in the log
	Refused  Refused

	Views map[string][]string // that use each of the table's columns; see DependsOnViews
}

// Narrow is a column that cannot hold some of the source's numbers or strings.
type Narrow struct {
	Name      string
	Text      bool // its length is too short
	Sampled   bool // values show it, not just the source's type
	CanReject bool // the job can reject the rows that have them
}

// Refused is what a dry run has shown to be impossible.
type Refused struct {
	Before bool     // Verdict.Before
	Widen  []string // columns of Verdict.Widths
	Fill   string   // why the columns of Verdict.Fill or CheckFilled cannot have the source's values
}

// Failure describes a table that has failed.
type Failure struct {
	Alone     bool // it is the job's only table
	New       bool // the job's position covers other tables, but not this one
	BadChange bool // it cannot take a value that the source is not known to have any more

	// For a table whose copy in steps has begun.
	Unfinished bool
	Paused     bool // the run has read only its changes

	Locked bool // another transaction was in the way
	Wait   LockWait
}

// Policy is on_schema_change. Each allows what the earlier ones do.
type Policy int

// The policies.
const (
	Fail Policy = iota
	Add
	Evolve
	Follow
)

// Position is how a job finds the rows of a table that it has not exported yet.
type Position int

// The kinds of position.
const (
	NoPosition Position = iota // every run reads the whole table, or new files
	Cursor
	Log
)

// Job is how a job loads one source table into all its destinations.
type Job struct {
	Policy    Policy
	Position  Position
	Copies    bool // this run reads the rows behind the position again
	InPlace   bool // the run is a step of a copy during which the mirrors keep their earlier rows
	Completes bool // the run is the last step of its copy
	postpones bool // on_table_error
	fromTable bool // the source is a table, and so has constraints

	onlyMirrors, onlyUpserts bool
	shortcuts                migration.Shortcuts
}

// JobOf describes the plan of one table.
func JobOf(p plan.Plan, copies bool) Job {
	j := Job{
		Copies:      copies,
		postpones:   p.PostponeTables,
		fromTable:   p.Source.Table != "",
		onlyMirrors: p.OnlyMirrors(),
		onlyUpserts: p.OnlyUpserts(),
	}
	j.shortcuts = ShortcutsOf(p)

	switch {
	case p.Follow:
		j.Policy = Follow
	case p.Evolve:
		j.Policy = Evolve
	case p.AddColumns:
		j.Policy = Add
	}

	switch {
	case p.CapturesChanges():
		j.Position = Log
	case p.Source.Cursor != nil:
		j.Position = Cursor
	}
	return j
}

// ReplacesRows reports whether none of a sink's rows outlasts the run.
func (j Job) ReplacesRows(s plan.Sink) bool {
	deletesMissing := s.Upserts() && s.Records.DeleteMissing
	copiesMirror := s.Mirrors() && j.Copies && !j.InPlace
	return s.ReplacesAll() || deletesMissing || copiesMirror
}

// TakesDefinition reports whether a sink's table gets the source's definition in this run.
func (j Job) TakesDefinition(s plan.Sink) bool { return j.Policy == Follow && j.ReplacesRows(s) }

// setsAside reports whether a new column takes the place of one that a table cannot widen. That needs a job
// which then reads all rows again.
func (j Job) setsAside(s plan.Sink) bool {
	rereads := j.Position == Cursor && s.Upserts() && s.Records.WholeRows
	return j.Policy == Follow && (j.Position == Log || rereads)
}

// Table is a destination table that exists.
type Table struct {
	Sink plan.Sink
	// Definition has no Fit if the table cannot be redefined, or if the source has no types.
	features.Definition
	Exact []string // the columns that only their own name matches, because the job has written them under it
}

// Creates reports whether the job may have created a sink's table, so that its definition is the job's.
func Creates(s plan.Sink) bool { return s.Reach["create_table"] == true }

func (t Table) created() bool { return Creates(t.Sink) }

func (t Table) find(name string) int { return FindColumn(t.Columns, name, t.Exact...) }

func (t Table) isKey(name string) bool { return t.Columns[t.find(name)].Key }

// missingColumn returns the first of some columns that the table lacks, or "".
func (t Table) missingColumn(names []string) string {
	for _, name := range names {
		if t.find(name) < 0 {
			return name
		}
	}
	return ""
}

// FindColumn returns the index of the column with a name, or else of one that differs in case and is not
// among exact, or -1.
func FindColumn(table []stage.TableColumn, name string, exact ...string) int {
	if at := slices.IndexFunc(table, func(c stage.TableColumn) bool { return c.Name == name }); at >= 0 {
		return at
	}
	return slices.IndexFunc(table, func(c stage.TableColumn) bool {
		return strings.EqualFold(c.Name, name) && !slices.Contains(exact, c.Name)
	})
}
