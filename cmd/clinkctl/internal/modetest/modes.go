// Package modetest lists the modes that a user can choose, and derives from the declarations of a backend or
// source connector whether it supports each. The manual's tables of modes and the tests of their cells share it.
package modetest

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// A Mode is a row of the table.
type Mode struct {
	Name   string // the job key or value that selects it, as messages spell it
	Title  string // Markdown
	Page   string // that explains it, relative to docs/reference
	Writes string // the sink's `mode`; "" if any will do
	Flags  string // that select it, together with Writes
	Source Source

	Supports func(stage.Backend) bool
	// Ignores reports whether an unsupported mode only causes a warning. It may be nil.
	Ignores func(stage.Backend) bool
	// Connects means that the refusal depends on what the destination holds.
	Connects bool
}

// All returns the modes in the order of the table.
func All() []Mode {
	const captures = "--incremental changes --create-slot"
	return []Mode{
		{Name: "append", Title: "Append, the default", Page: "../guides/export.md#repeating-a-command", Writes: "append", Supports: has("append")},
		{Name: "replace", Title: "`--mode replace`", Page: "../guides/correcting.md#replacing-a-whole-table", Writes: "replace", Supports: has("replace")},
		{Name: "upsert", Title: "`--mode upsert`", Page: "../guides/writing-tables.md#upserts", Writes: "upsert", Supports: has("upsert")},
		{Name: "delete_missing", Title: "`--delete-missing`", Page: "../guides/writing-tables.md#deleting-missing-rows", Writes: "upsert",
			Flags: "--delete-missing", Supports: deletesMissing},
		{Name: "version_column", Title: "`--version-column`", Page: "../guides/writing-tables.md#keeping-the-newest-version", Writes: "upsert",
			Flags: "--version-column n", Supports: isSQL},
		{Name: "replace_where", Title: "`--replace-where`", Page: "../guides/correcting.md#replacing-part-of-a-table", Writes: "append",
			Flags: "--replace-where part={key}", Supports: replacesScope},
		{Name: "overwrite", Title: "`--overwrite` alone", Page: "../guides/correcting.md#overwriting-an-export", Flags: "--overwrite", Supports: IsFiles, Connects: true},
		{Name: "forget", Title: "`clinkctl forget`", Page: "../operations/storage.md#deleting-old-exports", Supports: IsFiles},
		{Name: "format", Title: "`--format`, or a single file", Page: "../guides/writing-files.md#single-file", Flags: "--format ndjson", Supports: IsFiles},
		{Name: "ours", Title: "Replacing a single file", Page: "../guides/writing-files.md#single-file", Flags: "--replace ours",
			Supports: func(b stage.Backend) bool { return IsFiles(b) && b.Keeps == "" }},
		{Name: "layout", Title: "`--layout dir`", Page: "../guides/writing-files.md#atomic-directory", Flags: "--layout dir",
			Supports: func(b stage.Backend) bool { return IsFiles(b) && b.NoSets == "" }},
		{Name: "marker", Title: "`--marker`", Page: "../guides/writing-files.md#success-marker", Flags: "--marker _SUCCESS", Supports: IsFiles},
		{Name: "partition_by", Title: "`--partition-by`", Page: "../guides/writing-files.md#hive-partitioning", Flags: "--partition-by part",
			Supports: func(b stage.Backend) bool { return IsFiles(b) || slices.Contains(b.SinkKeys, "partition_by") }},
		{Name: "create_table", Title: "Creating a missing table or topic", Page: "../guides/writing-tables.md", Flags: "--create-table", Supports: createsTables,
			Ignores: func(b stage.Backend) bool { return b.NoCreate != "" }},
		{Name: "on_schema_change", Title: "Adding the source's new columns", Page: "../guides/schema-changes.md#policies", Flags: "--on-schema-change add",
			Supports: func(b stage.Backend) bool { return b.NoAlter == "" }, Ignores: func(b stage.Backend) bool { return b.NoAlter != "" }},
		{Name: "on_constraint", Title: "`--on-constraint reject`", Page: "../guides/columns.md#constraint-violations", Flags: "--on-constraint reject --rejects-to {dir}/rejects/",
			Supports: func(b stage.Backend) bool { return b.InMode(b.Modes()[0]).Sifts }},
		{Name: "tables", Title: "Many tables", Page: "../guides/many-tables.md", Source: Tables,
			Supports: func(b stage.Backend) bool { return IsFiles(b) || b.TableSets != nil }},
		{Name: "changes", Title: "`--incremental changes`, as change rows", Page: "../guides/change-files.md", Writes: "append", Flags: captures, Source: Log, Supports: has("append")},
		{Name: "mirror", Title: "`clinkctl mirror`", Page: "../guides/mirror.md", Writes: "upsert", Flags: captures, Source: Log, Supports: features.CanMirror},
		{Name: "state", Title: "`--state sink`", Page: "../operations/storage.md#state-in-an-object-store", Flags: "--state sink",
			Supports: func(b stage.Backend) bool { return b.State != nil }},

		{Name: "again", Title: "`--again`", Page: "../guides/correcting.md#exporting-a-key-again", Flags: "--again 1", Supports: always},
		{Name: "checkpoint", Title: "`--commit checkpoint`", Page: "../guides/incremental.md#committing-in-steps", Flags: "--commit checkpoint --checkpoint-rows 2", Supports: always},
		{Name: "incremental_files", Title: "`--incremental files`", Page: "../guides/incremental.md#new-files", Flags: "--incremental files", Supports: always},
		{Name: "cursor", Title: "`--cursor`", Page: "../guides/incremental.md#new-rows", Flags: "--incremental cursor --cursor id --lag 0s", Source: Table, Supports: always},
		{Name: "on_bad_row", Title: "`--on-bad-row reject`", Page: "../guides/columns.md#bad-rows", Flags: "--on-bad-row reject --rejects-to {dir}/rejects/", Supports: always},
	}
}

// Warns reports whether the backend accepts the mode with a warning that it has no effect.
func (m Mode) Warns(b stage.Backend) bool { return m.Ignores != nil && m.Ignores(b) }

// Alternative returns a word of a refusal's advice, which follows its first clause. The word names a mode
// that the backend supports, or another backend that supports this mode. It is "" if there is none.
func (m Mode) Alternative(refusal string, b stage.Backend, others []stage.Backend) string {
	for line := range strings.Lines(strings.ReplaceAll(strings.ToLower(refusal), "-", "_")) {
		_, advice, _ := strings.Cut(strings.ReplaceAll(line, ". ", ";"), ";")
		if strings.HasPrefix(line, "time=") { // a log record
			continue
		}
		for _, word := range regexp.MustCompile(`[a-z]\w*`).FindAllString(advice, -1) {
			if slices.ContainsFunc(All(), func(o Mode) bool { return o.Name == word && o.Supports(b) }) ||
				slices.ContainsFunc(others, func(o stage.Backend) bool { return strings.HasPrefix(word, o.Name) && m.Supports(o) }) {
				return word
			}
		}
	}
	return ""
}

// IsFiles reports whether the backend stores files, and not tables or topics.
func IsFiles(b stage.Backend) bool { return b.Capabilities == nil }

func always(stage.Backend) bool { return true }

func has(mode string) func(stage.Backend) bool {
	return func(b stage.Backend) bool { return slices.Contains(b.Modes(), mode) }
}

func isSQL(b stage.Backend) bool { return has("upsert")(b) && b.InMode("upsert").Sifts }

func deletesMissing(b stage.Backend) bool {
	return !IsFiles(b) && b.Capabilities(stage.Place{Shape: map[string]any{"mode": "upsert", "delete_missing": true}}).DeleteMissing
}

func createsTables(b stage.Backend) bool { return !IsFiles(b) && b.NoCreate == "" }

func replacesScope(b stage.Backend) bool {
	return !IsFiles(b) && b.Capabilities(stage.Place{Shape: map[string]any{"mode": "replace", "replace_where": "a = 1"}}).Scope != ""
}
