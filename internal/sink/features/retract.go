package features

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Retractor is a stage.Claimer that applies a run in steps, so that its server can reject a row after
// the commit decision. The run is then suspended, and later continued or retracted. handles are as
// for PublishAll. Every method is idempotent.
type Retractor interface {
	// Standing returns how far a decided run has come.
	Standing(ctx context.Context, run runstate.Token) (Standing, error)
	// Suspend stops every process from applying more of the run, and releases its claim.
	Suspend(ctx context.Context, handles []runstate.Handle) error
	// Continue ends the suspension of a run, after Claim has succeeded.
	Continue(ctx context.Context, run runstate.Token) error
	// Retract makes a suspension final. It returns stage.ErrBusy if the run has been continued. The rows
	// that were applied are recorded under series, which names the export that will be repeated.
	Retract(ctx context.Context, run runstate.Token, series string) error
	// Inherit lets a decided run skip those of its first rows that a retracted run of the series has
	// applied. It returns ErrOtherRows if applying the others again is unsafe. With repeat it skips none.
	Inherit(ctx context.Context, handles []runstate.Handle, series string, repeat bool) (skipped int64, err error)
}

// Finalizer is a Retractor that can check a run's standing atomically with retracting it.
type Finalizer interface {
	// Finalize makes a suspension final, if allowed accepts the run's standing at that very moment.
	// Otherwise it returns stage.ErrBusy, unless the suspension is final already.
	Finalize(ctx context.Context, run runstate.Token, allowed func(Standing) bool) error
}

// Standing is the progress of a decided run at a Retractor.
type Standing struct {
	Rows     int64 // how many of its rows, in source order, are applied
	Missing  int64 // how many keys delete_missing has removed
	Atomic   bool  // a step that fails changes nothing
	Complete bool

	WasSuspended bool // now or earlier, or it has inherited the rows of such a run
	Suspended    bool
	Retracted    bool // implies Suspended
}

// ErrOtherRows is a stage.ErrRejected for a run that would repeat what a retracted one has done. The
// message ends with how to undo that.
var ErrOtherRows = cause.Tag(errors.New("the rows differ from those of a retracted run"), stage.ErrRejected)

// NoteReplacer can replace a note atomically, which is needed only to retract a commit record.
type NoteReplacer interface {
	// ReplaceNote does nothing unless the note's content is old.
	ReplaceNote(ctx context.Context, name string, old, new []byte) error
}
