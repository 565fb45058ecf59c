package features

import "github.com/clinkctl/clinkctl/stage"

// CreatesTables reports whether a backend takes create_table without an error or a warning.
func CreatesTables(b stage.Backend) bool { return b.Capabilities != nil && b.NoCreate == "" }

// AcceptsSchemaChanges reports whether a backend takes on_schema_change without a warning, because
// it stores files, or tables that it can alter.
func AcceptsSchemaChanges(b stage.Backend) bool {
	return b.Capabilities == nil || b.Tables != nil && b.NoAlter == ""
}
