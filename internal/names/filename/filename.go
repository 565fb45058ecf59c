// Package filename describes the names that a job gives to its published files and trigger files.
package filename

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/runstate"
)

// Template is a file name with at most one {part} or {part:WIDTH}. In a journaled plan it has no other
// variables.
type Template string

// Part is the name of the variable for a file's number.
const Part = "part"

// Numbered reports whether the template has {part}.
func (t Template) Numbered() bool {
	_, part, _ := template.Cut(string(t), Part)
	return part != ""
}

// Cut returns the text around {part}, and the least number of digits.
func (t Template) Cut() (before, after string, width int) {
	before, part, after := template.Cut(string(t), Part)
	width, _ = strconv.Atoi(strings.TrimPrefix(part, Part+":")) // 0 without a width
	return before, after, width
}

// Name returns the name of a part.
func (t Template) Name(part int64) string {
	if !t.Numbered() {
		return string(t)
	}
	before, after, width := t.Cut()
	return fmt.Sprintf("%s%0*d%s", before, width, part, after)
}

// Part is the inverse of Name. It returns 0 if the name has no number.
func (t Template) Part(name string) int64 {
	before, after, _ := t.Cut()
	part, _ := strconv.ParseInt(strings.TrimSuffix(strings.TrimPrefix(name, before), after), 10, 64)
	return part
}

// Naming is how one destination names its files. The zero value gives the default names.
type Naming struct {
	File      Template `json:"file,omitempty"`
	Series    string   `json:"series,omitempty"`     // identifies the counter of {part} in the directory
	FirstPart int64    `json:"first_part,omitempty"` // the lowest number to use

	Trigger       Template `json:"trigger,omitempty"`        // a marker with variables
	SharedTrigger bool     `json:"shared_trigger,omitempty"` // other exports may have the same one
	EarlierRows   bool     `json:"earlier_rows,omitempty"`   // earlier ranges of the load have published some
}

// Of returns the naming of one of a run's sinks.
func Of(b *runstate.Begun, sink int) Naming {
	var plan struct{ Sinks []struct{ Naming Naming } }
	if len(b.Streams) > 0 || json.Unmarshal(b.Plan, &plan) != nil || sink >= len(plan.Sinks) {
		return Naming{}
	}
	return plan.Sinks[sink].Naming
}

// Parts returns the numbers of a run's files at a sink, in the order of their rows.
func (n Naming) Parts(s *runstate.State, sink int) (parts []int64) {
	for h := range s.Kept() {
		if h.Sink == sink {
			parts = append(parts, n.File.Part(h.As))
		}
	}
	return parts
}

// Triggers returns the trigger files that follow a run's files at a sink: one for each part, or one for
// the whole export. A run that has lost files, or an export that has none, announces nothing.
func (n Naming) Triggers(s *runstate.State, sink int) (names []string) {
	if n.Trigger == "" || len(s.Lost()) > 0 {
		return nil
	}
	parts := n.Parts(s, sink)
	if n.Trigger.Numbered() {
		for _, part := range parts {
			names = append(names, n.Trigger.Name(part))
		}
		return names
	}
	hasFiles := len(parts) > 0 || s.Totals().Rows > 0 || n.EarlierRows
	if hasFiles && s.Final() {
		return []string{string(n.Trigger)}
	}
	return nil
}
