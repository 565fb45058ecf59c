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
	// Finalize makes a suspension final, if allowed accepts the run's standing at that very moment.
	// Otherwise it returns stage.ErrBusy, unless the suspension is final already.
	Finalize(ctx context.Context, run runstate.Token, allowed func(Standing) bool) error
	// Rewind makes PublishAll start over if the run is partly applied and the table is empty, and
	// reports whether it did. finished are the run's handles that the caller cannot rebuild; if the
	// staged data of one is gone, Rewind changes nothing and returns stage.ErrRestage.
	Rewind(ctx context.Context, run runstate.Token, finished []runstate.Handle) (bool, error)
	// CheckUpsert returns stage.ErrUnpublishable if applying the handles now would delete or change a
	// row of another table, unless the job allows that, and a *format.DataError if it would merge different
	// keys. members has all upserted tables of the run. It
	// changes nothing, and is called before the commit decision, while the run holds the table's claim.
	CheckUpsert(ctx context.Context, handles []runstate.Handle, members []TableLoad) error

	Stepper
}

// Stepper divides PublishAll into three steps, so that tables with foreign keys between them can take
// each step in turn. Each step is idempotent and has the errors of PublishAll.
type Stepper interface {
	// DeleteUnreferenced deletes, with delete_missing, the missing keys that no row refers to. That
	// frees their unique values.
	DeleteUnreferenced(ctx context.Context, handles []runstate.Handle) error
	// ApplyRows applies the rows. That completes the table, unless it still has missing keys.
	ApplyRows(ctx context.Context, handles []runstate.Handle) error
	// DeleteRest deletes those keys and completes the table. It returns stage.ErrRejected rather than
	// let a foreign key's action change a member with delete_missing, which has only exported rows by now.
	DeleteRest(ctx context.Context, handles []runstate.Handle, members []TableLoad) error

	// Holder returns at once the run that holds the claim, or "", and a value that changes whenever that
	// run makes progress at the table.
	Holder(ctx context.Context) (run runstate.Token, progress string, err error)
	// Heartbeat shows progress while the holder has other work to do.
	Heartbeat(ctx context.Context, run runstate.Token) (stop func())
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
