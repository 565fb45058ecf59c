package plan

import (
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// Limit is a table's column that is narrower than the type of the values that it gets. The run has not
// widened it, and stops at the first value that does not fit, so that a new run can.
type Limit struct {
	Table  string `json:"table"` // the Sink.To
	Column string `json:"column"`
	Misfit string `json:"misfit"` // a condition on the output row, true if its value does not fit
}

// Exceeded is a Limit that a value does not fit.
type Exceeded struct {
	Limit
	Length int // of the longest such text, in characters
}

// LimitError reports the limits that a batch of rows exceeds. It is also a *format.DataError.
type LimitError struct{ Exceeded []Exceeded }

func (e *LimitError) Error() string { return e.Unwrap().Error() }

func (e *LimitError) Unwrap() error {
	first := e.Exceeded[0]
	return &format.DataError{Offset: format.Unplaced, Column: first.Column,
		Reason: advice.Textf("a value is too large for its column in %s", first.Table),
		Advice: advice.Plain("run the job again, which widens it")}
}
