// Package outcome defines what a command reports: exit codes, failures, results and progress.
package outcome

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/stage"
)

// KeyFailure assigns an exit code to an error from looking up a key. It returns nil for errors
// that say nothing about the key, such as an unreachable destination.
func KeyFailure(err error) error {
	if _, bad := errors.AsType[*publish.BadMarkError](err); bad || errors.Is(err, publish.ErrMarkMissing) {
		return Fail(NeedsIntervention, nil, err).Because(cause.Damaged)
	}
	if Misconfigured(err) {
		return Fail(Usage, nil, err).Because(cause.Unpublishable)
	}
	return nil
}

// SourceFailure assigns an exit code to a source error that precedes the run.
func SourceFailure(err error) error {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Because(cause.SourceSettings)
	}
	if _, ok := errors.AsType[*format.DataError](err); ok {
		return Fail(BadData, nil, err).Because(cause.InvalidData)
	}
	err = located{err, "source"}
	if errors.Is(err, stage.ErrRefused) {
		return Fail(Usage, nil, err).Because(cause.ReadSettings)
	}
	return Fail(Unavailable, nil, err).Because(cause.Unreadable)
}

// DestinationFailure assigns an exit code to an error of the destination named to.
func DestinationFailure(to string, err error) error {
	code := Unavailable
	why := cause.Unopened
	switch {
	case errors.Is(err, stage.ErrRefused):
		code = Usage
		why = cause.WriteSettings
	case errors.Is(err, stage.ErrForeign):
		code = NeedsIntervention
		why = cause.Occupied
	}

	where := "destination " + to
	if strings.Contains(err.Error(), where+": ") {
		return Fail(code, nil, located{err, where}).Because(why)
	}
	return Failf(code, nil, "%s: %w", where, located{err, where}).Because(why)
}

// StateFailure assigns an exit code to an error of the state that precedes the run.
func StateFailure(err error) error {
	return Fail(Unavailable, nil, located{err, "state"}).Because(cause.StateAccess)
}

// Misconfigured reports whether the run can commit only with different destinations.
func Misconfigured(err error) bool {
	_, taken := errors.AsType[*publish.KeyTakenError](err)
	return taken || errors.Is(err, stage.ErrUnpublishable)
}

// Code is a process exit code. The values are a stable interface.
type Code int

// The exit codes.
const (
	Done              Code = 0  // committed, now or earlier
	Unavailable       Code = 1  // the source or a destination failed; nothing is pending or visible
	Incomplete        Code = 3  // a run is incomplete and can be resumed
	NeedsIntervention Code = 4  // lost data, a conflict, a damaged journal or a changed source
	Locked            Code = 5  // another process owns the run
	Usage             Code = 64 // invalid configuration; nothing was read
	BadData           Code = 65 // invalid data; the run was aborted
)

// severity orders the codes from least to most severe.
var severity = []Code{Done, Locked, Unavailable, BadData, Usage, Incomplete, NeedsIntervention}

// Worst is the worse of two codes.
func Worst(a, b Code) Code {
	if slices.Index(severity, a) > slices.Index(severity, b) {
		return a
	}
	return b
}

// Failure is an error with an exit code and a suggested next command.
type Failure struct {
	Code Code
	Err  error
	Next shell.Words // may be nil
}

func (f *Failure) Error() string { return f.Err.Error() }

func (f *Failure) Unwrap() error { return f.Err }

// Because returns the failure with the cause that alerts and records name, unless it has one.
func (f *Failure) Because(why cause.Cause) *Failure {
	if ReasonOf(f.Err) != "" {
		return f
	}
	return &Failure{Code: f.Code, Err: why.Mark(f.Err), Next: f.Next}
}

// Unexplained is a Failure that still lacks its cause. It is not an error, so code that gives an error
// its exit code cannot compile without naming the cause too.
type Unexplained struct{ failure Failure }

// Because completes the failure. A cause that its error already has is more specific, and stays.
func (u Unexplained) Because(why cause.Cause) *Failure { return u.failure.Because(why) }

// Fail gives an error an exit code. next is the suggested command, or nil.
func Fail(code Code, next shell.Words, err error) Unexplained {
	return Unexplained{Failure{Code: code, Err: err, Next: next}}
}

// Failf is Fail with a formatted message.
func Failf(code Code, next shell.Words, text string, args ...any) Unexplained {
	return Fail(code, next, advice.Errorf(text, args...))
}

// CodeOf returns an error's exit code, which defaults to Unavailable.
func CodeOf(err error) Code {
	if err == nil {
		return Done
	}
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Code
	}
	return Unavailable
}

// IgnoreAbsent returns nil for fs.ErrNotExist, and any other error unchanged.
func IgnoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
