package outcome

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"syscall"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/stage"
)

// located is an error of the source, the state or a destination.
type located struct {
	error
	where string
}

func (l located) Unwrap() error { return l.error }

// ReasonOf says where and why a command failed, or returns "" if nothing in err tells. It takes none
// of the text of err, so status and alerts can pass it on to anyone.
func ReasonOf(err error) cause.Cause {
	if found := dataErrors(err); len(found) > 0 {
		summary := summaryOf(found[0])
		if why := remediedCause(found[0]); why != "" {
			summary += ": " + string(why)
		}
		return cause.Cause(summary)
	}
	if several, ok := errors.AsType[Problems](err); ok { // the parts must all describe one of them
		err = several.errs[0]
	}

	marked, _ := errors.AsType[cause.Cause](err)
	reply, _ := errors.AsType[cause.Reply](err)
	text := string(cmp.Or(reply.Cause, marked, remediedCause(err)))
	if reply.Code != "" {
		text = cmp.Or(text, string(cause.DatabaseError)) + " (" + reply.Code + ")"
	}
	if text == "" {
		text = string(impliedCause(err))
	}

	// A stop is not the fault of whatever it has interrupted.
	if text == "" || cause.Of(text) == cause.Stopped {
		return cause.Cause(text)
	}

	if table, ok := errors.AsType[*tablename.Error](err); ok {
		text = "table " + table.Table + ": " + text
	}
	if at, ok := errors.AsType[located](err); ok {
		text = at.where + ": " + text
	}
	return cause.Cause(text)
}

// remediedCause returns the cause for which an error names a remedy, or "". Of the errors of several
// tables, the first counts.
func remediedCause(err error) cause.Cause {
	if table, ok := errors.AsType[*tablename.Error](err); ok {
		err = table
	}
	return bycause.RemedyOf(advice.Textf("%v", err)).Cause
}

// sentinels lists the errors that imply a cause. The first match counts.
var sentinels = []struct {
	err error
	why cause.Cause
}{
	{publish.ErrStopped, cause.Stopped},
	{syscall.ECONNREFUSED, cause.Refused},
	{fs.ErrPermission, cause.Privilege},
	{fs.ErrNotExist, cause.NoFile},
	{publish.ErrSlotLost, cause.LostRace},
	{source.ErrChanged, cause.ChangedFiles},
	{stage.ErrChanged, cause.ChangedFiles},
	{stage.ErrRejected, cause.Rejected},
	{stage.ErrBusy, cause.DestinationLocked},
	{tableset.ErrLocked, cause.KeptLocked},
	{secret.ErrUnset, cause.Variable},
	{os.ErrDeadlineExceeded, cause.Silent},
	{context.DeadlineExceeded, cause.Silent},
	{io.ErrUnexpectedEOF, cause.CutOff},
}

// httpError is an object store's reply.
type httpError interface {
	error
	HTTPStatusCode() int
}

// impliedCause recognizes the errors of contracts, the system and the network. It returns "" for others.
func impliedCause(err error) cause.Cause {
	for _, s := range sentinels {
		if errors.Is(err, s.err) {
			return s.why
		}
	}

	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return cause.Cause(errno.Error())
	}
	if reply, ok := errors.AsType[httpError](err); ok && reply.HTTPStatusCode() != 0 {
		return cause.HTTPStatus(reply.HTTPStatusCode())
	}

	switch {
	case errors.As(err, new(*net.DNSError)):
		return cause.UnknownHost
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return cause.Untrusted
	case errors.Is(err, cause.ErrOutage):
		return cause.Unavailable
	case errors.Is(err, context.Canceled):
		return cause.Stopped
	}
	return ""
}
