package sqldb

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/plan"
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
	Ordinary Class = iota
	Derived        // such as a view; a pattern must spell out its name
	System         // a pattern must spell out its name, and its schema if it has one
)

// Choice is what a job's patterns say about a relation.
type Choice int

// The choices. A relation is Excluded even if nothing else matches it.
const (
	Ignored Choice = iota
	Excluded
	Skipped // a wildcard matches it, but its class needs its name
	Matched
	Named
)

// Selected reports whether the job asks for the relation.
func (c Choice) Selected() bool { return c >= Matched }

// bookkeeping lists the tables that clinkctl's sinks create for themselves.
var bookkeeping = []string{"clinkctl_metadata", "clinkctl_commits"}

// Selector applies a job's patterns, and remembers which of them have matched.
type Selector struct {
	include, exclude []tablename.Pattern
	matched          []bool   // by pattern
	passedOver       []string // by pattern, a relation that it matches but cannot select, and why
	views            bool     // see plan.Source
	seen             []Entry  // all that Choose was given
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

func reaches(p tablename.Pattern, e Entry) bool {
	return (p.Qualified() || e.Visible) && p.Match(e.Name)
}

// Considers reports whether a pattern matches a relation, whatever its class.
func (s *Selector) Considers(e Entry) bool {
	return slices.ContainsFunc(s.include, func(p tablename.Pattern) bool { return reaches(p, e) })
}

// Choose applies the patterns to a relation.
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
	for i, p := range s.include {
		if !s.matched[i] || len(l.Tables) == 0 {
			l.Unmatched = append(l.Unmatched, p.String())
		}
		if !s.matched[i] && s.passedOver[i] != "" {
			l.Warnings = append(l.Warnings, fmt.Sprintf("the pattern %s matches %s", p, s.passedOver[i]))
		}
	}
}

// Ref returns the shortest text that plan.Source.Table parses into the given parts of a name.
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
