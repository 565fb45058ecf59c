package sourcefiles

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// MayWithdraw reports whether a location could be in a mailbox, which removes each file that has been read.
func MayWithdraw(location string) bool { return strings.HasPrefix(location, "sftp://") }

// CheckWithdrawn is called with the result of reading one of a source's files. It fails if a mailbox
// may have removed that file, so that no further one is opened, and names all that are gone.
func (a *Archives) CheckWithdrawn(ctx context.Context, name string, all []string, err error) error {
	present := func(name string) bool {
		_, err := a.Store.Stat(ctx, cmp.Or(ArchiveOf(name), name))
		return !errors.Is(err, fs.ErrNotExist)
	}
	_, copied := a.Store.(Copies)
	explained := errors.As(err, new(withdrawnError))
	if copied || explained || !MayWithdraw(name) || present(name) {
		return err
	}
	gone := slices.DeleteFunc(slices.Clone(all), present)
	return withdrawnError{advice.Errorf("%w. The server no longer has %s. If it removes each file that has been read, set %s to a durable directory, and have these files sent again",
		cmp.Or(err, errors.New("a source file disappeared")), strings.Join(gone, ", "), advice.Key("source.download_to"))}
}

// withdrawnError already has the advice of CheckWithdrawn.
type withdrawnError struct{ error }

func (e withdrawnError) Unwrap() error { return e.error }
