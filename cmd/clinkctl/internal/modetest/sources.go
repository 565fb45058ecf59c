package modetest

import "github.com/clinkctl/clinkctl/pipeline/plan"

// A SourceMode is a row of the table of sources.
type SourceMode struct {
	Title string // Markdown
	Page  string // that explains it, relative to docs/reference
	// Top and Source are the settings that select it, at the top of a job and in its source.
	Top, Source map[string]any

	Supports func(plan.Capabilities) bool
}

// SourceModes returns the modes that depend on what a source's connector declares, in the order of the table.
func SourceModes() []SourceMode {
	type settings = map[string]any
	return []SourceMode{
		{Title: "`clinkctl mirror`, or `incremental: changes`", Page: "../guides/mirror.md",
			Top:      settings{"incremental": "changes"},
			Supports: func(can plan.Capabilities) bool { return can.ChangeLog }},
		{Title: "`create_slot`", Page: "../connectors/postgres.md#change-capture",
			Top:      settings{"incremental": "changes", "create_slot": true},
			Supports: func(can plan.Capabilities) bool { return can.ChangeLog && can.ReplicationSlots }},
		{Title: "`incremental: bookmark`", Page: "../guides/other-sources.md#bookmarks",
			Top:      settings{"incremental": "bookmark"},
			Supports: func(can plan.Capabilities) bool { return can.Bookmarks }},
		{Title: "`source.consistency: range`", Page: "../guides/reading-databases.md#resuming-a-long-export",
			Source:   settings{"consistency": "range"},
			Supports: func(can plan.Capabilities) bool { return can.KeyRanges }},
		{Title: "`keep_definitions`", Page: "../guides/mirror.md#indexes-enums-and-collations",
			Top:      settings{"keep_definitions": true, "on_schema_change": "follow"},
			Supports: func(can plan.Capabilities) bool { return can.Definitions }},
		{Title: "`yield_after`", Page: "../guides/reading-databases.md#locks",
			Top:      settings{"yield_after": "5s"},
			Supports: func(can plan.Capabilities) bool { return can.Yields }},
		{Title: "`source.accept_row_security`", Page: "../guides/reading-databases.md#row-level-security",
			Source:   settings{"accept_row_security": true},
			Supports: func(can plan.Capabilities) bool { return can.RowSecurity }},
	}
}
