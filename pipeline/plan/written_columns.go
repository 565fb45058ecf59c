package plan

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/origin"
	"github.com/clinkctl/clinkctl/runstate"
)

// Written is what a commit hands on about the columns that it has written to tables, from a source with
// types. The tables cannot say that themselves: they may have been altered for a run that then failed.
type Written struct {
	Source  string            `json:"source,omitempty"`  // see DigestOfColumns
	Types   map[string]string `json:"types"`             // by output column
	Key     []string          `json:"key,omitempty"`     // that create_table would have given them
	Former  []string          `json:"former,omitempty"`  // earlier output columns that a table still has
	Retyped []string          `json:"retyped,omitempty"` // output columns whose new type a table has not taken
	Origins []origin.Table    `json:"origins,omitempty"` // of the source columns of a cursor upsert
}

// Migration returns why the values that were written may differ from those of a source with these
// origins, or "". Unless the job follows its source, a table that was merely rebuilt does not count.
func (w Written) Migration(now []origin.Table, follows bool) string {
	change := origin.Compare(w.Origins, now)
	if change.Routine && !follows {
		return ""
	}
	return change.Reason
}

// DigestOfColumns identifies the names and types of a source's columns.
func DigestOfColumns(columns []columnar.Column) string {
	var text []byte
	for _, c := range columns {
		text = fmt.Appendf(text, "%q %s,", c.Name, c.Type)
	}
	return runstate.DigestOf(text)
}

// WrittenBy returns what a run of one table has written, or nil if that is not known. For a run of an
// earlier release, it goes by the plan's columns.
func WrittenBy(commit *runstate.State) *Written {
	if commit == nil {
		return nil
	}
	p, _ := Decode(commit.Begun.Plan) // an unreadable plan has no columns
	if p.Resolved.Written != nil || len(p.Columns) == 0 {
		return p.Resolved.Written
	}
	w := &Written{Types: map[string]string{}}
	for _, c := range p.OutputColumns() {
		if p.Source.Format == "" && slices.Contains(p.Resolved.Optional, c.Name) {
			w.Former = append(w.Former, c.Name)
		} else {
			w.Types[c.Name] = c.Type
		}
	}
	return w
}
