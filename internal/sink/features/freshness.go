package features

import (
	"context"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/stage"
)

// FreshnessTable tells the readers of a database how far its mirrors are complete. No run relies on it.
const FreshnessTable = "clinkctl_freshness"

// FreshnessWriter is a stage.Tables that maintains a FreshnessTable.
type FreshnessWriter interface {
	// WriteFreshness stores rows with one statement, beside the commit records of a job's sink, and
	// creates the table if necessary. It skips the rows that do not supersede the stored ones, and waits
	// only briefly for locks. The error is stage.ErrRefused if trying again would not help.
	WriteFreshness(ctx context.Context, at stage.Place, rows []Freshness) error
}

// ErrNeedsAdministrator is the stage.ErrRefused of a job that may not create or write a FreshnessTable.
var ErrNeedsAdministrator = errors.New("have an administrator run")

// MirrorState is the state of a mirror in a FreshnessTable. Users' queries depend on the values.
type MirrorState string

// The states of a mirror.
const (
	MirrorFollowing  MirrorState = "following"
	MirrorCatchingUp MirrorState = "catching_up"
	MirrorWaiting    MirrorState = "waiting" // for its copy to begin
	MirrorPostponed  MirrorState = "postponed"
	MirrorMissing    MirrorState = "missing"
	MirrorExcluded   MirrorState = "excluded"
	MirrorIncomplete MirrorState = "incomplete" // it may not match the source at any time
)

// Freshness is the row of one mirror in a FreshnessTable.
type Freshness struct {
	To          string // the mirror's address, whose table is the row's key
	Job         string
	SourceTable string
	State       MirrorState

	// CompleteUntil is a time at the source. If it is zero, the row keeps the time that the same Sequence
	// has stored, unless the state is MirrorIncomplete.
	CompleteUntil time.Time

	// These order the writes of different processes without a clock.
	Sequence  string // identifies the job's series of commit records
	Revision  int    // grows with the commits of Sequence
	Takeovers int    // how often the mirror had changed owners when the job found that it owns it, or Unclaimed
}

// Unclaimed is the Takeovers of a job that has not checked whether it owns the mirror.
const Unclaimed = -1

// Supersedes reports whether f replaces a stored row. A stalled process thus cannot undo what a later
// run or owner has written. MirrorIncomplete claims nothing, so it may go back, which lets a job start
// over after its commit records were deleted.
func (f Freshness) Supersedes(stored Freshness) bool {
	resets := f.State == MirrorIncomplete
	if f.Sequence == stored.Sequence {
		return resets || f.Revision >= stored.Revision
	}
	return f.Takeovers != Unclaimed && (resets || f.Takeovers >= stored.Takeovers)
}
