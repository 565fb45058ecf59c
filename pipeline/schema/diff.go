package schema

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Diff is how a source's columns differ from known ones: those of a table or of an earlier export.
type Diff struct {
	Added        []Difference `json:"added,omitempty"`
	Widened      []Difference `json:"widened,omitempty"`
	Missing      []Difference `json:"missing,omitempty"`
	Incompatible []Difference `json:"incompatible,omitempty"` // the known type cannot hold some values
	Declared     []Difference `json:"declared,omitempty"`     // the job declares another type
	Redefined    []Difference `json:"redefined,omitempty"`    // the table's column takes the source's type
}

// Difference is one column of a Diff.
type Difference struct {
	Column string `json:"column"`
	From   string `json:"from,omitempty"` // the known type
	To     string `json:"to,omitempty"`   // the type that the source needs
	// NewFields has the paths of the nested fields that From lacks.
	NewFields []string `json:"new_fields,omitempty"`

	source columnar.Column    // as inferred or declared
	known  columnar.Column    // has From as its type
	change stage.ColumnChange // that gives a table's column the type To
	reason string             // if not the types
}

// Change is a Diff and what it was taken against.
type Change struct {
	Table string         `json:"table,omitempty"`        // the destination,
	Run   runstate.Token `json:"previous_run,omitempty"` // or else the export
	Diff
	DDL []string `json:"ddl,omitempty"` // what a run executes before it begins

	sink  plan.Sink
	alter []stage.ColumnChange
	notes []string // see WriteNotes

	migrator  features.Migrator // nil unless the table repeats its source's migration
	migration features.Migration

	// These are set if the table was compared with the one that the run would create.
	redefiner       features.Redefiner
	columns         []columnar.Column
	loosen, tighten features.Edits
	pending         features.Edits // what it needs, but the job may not do
	unadded         []string       // the statements for new columns that it may not add
	follows         bool
	optional        bool // the run goes on if loosen is refused
	blocked         []tablechange.Blocked
}

// Lines describes each column's difference.
func (d Diff) Lines() (lines []string) {
	for _, c := range d.Incompatible {
		if c.NewFields != nil {
			continue
		}
		if c.reason != "" {
			lines = append(lines, c.Column+" "+c.reason)
		} else {
			lines = append(lines, fmt.Sprintf("%s is now %s, but was %s", c.Column, c.To, c.From))
		}
	}

	for _, c := range d.Declared {
		lines = append(lines, fmt.Sprintf("%s is declared as %s, but was %s", c.Column, c.To, c.From))
	}
	for _, c := range d.Widened {
		if c.NewFields == nil {
			lines = append(lines, fmt.Sprintf("%s is widened from %s to %s", c.Column, c.From, c.To))
		}
	}
	for _, c := range d.Redefined {
		lines = append(lines, fmt.Sprintf("%s changes from %s to %s", c.Column, c.From, c.To))
	}

	for _, name := range slices.Concat(columnsOf(d.Added), newFieldsOf(d.Incompatible), newFieldsOf(d.Widened)) {
		lines = append(lines, name+" is new")
	}
	for _, c := range d.Missing {
		lines = append(lines, c.Column+" is missing")
	}
	return lines
}

func (d Diff) isEmpty() bool {
	return len(d.Added)+len(d.Widened)+len(d.Missing)+len(d.Incompatible)+len(d.Declared)+len(d.Redefined) == 0
}

func columnsOf(differences []Difference) (names []string) {
	for _, d := range differences {
		names = append(names, d.Column)
	}
	return names
}

// compare returns the columns that continue an earlier export, and how the source differs from it. The
// earlier columns come first, widened where the rules allow, and the new ones follow.
func (k evolution) compare(now []columnar.Column, then baseline) (columns []runstate.Column, d Diff, err error) {
	if len(now) == 0 {
		return slices.Clone(then.columns), d, nil
	}

	numbers := columnar.Numbers(now)
	for _, c := range then.columns {
		known, err := plan.ParseColumn(c)
		if err != nil {
			return nil, d, err
		}
		if at, present := numbers[c.Name]; present {
			c = k.continued(now[at], c, known, then, &d)
			delete(numbers, c.Name)
		} else {
			d.Missing = append(d.Missing, Difference{Column: c.Name, From: c.Type, known: known})
			c = runstate.Column{Name: c.Name, Type: c.Type, Required: c.Required || c.Value != "", Unseen: c.Unseen}
		}
		columns = append(columns, c)
	}

	// Only the new columns are left in numbers.
	for _, c := range now {
		if _, isNew := numbers[c.Name]; isNew {
			c.Required = false // earlier files lack it
			columns = append(columns, k.fresh(c)...)
			d.Added = append(d.Added, Difference{Column: c.Name, To: columns[len(columns)-1].Type, source: c})
		}
	}
	return columns, d, nil
}

// continued returns the next version of the earlier column c, and records in d how it differs. A column
// that had no values takes its new type, unless it was already written as a string: in an output with
// a schema, or in rows beyond the sample.
func (k evolution) continued(now columnar.Column, c runstate.Column, known columnar.Column, then baseline, d *Diff) runstate.Column {
	next := k.fresh(now)[0]
	difference := Difference{Column: c.Name, From: c.Type, To: next.Type, source: now, known: known}

	switch {
	case now.Declared:
		if next.Type != c.Type {
			d.Declared = append(d.Declared, difference)
		}
		return next
	case now.Type.Kind == 0, now.Unseen && !c.Guessed(), slices.ContainsFunc(then.types, named(c.Name)):
		return c
	case k.follows && k.frozen && known.Type.Kind == columnar.String && now.Type.Kind == columnar.JSON:
		next.Type = c.Type // readers of the directory would parse the earlier strings as JSON
		return next
	case k.follows, c.Guessed(), c.Unseen && !then.beyond && !k.frozen:
		return next
	case c.From != "" || c.Value != "" || c.Cast != "":
		difference.reason = "was renamed, cast or generated"
		d.Incompatible = append(d.Incompatible, difference)
		return c
	}

	kept, ok := k.column(now, known.Type)
	if grown, added := k.growth(now).Merge(c.Name, known.Type, now.Type); added != nil {
		grown, fits := k.column(now, grown)
		if k.fields.add {
			kept = grown
			ok = fits
		}
		if fits {
			difference.NewFields = added
		}
	}

	if !ok {
		d.Incompatible = append(d.Incompatible, difference)
	}
	difference.To = kept.String()
	if !kept.Equal(known.Type) {
		d.Widened = append(d.Widened, difference)
	}

	// A filter has compared a column without values with any type, and must go on doing so.
	return runstate.Column{Name: c.Name, Type: kept.String(), Required: c.Required && now.Required, Unseen: c.Unseen && k.transforms}
}

// compareTable returns how the columns to write differ from a table's. Those with a Sample are judged
// by their values, and others by their types. Widened has what the table would need to hold them.
func (k evolution) compareTable(now []columnar.Column, table []stage.TableColumn, exact ...string) (d Diff) {
	written := make([]bool, len(table))
	for _, c := range now {
		at := tablechange.FindColumn(table, c.Name, exact...)
		if at < 0 {
			t := k.typeOf(c)
			isSampled := k.text && !c.Declared
			mayLoseSpelling := isSampled && features.HasSpellings(t)
			if c.Inferred || mayLoseSpelling {
				c.Native = features.InferredOrigin
			}
			if !isRowKind(c) { // the sink says what to do with a changelog
				change := stage.ColumnChange{Name: c.Name, Type: t, New: len(exact) > 0, Native: c.Native}
				d.Added = append(d.Added, Difference{Column: c.Name, To: t.String(), source: c, change: change})
			}
			continue
		}

		written[at] = true
		own := table[at]
		wider := Difference{Column: c.Name, From: own.Declared, source: c, known: columnar.Column{Type: own.Type}, change: stage.ColumnChange{Name: c.Name}}

		need := c.Type
		if c.Sample != nil && !c.Declared {
			need = needed(c.Sample.Extent, own.Type)
		}
		if t, ok := widen.Number(own.Type, need); ok && !t.Equal(own.Type) {
			wider.To = t.String()
			wider.change.Type = t
		} else if length := neededLength(c, own); own.Length > 0 && length > own.Length {
			wider.To = fmt.Sprintf("%d characters", length)
			wider.change.Type = own.Type
			wider.change.Length = length
		} else {
			continue
		}
		d.Widened = append(d.Widened, wider)
	}

	for i, c := range table {
		if !written[i] && !c.Default {
			d.Missing = append(d.Missing, Difference{Column: c.Name, From: c.Declared})
		}
	}
	return d
}
