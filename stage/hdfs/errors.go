package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"

	colinmarc "github.com/colinmarc/hdfs/v2"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// brokenError says that a call was not answered, or that no server was reached. The client that made it is of no use any more.
type brokenError struct{ err error }

func (e *brokenError) Error() string { return e.err.Error() }
func (e *brokenError) Unwrap() error { return e.err }

// standbyException makes the library avoid a NameNode for a while, so its client must be replaced.
const standbyException = "org.apache.hadoop.ipc.StandbyException"

// sort makes an error of ours of one of the library's.
func sort(ctx context.Context, err error) error {
	var path *fs.PathError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errUnreachable), errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrExist), errors.Is(err, namenode.ErrOpen):
		return err
	case errors.Is(err, fs.ErrPermission): // the library keeps no more of it
		return namenode.Exception{Class: "AccessControlException", Message: err.Error()}
	}
	var remote colinmarc.Error
	if errors.As(err, &remote) && remote.Exception() != standbyException {
		e := namenode.NewException(remote.Exception(), remote.Message())
		e.Message = strings.TrimPrefix(e.Message, remote.Exception()+": ")
		return e
	}
	if errors.As(err, &path) {
		err = path.Err
	}
	if strings.Contains(err.Error(), standbyException) {
		err = standbyError{err}
	}
	if cause := context.Cause(ctx); cause != nil {
		err = cause
	}
	return &brokenError{fmt.Errorf("no response from the server: %w", err)}
}

// dialError is a library error caused by a failure to connect to a NameNode.
type dialError struct{ err, cause error }

func (e *dialError) Error() string   { return e.err.Error() }
func (e *dialError) Unwrap() []error { return []error{e.err, e.cause} }

// standbyError is a library error caused by a standby NameNode.
type standbyError struct{ error }

// advice returns the likely fix for err, to be appended to its text, or "" if there is none.
func (c *client) advice(err error) advice.Text {
	_, broken := errors.AsType[*brokenError](err)
	_, undialled := errors.AsType[*dialError](err)
	_, standby := errors.AsType[standbyError](err)
	lookup, dns := errors.AsType[*net.DNSError](err)
	hungUp := broken && !undialled && !standby && !errors.Is(err, context.Canceled) &&
		!errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, os.ErrDeadlineExceeded)
	switch {
	case errors.Is(err, fs.ErrPermission) && c.login == nil:
		return advice.Textf(" (connected as user %s, from %s)", c.user, c.whose)
	case standby && len(c.nodes) == 1:
		return advice.Plain("; this NameNode is on standby, so list all NameNodes in the namenodes option")
	case dns && lookup.IsNotFound:
		return advice.Plain("; if this is a nameservice, set HADOOP_CONF_DIR or the conf option to the Hadoop configuration directory, or set the namenodes option")
	case c.login == nil && !c.heard.Load() && hungUp:
		return advice.Textf("; check that this is the NameNode's RPC port (usually 8020), and %s if the cluster requires it", advice.Value("kerberos", "true").Set())
	}
	return advice.Plain("")
}

// passing tells whether a failure may be over when it is tried again.
func passing(err error) bool {
	if e, ok := errors.AsType[namenode.Exception](err); ok {
		return e.Passing()
	}
	_, ok := errors.AsType[*brokenError](err)
	return ok && !errors.Is(err, context.Canceled)
}
