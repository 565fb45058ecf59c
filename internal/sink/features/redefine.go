package features

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// Redefiner is a stage.Tables that can give an existing table the definition of a new one.
//
// A run does that in two steps, so that readers always see whole rows. Before the load it loosens the table,
// which then holds both its old rows and the new ones. Once the old rows are replaced, it tightens it.
type Redefiner interface {
	// Definition is Describe with what is needed to compare the table. It makes no further request.
	Definition(ctx context.Context, at stage.Place) (Definition, error)
	// Redefine edits tables of one database, and returns the statements that do so. With dryRun it only
	// returns them. An edit that a table already satisfies has no statement. Indexes, grants, comments,
	// other columns and the foreign keys between these tables survive. It can be repeated after an
	// interruption at any point. Its errors are those of Alter.
	Redefine(ctx context.Context, tables []Redefinition, dryRun bool) ([]string, error)
}

// CommitRedefiner is a Redefiner that cannot convert stored values, and so cannot loosen every column.
// Instead, a replace of all rows changes the definition in its own commit.
type CommitRedefiner interface {
	// InCommit returns a place whose loads write the edited table, and whose commit makes the edits. Only
	// its Shape differs. It does no I/O.
	InCommit(at stage.Place, edits Edits) stage.Place
}

// CreatedComment is in the comment of a table that a job has created. It is stored data, and must not
// change. It needs no escaping in a string literal.
const CreatedComment = "created by clinkctl"

// Definition describes a table, and the one that create_table would make in its place.
type Definition struct {
	Columns  []stage.TableColumn // nil if the table does not exist
	Inferred []string            // see InferredTables
	Created  bool                // by a job; a SQL table then has CreatedComment
	// Collations has those of the text columns, by name, if widening a column can change its collation.
	Collations map[string]string
	// CaseSensitive means that the table can have columns whose names differ only in case.
	CaseSensitive bool
	// Key and NotNull are the constraints of a new table, apart from the columns that are Required.
	Key, NotNull []string
	// Fit compares the type of Columns[i] with that of a new column for c.
	Fit func(i int, c columnar.Column) Fit
}

// Fit says how a column's type relates to the wanted one. It is zero if they are the same.
type Fit struct {
	Wanted string // as the server spells it
	Holds  bool   // the present type holds all its values, and changes none
	Longer bool   // it is the present type with a higher limit of length, or without one
	Fixed  bool   // it does not hold, and Edits.Widen is impossible
}

// Redefinition is the edits of one table.
type Redefinition struct {
	At      stage.Place
	Columns []columnar.Column // that the run writes
	Edits
}

// Edits has the names of the columns to change. It is journaled.
type Edits struct {
	// These loosen a table, and keep every value.
	Widen   []string `json:"widen,omitempty"` // to a type that holds both the present and the wanted one
	Relax   []string `json:"relax,omitempty"` // they lose NOT NULL
	DropKey bool     `json:"drop_key,omitempty"`
	// SetAside gives a Fixed column an unused name, such as NAME_1, and adds a new one in its place.
	SetAside []string `json:"set_aside,omitempty"`
	// These drop foreign keys between the tables: those that refer to columns which get no more values,
	// and all of a table which gets no more rows. Such a table need not exist.
	Release []string `json:"release,omitempty"`
	Detach  bool     `json:"detach,omitempty"`

	// These tighten it.
	Convert []string `json:"convert,omitempty"` // to the wanted type
	Require []string `json:"require,omitempty"` // they become NOT NULL
	Drop    []string `json:"drop,omitempty"`
	AddKey  []string `json:"add_key,omitempty"`

	// Revert undoes the edits of a run that has not committed. It is refused if that would change a value.
	Revert []Original `json:"revert,omitempty"`
}

// Original is a column as it was before a run altered it.
type Original struct {
	Name      string `json:"name"`
	Declared  string `json:"declared,omitempty"` // as in stage.TableColumn; "" if the run has added it
	NotNull   bool   `json:"not_null,omitempty"`
	Collation string `json:"collation,omitempty"` // as in Definition
}

// IsEmpty reports whether there are no edits.
func (e Edits) IsEmpty() bool { return e.KeepsColumns() && !e.Detach && len(e.Release) == 0 }

// KeepsColumns reports whether the edits change nothing but foreign keys.
func (e Edits) KeepsColumns() bool {
	return !e.DropKey && len(e.Widen)+len(e.Relax)+len(e.SetAside)+len(e.Convert)+len(e.Require)+len(e.Drop)+len(e.AddKey)+len(e.Revert) == 0
}
