//go:build integration

package local_test

import "testing"

// TestScriptsWithTools runs the scripts that need jq, xxhsum or Python.
func TestScriptsWithTools(t *testing.T) { runScripts(t, "testdata/tools") }
