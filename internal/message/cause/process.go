package cause

import (
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
)

// ErrUnequipped matches the errors of Unequipped.
var ErrUnequipped = errors.New("this process lacks something that the job needs")

// Unequipped marks what one process lacks and another may have, such as a variable. The text of err
// must quote neither a secret nor a row, because it also becomes the Cause.
func Unequipped(err error) error { return unequipped{Cause(err.Error()).Mark(err)} }

type unequipped struct{ error }

func (u unequipped) Unwrap() error      { return u.error }
func (unequipped) Is(target error) bool { return target == ErrUnequipped }

// OfProcess reports whether a process with other settings or credentials might not get err.
func OfProcess(err error) bool {
	marked, _ := errors.AsType[Cause](err)
	reply, _ := errors.AsType[Reply](err)
	credentials := []Cause{Authentication, Privilege}
	return errors.Is(err, ErrUnequipped) || slices.Contains(credentials, marked) || slices.Contains(credentials, reply.Cause)
}

// ErrOutage marks an error for Outage, if it has no type that shows that.
var ErrOutage = errors.New("a server is unavailable")

// Outage reports whether err shows a server that is down, restarting or cut off.
func Outage(err error) bool {
	if name, ok := errors.AsType[*net.DNSError](err); ok && name.IsNotFound {
		return false
	}
	_, network := errors.AsType[*net.OpError](err)
	reply, _ := errors.AsType[Reply](err)
	// The classes "connection exception" and "operator intervention", without a canceled query.
	goingDown := strings.Contains(reply.Code, "SQLSTATE 08") || strings.Contains(reply.Code, "SQLSTATE 57P")
	return network || goingDown || errors.Is(err, ErrOutage) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, driver.ErrBadConn)
}
