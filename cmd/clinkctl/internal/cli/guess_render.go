package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/columnar"
)

// renderGuessedJob renders the job file.
func renderGuessedJob(from string, values map[string]any, guess guessed) string {
	text := renderJob(from, values, guess)
	if err := config.CheckYAML([]byte(text)); err != nil && len(guess.columns)+len(guess.tables) > 0 {
		return renderJob(from, values, guessed{failure: guess.failure}) + "# The columns do not fit in a job file, so each run infers them.\n"
	}
	return text
}

func renderJob(from string, values map[string]any, guess guessed) string {
	var text strings.Builder
	text.WriteString(schemaLine)
	fmt.Fprintf(&text, "# Inferred from %s. Review it, then check the output with `clinkctl preview`.\n", ui.EscapeLine(from))
	if guess.failure != "" {
		text.WriteString("# This job would fail: " + strings.ReplaceAll(ui.EscapeLines(guess.failure), "\n", "\n#") + "\n")
	}

	if vars := values["vars"]; vars != nil {
		fmt.Fprintf(&text, "vars: %s\n", flowYAML(vars))
	}
	text.WriteString("source:\n")
	writeMapping(&text, "  ", values["source"], "path")
	writeColumns(&text, "  ", guess.columns)

	text.WriteString("sinks:\n")
	for _, sink := range values["sinks"].([]any) {
		writeMapping(&text, "  - ", sink, "to")
	}

	if len(guess.tables) > 0 {
		text.WriteString("# A table without an entry is exported with all the columns that it has at the time.\ntables:\n")
	}
	for _, t := range guess.tables {
		fmt.Fprintf(&text, "  - match: %s\n", flowYAML(t.match))
		writeColumns(&text, "    ", t.columns)
	}
	return text.String()
}

func writeColumns(text *strings.Builder, indent string, columns []columnar.Column) {
	if len(columns) > 0 {
		text.WriteString(indent + "columns:\n")
	}
	for _, c := range columns {
		note := ""
		if c.Type.Kind == 0 {
			note = " # no values in the sample"
		}
		fmt.Fprintf(text, "%s  - %s%s\n", indent, flowYAML(declaration(c)), note)
	}
}

// declaration returns a guessed column as a job file has it.
func declaration(c columnar.Column) map[string]any {
	c.Type.Kind = cmp.Or(c.Type.Kind, columnar.String)
	column := map[string]any{"name": c.Name, "type": c.Type.String()}
	if c.Required {
		column["required"] = true
	}
	return column
}

// writeMapping writes a YAML mapping. The key named by first comes first, then format, and then the
// others in alphabetical order. Only the first line gets the list marker that indent may have.
func writeMapping(text *strings.Builder, indent string, mapping any, first string) {
	m, _ := mapping.(map[string]any)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(name string) bool { return name == first || name == "format" })
	for _, name := range append([]string{first, "format"}, names...) {
		if m[name] == nil {
			continue
		}
		fmt.Fprintf(text, "%s%s: %s\n", indent, name, flowYAML(m[name]))
		indent = strings.Repeat(" ", len(indent))
	}
}

// flowYAML renders a value as one line of YAML.
func flowYAML(v any) string {
	var n yaml.Node
	if err := n.Encode(v); err != nil {
		return fmt.Sprint(v) // unreachable for values that came from YAML
	}

	inline(&n)
	text, err := yaml.Marshal(&n)
	if err != nil {
		return fmt.Sprint(v)
	}
	return strings.TrimSuffix(string(text), "\n")
}

func inline(n *yaml.Node) {
	if n.Kind != yaml.ScalarNode {
		n.Style = yaml.FlowStyle
	} else if ui.EscapeLine(n.Value) != n.Value {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, c := range n.Content {
		inline(c)
	}
}
