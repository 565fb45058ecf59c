// Package outline decodes a run's plan without History.Tables and History.Log. Those describe every
// table of the job, so they are nearly all of a large plan, and most readers need neither.
package outline

import (
	"bytes"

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

// withoutTables empties the two fields in a plan's compact JSON. It is many times faster than having
// encoding/json skip them.
func withoutTables(text []byte) []byte {
	var kept []byte
	var depth, keepFrom int
	var inHistory, skipping bool

	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = endOfString(text, i)
		case '{', '[':
			depth++
			if depth == 2 {
				inHistory = endsWithKey(text[:i], "history")
			}
			if depth == 3 && inHistory && (endsWithKey(text[:i], "tables") || endsWithKey(text[:i], "log")) {
				kept = append(kept, text[keepFrom:i+1]...)
				skipping = true
			}
		case '}', ']':
			if depth == 3 && skipping {
				keepFrom = i
				skipping = false
			}
			depth--
		}
	}
	return append(kept, text[keepFrom:]...)
}

func endsWithKey(text []byte, key string) bool { return bytes.HasSuffix(text, []byte(`"`+key+`":`)) }

// endOfString returns the index of the quote that closes the string which opens at start.
func endOfString(text []byte, start int) int {
	i := start + 1
	for i < len(text) && text[i] != '"' {
		if text[i] == '\\' {
			i++
		}
		i++
	}
	return i
}
