package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
	"github.com/clinkctl/clinkctl/internal/message/cause"
)

// Group is one finding, or those of several tables that have the same cause.
type Group []Finding

// Groups groups findings by their causes. With detailed, each finding is a group of its own.
func Groups(findings []Finding, detailed bool) (groups []Group) {
	lists := bycause.GroupUnless(detailed, findings, func(f Finding) bycause.Key {
		return bycause.Key{Table: f.Table, Kind: fmt.Sprintln(f.Kind, f.Job, f.Variables), Text: f.generalCause()}
	})

	for _, list := range lists {
		groups = append(groups, list)
	}
	return groups
}

// PostponedPrefix starts the cause of a PostponedTable finding. The reason for its failure follows.
const PostponedPrefix = "it is postponed: "

// generalCause returns the cause without the row or destination at which a postponed table has failed.
func (f Finding) generalCause() string {
	if f.Kind == PostponedTable {
		return PostponedPrefix + string(cause.Cause(f.Cause).General())
	}
	return f.Cause
}

// Brief counts and names the tables, and gives their cause, or that of the first if the causes differ.
func (g Group) Brief() string {
	first := g[0]
	if len(g) == 1 {
		return first.Brief()
	}

	tables := bycause.Tables(g, func(f Finding) string { return f.Table })
	differs := func(f Finding) bool { return f.generalCause() != first.generalCause() }
	if len(first.Variables) > 0 || slices.ContainsFunc(g, differs) {
		return tables + ", such as " + first.Brief()
	}
	return "each of " + tables + ": " + first.generalCause()
}

// String adds the remedy to Brief: that for all tables, or else that of the first.
func (g Group) String() string {
	first := g[0]
	if len(g) == 1 {
		return first.String()
	}

	remedy := first.Remedy
	if slices.ContainsFunc(g, func(f Finding) bool { return f.Remedy != remedy }) {
		remedy = "For " + first.Subject() + ": " + remedy
	}
	return g.Brief() + ". " + cmp.Or(first.RemedyForAll, remedy) + ". --verbose lists each table"
}

// Message returns the group as one warning about all of its tables.
func (g Group) Message() message.Message {
	var tables []string
	for _, f := range g {
		tables = append(tables, f.Table)
	}
	return message.Warnf(message.Code(g[0].Kind), "%s", g.String()).AboutTables(tables...)
}
