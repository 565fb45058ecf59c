package tablechange

import (
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// Action is what happens to a table.
type Action int

// The actions.
const (
	Keep     Action = iota // the run loads it as it is
	Alter                  // the run changes its definition
	Copy                   // the command begins again, and reads all its rows
	Postpone               // the command begins again without it
	Refuse                 // the command stops
	Pause                  // the command begins again, and reads only its changes, without advancing its copy
	Wait                   // the command begins again with it, after a delay
)

// Verdict is an action with its reasons and edits.
type Verdict struct {
	Action  Action
	Refusal Refusal
	// Stale says why the rows behind the position no longer match the source. Unless the action is Copy
	// or Refuse, they stay so.
	Stale string

	Before, After    features.Edits // applied before and after the load
	BeforeIsOptional bool           // the run goes on if the server refuses those edits
	Pending          features.Edits // what the table needs, but the job may not do
	Replaces         bool           // the table takes the source's definition along with its rows
	NewKey           bool           // the source has a key that the table lacks

	Add    []string         // new columns
	Relax  []string         // columns that lose NOT NULL, apart from those of Before
	Widths map[string]Width // of the Narrow columns that need a remark or an edit of their own

	// A mirror repeats its source's migration.
	Rename       []string // the columns of Input.Renamed that still have their former names
	CannotRename bool     // they count as dropped and added instead
	Fill         []Fill   // the columns of Add that get their default in all rows
	CheckFilled  []string // new columns that it has already, and that need their default or NULL in all rows

	Types     map[string]TypeChange // the columns whose type differs from a new table's
	Redefined []string              // the columns to report as getting another type
	Misfits   []string              // those of Types that stay, although they cannot hold every value
	Blocked   []Blocked             // the columns that views keep from being widened; they are not in Types

	Former, Retyped []string // as in origin.Written
}

// Fill is a column to add with a value.
type Fill struct {
	Name    string
	NotNull bool
}

// Edited returns the columns whose type Before or After changes.
func (v Verdict) Edited() []string {
	return slices.Concat(v.Before.Widen, v.Before.SetAside, v.After.Convert)
}

func (v Verdict) altersTable() bool {
	widens := slices.Contains(slices.Collect(maps.Values(v.Widths)), Widens)
	return widens || len(v.Add)+len(v.Relax)+len(v.Rename) > 0 || !v.Before.IsEmpty() || !v.After.IsEmpty()
}

// TypeChange is a column whose type differs from the one that it would get in a new table.
type TypeChange struct {
	From, To string // as the server spells them
	Stored   columnar.Type
	Source   columnar.Column
}

// Width is the outcome for a Narrow column.
type Width int

// The outcomes. Only with the first does the column change.
const (
	Widens      Width = iota + 1
	CouldWiden        // under evolve
	MayOverflow       // the server refuses, and a value may not fit
	Overflows         // the server refuses, and a sampled value does not fit
	RejectsRows       // the same, and the job rejects such rows
)

// Refusal is why a job stops.
type Refusal struct {
	Cause   Cause
	Columns []string // for FixedType and TooNarrow
	Detail  string   // for UnmatchedKey
}

// Cause is a kind of Refusal.
type Cause int

// The causes.
const (
	None             Cause = iota
	OtherColumns           // see Input.Conflict
	UnmatchedKey           // the table's rows may no longer match the source's by key
	OtherIdentifiers       // the same, for a table that would accept any key
	FixedType              // the table cannot change a column's type
	ServerRefuses          // the server refuses Before for another reason
	NoCommonColumn         // the table has none of the source's columns
	NewColumns             // the policy adds none
	TooNarrow              // sampled values need a column that cannot be widened
	NotNull                // the policy drops no NOT NULL
	OwnersNotNull          // the table is not the job's, so no policy does
	NeedsCopy              // see Verdict.Stale
)
