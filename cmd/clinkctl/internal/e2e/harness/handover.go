package harness

import (
	"encoding/json"
	"strings"
)

// Handover is the object that a loader's command receives.
type Handover struct {
	Run, Key, Table string
	Rows            int
	Columns         []struct{ Name, Type string }
	Files, Replaces []string
}

// Handovers decodes the output of a quiet load whose command has printed its input.
func (r Result) Handovers() (all []Handover) {
	r.t.Helper()
	for line := range strings.Lines(r.Out) {
		var h Handover
		if err := json.Unmarshal([]byte(line), &h); err != nil {
			r.t.Fatalf("%v: %s", err, line)
		}
		all = append(all, h)
	}
	return all
}
