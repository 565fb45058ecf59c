package outcome

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/publish"
)

func TestReasonsQuoteNothing(t *testing.T) {
	private := errors.New("PRIVATE")
	for want, err := range map[string]error{
		"state: read-only file system":                  StateFailure(&fs.PathError{Op: "mkdir", Path: "PRIVATE", Err: syscall.EROFS}),
		"source: a host name cannot be resolved":        SourceFailure(&net.DNSError{Name: "PRIVATE"}),
		"destination o: it cannot be opened or written": DestinationFailure("o", private),
		"the command was stopped":                       Fail(Incomplete, nil, fmt.Errorf("PRIVATE: %w", publish.ErrStopped)).Because("other"),
		"authentication failed":                         Fail(Usage, nil, cause.Authentication.Mark(private)).Because("other"),
		"its own":                                       Fail(Usage, nil, private).Because("its own"),
	} {
		if got := FailedResult(err).Reason; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
