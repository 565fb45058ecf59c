package cli

import (
	"strings"
	"testing"
)

// TestOptionsAreOneTable checks that flags and variables follow from the keys, and that none is there twice.
func TestOptionsAreOneTable(t *testing.T) {
	names := map[string]bool{}
	for _, o := range append(runOptions(), subtasksOption()) {
		if o.Help == "" {
			t.Errorf("--%s has no help", o.Name())
		}
		if names[o.Name()] && o.Name() != "subtasks" { // of resume, and of run
			t.Errorf("--%s is there twice", o.Name())
		}
		names[o.Name()] = true
		if want := "CLINKCTL_" + strings.ToUpper(strings.ReplaceAll(o.Name(), "-", "_")); o.Env() != want {
			t.Errorf("the variable of --%s is %s", o.Name(), o.Env())
		}
	}
	for _, name := range strings.Fields("name from from-format to format columns checkpoint-bytes checkpoint-rows subtasks on-pending " +
		"on-empty guarantee grace commit-wait state key again wait progress log-format source-split-bytes") {
		if !names[name] {
			t.Errorf("there is no --%s", name)
		}
	}
}
