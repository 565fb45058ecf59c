package outcome

import (
	"errors"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/runstate"
)

// Journals store an abort's reason only as text. Later runs search for these phrases, so they
// must never be reworded.
const (
	whyPartialRead = cause.RerunAdvice
	whySlotLost    = "another process with the same key superseded this run" // from publish.ErrSlotLost

	// WhyPartsTaken is the text of parts.ErrTaken.
	WhyPartsTaken = "another run has taken this run's part numbers"
)

// StartsOverAfter reports whether a run was aborted by an interruption or a race, as opposed to bad
// data or an operator.
func StartsOverAfter(why string) bool {
	return why == runstate.WhyYielded || why == runstate.WhyUndone || strings.Contains(why, whyPartialRead) || strings.Contains(why, whySlotLost) ||
		strings.Contains(why, WhyPartsTaken) || strings.Contains(why, keyranges.ErrRedefined.Error())
}

// Rules for sources that cannot be read twice. A fully staged run commits without its source. Any
// other interrupted run aborts, and only a new request for the same key starts it over.

// ErrPartialRead marks the failure of a run that has consumed only part of such a source.
var ErrPartialRead = errors.New(whyPartialRead)
