package plan

import (
	"fmt"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// DefaultMaxRejects is the default limit on rejected records.
const DefaultMaxRejects = 1000

// The extension and format of reject files.
const (
	RejectsExt    = "rejects.ndjson"
	RejectsFormat = "ndjson"
)

// OnConstraint is the job key that is also an option of the table.
const OnConstraint = "on_constraint"

// RejectsBadRows reports whether invalid records go to the rejects sink instead of failing the run.
func (p Plan) RejectsBadRows() bool { return p.Rejects() && !p.FailBadRows }

// RejectsViolations reports whether the rows that the table's constraints refuse go to the rejects sink.
func (p Plan) RejectsViolations() bool {
	return len(p.Sinks) > 0 && p.Sinks[0].Shape[OnConstraint] == "reject"
}

// CheckRejects fails if the count, with that of a load's earlier ranges, exceeds MaxRejects. example
// may be nil.
func (p Plan) CheckRejects(rejected int64, example *format.DataError) error {
	if rejected += p.History.CursorRange().Rejected; rejected <= p.MaxRejects {
		return nil
	}
	count := fmt.Sprintf("%d records were", rejected)
	if rejected == 1 {
		count = "1 record was"
	}
	text := advice.Textf("%s rejected, but %s is %d", count, advice.Key("max_rejects"), p.MaxRejects)
	e := &format.DataError{Offset: format.Unplaced}
	if example != nil {
		e.Summary = text.String()
		text = advice.Textf("%s; for example, %v", text, p.MaskedCopy(example))
	}
	e.Reason = text
	return e
}
