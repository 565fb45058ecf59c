package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// hasTableVariable reports whether text has a variable that differs for each table, such as {table}.
func hasTableVariable(text string) bool {
	return slices.ContainsFunc(plan.VariablesOf(text), plan.IsTableVariable)
}

// aboveTables returns the directory that holds everything written to a destination with a table
// variable, whatever the key and date. Any other destination is returned as it is.
func aboveTables(to string) string {
	if !hasTableVariable(to) {
		return to
	}

	segments := strings.Split(to, "/")
	first := slices.IndexFunc(segments, func(segment string) bool {
		return slices.ContainsFunc(plan.VariablesOf(segment), func(name string) bool {
			return plan.IsTableVariable(name) || slices.Contains(plan.Variables, template.Base(name))
		})
	})
	if first == 0 {
		return "./"
	}
	return strings.Join(segments[:first], "/") + "/"
}

// setDestination makes the settings those of a job that stands for its only sink. Its source is never opened.
func setDestination(s *config.Settings, to, table string, variables []string) error {
	defined := slices.ContainsFunc(variables, func(text string) bool {
		name, _, _ := strings.Cut(text, "=")
		return plan.IsTableVariable(name)
	})
	if !defined { // with --var table=..., {table} is an ordinary variable of a single table's job
		to = aboveTables(to)
		if hasTableVariable(table) {
			return cmp.Or(s.Set("sinks.0.to", to), s.Set("source.path", "sqlite://unused"), s.Set("source.tables", "all"))
		}
	}
	return cmp.Or(s.Set("sinks.0.to", to), s.Set("source.path", "-"), s.Set("source.format", "csv"))
}
