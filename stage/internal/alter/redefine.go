package alter

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// Edit is what a features.Redefinition asks of one column.
type Edit struct {
	Drop   bool
	Revert *features.Original // if set, the column gets that definition, and the other fields are unset

	// Source, if set, has the type that the column needs. With Widens, it must hold the present values too.
	Source *columnar.Column
	Widens bool

	Relax, Require bool // it loses NOT NULL, or gains it
	JoinsKey       bool
}

// NotNull reports whether the column is NOT NULL afterwards, given whether it was.
func (e Edit) NotNull(was bool) bool { return was && !e.Relax || e.Require }

// Edits returns the edit of each of the table's columns. It ignores names that the table does not have.
func (t Table) Edits(r features.Redefinition) []Edit {
	edits := make([]Edit, len(t.Columns))
	each := func(names []string, change func(e *Edit, name string)) {
		for _, name := range names {
			if i := t.Column(name); i >= 0 {
				change(&edits[i], name)
			}
		}
	}

	each(slices.Concat(r.Widen, r.Convert), func(e *Edit, name string) {
		if source, isWritten := Named(r.Columns, name); isWritten {
			e.Source = &source
			e.Widens = slices.Contains(r.Widen, name)
		}
	})
	each(r.Relax, func(e *Edit, _ string) { e.Relax = true })
	each(r.Require, func(e *Edit, _ string) { e.Require = true })
	each(r.AddKey, func(e *Edit, _ string) { e.JoinsKey = true })

	// These can lose values. If such a column is gone already, one that differs in case is another.
	for i, c := range t.Columns {
		isNamed := func(name string) bool { return name == c.Name || !t.CaseSensitive && strings.EqualFold(name, c.Name) }
		if slices.ContainsFunc(r.Drop, isNamed) {
			edits[i] = Edit{Drop: true}
		}
		for _, was := range r.Revert {
			if isNamed(was.Name) {
				edits[i] = Edit{Revert: &was}
			}
		}
	}
	return edits
}

// Effects has the columns that a table's edits affect. Their names are spelled as in its foreign keys.
type Effects struct {
	Changed  []string // they get another type, which a foreign key cannot use meanwhile
	Retyped  []string // those of Changed whose indexes may not suit the new type
	Dropped  []string
	Released []string // they get no more values, so no foreign key may refer to them
	Detached bool     // the table gets no more rows, so no foreign key may tie it to one that does
}

// Link is a foreign key between two edited tables.
type Link struct {
	Child, Parent       *Effects
	Columns, Referenced []string
}

// IsObsolete reports whether the key must be dropped for good, because the source has lost one of its tables or columns.
func (k Link) IsObsolete() bool {
	losesColumn := Overlap(k.Columns, k.Child.Dropped) || Overlap(k.Referenced, slices.Concat(k.Parent.Dropped, k.Parent.Released))
	return losesColumn || k.Child.Detached != k.Parent.Detached
}
