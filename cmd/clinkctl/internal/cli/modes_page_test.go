//go:build !slim

package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/modetest"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

const modesIntro = `# Modes, sinks and sources

` + generatedNote + `

## Sinks

This table shows which ways of writing each kind of destination (sink) supports. Add the flags to ` + "`clinkctl export`" + `, or use the
[matching settings](job-file.md) in a job file. If a cell is empty, a job that asks for that combination exits with code 64, and the message names an
alternative. If a cell says "ignored", the option has no effect there, and the run warns.

The first three rows give the [delivery guarantee](../concepts.md#the-guarantee) of a run that has a key. Some guarantees have conditions,
which ` + "`clinkctl backends`" + ` lists.

`

const sourcesIntro = `
## Sources

These settings depend on the kind of source. If a cell is empty, a job that has the setting exits with code 64. Files support none of them.

`

// modesPage renders the table of modes and sinks. Sinks with the same cells share a column, and modes
// that all of them support follow in a list.
func modesPage(backends []stage.Backend) string {
	var differing []modetest.Mode
	var common []string
	for _, m := range modetest.All() {
		if slices.ContainsFunc(backends, func(b stage.Backend) bool { return !m.Supports(b) }) {
			differing = append(differing, m)
		} else {
			common = append(common, "- "+modeLink(m))
		}
	}
	var names []string
	var columns [][]string
	for _, files := range []bool{true, false} {
		for _, b := range backends {
			if modetest.IsFiles(b) != files {
				continue
			}
			var cells []string
			for _, m := range differing {
				cells = append(cells, modeCell(m, b))
			}
			if i := slices.IndexFunc(columns, func(other []string) bool { return slices.Equal(other, cells) }); i >= 0 {
				names[i] += ", " + b.Name
			} else {
				names, columns = append(names, b.Name), append(columns, cells)
			}
		}
	}
	var page strings.Builder
	fmt.Fprintf(&page, "%s| Mode | %s |\n|---|%s\n", modesIntro, strings.Join(names, " | "), strings.Repeat("---|", len(names)))
	for i, m := range differing {
		fmt.Fprintf(&page, "| %s |", modeLink(m))
		for _, cells := range columns {
			fmt.Fprintf(&page, " %s |", cells[i])
		}
		page.WriteString("\n")
	}
	fmt.Fprintf(&page, "\nEvery sink supports:\n\n%s\n\nNot all modes can be combined; each one's page has its limits.\n", strings.Join(common, "\n"))
	return page.String() + sourcesTable(production.Wiring().Connectors)
}

// sourcesTable renders the table of modes and source connectors. Connectors with the same cells share a column.
func sourcesTable(connectors []source.Connector) string {
	modes := modetest.SourceModes()

	var names []string
	var columns [][]string
	for _, c := range connectors {
		cells := make([]string, len(modes))
		for i, m := range modes {
			if m.Supports(c.Can()) {
				cells[i] = "yes"
			}
		}

		if i := slices.IndexFunc(columns, func(other []string) bool { return slices.Equal(other, cells) }); i >= 0 {
			names[i] += ", " + c.Name
			continue
		}
		names = append(names, c.Name)
		columns = append(columns, cells)
	}

	var table strings.Builder
	fmt.Fprintf(&table, "%s| Setting | %s |\n|---|%s\n", sourcesIntro, strings.Join(names, " | "), strings.Repeat("---|", len(names)))
	for i, m := range modes {
		fmt.Fprintf(&table, "| [%s](%s) |", m.Title, m.Page)
		for _, cells := range columns {
			fmt.Fprintf(&table, " %s |", cells[i])
		}
		table.WriteString("\n")
	}
	return table.String()
}

func modeLink(m modetest.Mode) string { return fmt.Sprintf("[%s](%s)", m.Title, m.Page) }

func modeCell(m modetest.Mode, b stage.Backend) string {
	switch {
	case m.Warns(b):
		return "ignored"
	case !m.Supports(b):
		return ""
	case m.Name == m.Writes:
		return strings.ReplaceAll(b.InMode(m.Writes).Guarantee.String(), "_", " ")
	}
	return "yes"
}
