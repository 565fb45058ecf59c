package outcome

import (
	"cmp"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// StaleTable is one of a job's many tables that it does not keep up to date.
type StaleTable struct {
	Table  string    `json:"table"`
	State  string    `json:"state"` // Postponed or Frozen
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"` // without any value of a row
}

// The states of a StaleTable.
const (
	Postponed = "postponed" // it fails, and later runs try again
	Frozen    = "frozen"    // the source no longer has it
)

// StaleTableOf describes the table of a record, if that is stale.
func StaleTableOf(r plan.TableRecord) (_ StaleTable, stale bool) {
	switch {
	case r.Postponed != nil:
		return StaleTable{r.Table, Postponed, r.Postponed.Since, cmp.Or(r.Postponed.Reason, "an earlier version did not record the cause")}, true
	case r.PartitionOf != "": // it was attached, or detached and then dropped
		return StaleTable{}, false
	case r.RenamedTo != "":
		return StaleTable{r.Table, Frozen, r.Missing.Began(), "it was renamed to " + r.RenamedTo}, true
	case r.Missing != "":
		return StaleTable{r.Table, Frozen, r.Missing.Began(), "the source no longer has it, or the role cannot see it"}, true
	}
	return StaleTable{}, false
}

// Status says since when the table has been in its state, and why.
func (t StaleTable) Status() string {
	return t.State + " since " + t.Since.UTC().Format(time.RFC3339) + ": " + t.Reason
}
