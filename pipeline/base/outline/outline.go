// Package outline decodes a run's plan without History.Tables and History.Log. Those describe every
// table of the job, so they are nearly all of a large plan, and most readers need neither.
package outline

import (
	"bytes"
	"encoding/json/jsontext"
	"iter"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Of returns a copy of a run's first record that has the outline of its plan. It must not be stored.
func Of(b *runstate.Begun) *runstate.Begun {
	outlined := *b
	outlined.Plan = withoutTables(b.Plan)
	return &outlined
}

// Plan is plan.Decode for the outline of a run's plan.
func Plan(b *runstate.Begun) (plan.Plan, error) { return plan.Decode(Of(b).Plan) }

// History is plan.HistoryOf for the outline of a run's plan.
func History(b *runstate.Begun) *plan.History { return plan.HistoryOf(Of(b)) }

// withoutTables empties the two fields in a plan's JSON. It returns invalid JSON unchanged.
func withoutTables(text []byte) []byte {
	d := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true))
	var kept []byte
	var keepFrom int64

	for field := range members(d) {
		if field != "history" || d.PeekKind() != '{' {
			_ = d.SkipValue() // an error ends members
			continue
		}
		for name := range members(d) {
			value, _ := d.ReadValue()
			if end := d.InputOffset(); len(value) > 1 && (name == "tables" || name == "log") && value.Kind() != 'n' {
				kept = append(kept, text[keepFrom:end-int64(len(value))+1]...) // up to its opening bracket
				keepFrom = end - 1
			}
		}
	}
	return append(kept, text[keepFrom:]...)
}

// members reads an object, and yields each name. The caller reads each value.
func members(d *jsontext.Decoder) iter.Seq[string] {
	return func(yield func(string) bool) {
		if open, _ := d.ReadToken(); open.Kind() != '{' {
			return
		}
		for {
			name, _ := d.ReadToken()
			if name.Kind() != '"' || !yield(name.String()) {
				return
			}
		}
	}
}
