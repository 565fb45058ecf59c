package sqldb

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// Entry is a relation in a catalog.
type Entry struct {
	tablename.Name
	Visible bool // its name needs no schema
	Class   Class
}

// Class decides which patterns can select a relation.
type Class int

// The classes.
const (
	Ordinary Class = iota // a table, which a wildcard can select
	Derived               // such as a view; a pattern must spell out its name
	System                // a pattern must spell out its name, and its schema if it has one
)

// Choice is what a job's patterns say about a relation.
type Choice int

// The choices. If several patterns match a relation, the highest choice wins, but Excluded overrides
// all others.
const (
	Ignored  Choice = iota // no pattern applies to the relation
	Excluded               // an exclusion matches it, whether or not another pattern does
	Skipped                // a wildcard matches it, but its class requires a pattern with its name
	Matched                // a wildcard selects it
	Named                  // a pattern spells out its name
)

// Selected reports whether the job asks for the relation.
func (c Choice) Selected() bool { return c >= Matched }

// bookkeeping lists the tables that clinkctl's sinks create for themselves.
var bookkeeping = []string{"clinkctl_metadata", "clinkctl_commits", features.FreshnessTable}

// Selector applies a job's patterns, and remembers which of them have matched.
type Selector struct {
	include, exclude []tablename.Pattern
	matched          []bool   // for each include pattern, whether it has selected a relation
	passedOver       []string // for each include pattern, a relation that it matches but cannot select, and why
	views            bool     // wildcards select views too
	seen             []Entry  // every relation that was passed to Choose

	WithIndexes bool // the listing includes the tables' indexes
}

// NewSelector returns the selector of a source with many tables.
func NewSelector(s plan.Source) (*Selector, error) {
	include, err := tablename.ParseAll(s.Tables)
	if err != nil {
		return nil, err
	}

	exclude, err := tablename.ParseAll(s.ExcludeTables)
	return &Selector{
		include:    include,
		exclude:    exclude,
		matched:    make([]bool, len(include)),
		passedOver: make([]string, len(include)),
		views:      s.Views,
	}, err
}

// reaches reports whether an include pattern matches a relation. A pattern without a schema matches
// only the relations whose names need no schema.
func reaches(p tablename.Pattern, e Entry) bool {
	return (p.Qualified() || e.Visible) && p.Match(e.Name)
}

// Considers reports whether an include pattern matches a relation, regardless of its class and of
// exclusions. Unlike Choose, it records nothing.
func (s *Selector) Considers(e Entry) bool {
	return slices.ContainsFunc(s.include, func(p tablename.Pattern) bool { return reaches(p, e) })
}

// Choose applies the patterns to a relation. It records which patterns have matched, so that
// complete can report the others.
func (s *Selector) Choose(e Entry) (choice Choice) {
	s.seen = append(s.seen, e)

	for i, p := range s.include {
		switch {
		case !reaches(p, e):
		case slices.Contains(bookkeeping, e.Table):
			s.passedOver[i] = Ref(e.Schema, e.Table) + ", but clinkctl's own tables are never exported"
		case p.Names(e.Name), p.Literal() && e.Class != System:
			s.matched[i] = true
			choice = Named
		case e.Class == Ordinary, e.Class == Derived && s.views:
			s.matched[i] = true
			choice = max(choice, Matched)
		default:
			choice = max(choice, Skipped)
			if e.Class == Derived {
				s.passedOver[i] = Ref(e.Schema, e.Table) + ", but views and the like are exported only if a pattern spells out their name"
			}
		}
	}

	if slices.ContainsFunc(s.exclude, func(p tablename.Pattern) bool { return p.Match(e.Name) }) {
		return Excluded
	}
	return choice
}

// complete sorts a listing and adds the unmatched patterns. A pattern whose tables are all excluded is
// not a mistake, unless nothing is left at all.
func (s *Selector) complete(l *tableset.Listing) {
	slices.SortFunc(l.Tables, func(a, b tableset.Table) int { return strings.Compare(a.Ref, b.Ref) })

	s.markWorkTables(l.Tables)

	for i, p := range s.include {
		if !s.matched[i] || len(l.Tables) == 0 {
			l.Unmatched = append(l.Unmatched, p.String())
		}
		if !s.matched[i] && s.passedOver[i] != "" {
			l.Warnings = append(l.Warnings, message.Warnf("table_selection", "the pattern %s matches %s", p, s.passedOver[i]))
		}
	}
}

// Ref joins the parts of a table's name into the shortest text that is valid as plan.Source.Table.
// It quotes a part only if that contains a dot or starts with a quote.
func Ref(parts ...string) string {
	quoted := slices.Clone(parts)
	for i, part := range parts {
		if strings.Contains(part, ".") || strings.IndexAny(part, "\"`") == 0 {
			quoted[i] = Postgres.Quote(part)
		}
	}
	return strings.Join(quoted, ".")
}

// Some lists names for a message, and abbreviates a long list.
func Some(names []string) string {
	const shown = 5
	names = slices.Sorted(slices.Values(names))
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
