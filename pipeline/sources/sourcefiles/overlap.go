package sourcefiles

import (
	"context"
	"errors"
	"path"
	"sync"
	"sync/atomic"
)

// overlap is what a store has learned about reading several files of a possible mailbox at once.
type overlap struct {
	keeping sync.Map    // the directories in which a file has survived being read
	refused atomic.Bool // the server may limit the number of open files
}

// MayOverlap reports whether a file may be read while others are. In a mailbox, all of them would
// be lost. A server may treat each directory differently.
func (a *Archives) MayOverlap(name string) bool {
	if !MayWithdraw(name) {
		return true
	}
	_, keeps := a.overlap.keeping.Load(path.Dir(name))
	return keeps && !a.overlap.refused.Load()
}

// NoteReadWhole is called when all bytes of a file have been read, and it is closed. If it still
// exists, its directory is not a mailbox. An empty file or a part of an archive proves nothing.
func (a *Archives) NoteReadWhole(ctx context.Context, name string) {
	_, copied := a.Store.(Copies)
	if copied || IsEntry(name) || a.MayOverlap(name) || a.overlap.refused.Load() {
		return
	}

	if o, err := a.Store.Stat(ctx, name); err == nil && o.Size > 0 {
		a.overlap.keeping.Store(path.Dir(name), true)
	}
}

// StopOverlap is called when one of several concurrent reads has failed. It reports whether to repeat
// them one at a time: SFTP has no status for too many open files, so any refusal may mean that.
func (a *Archives) StopOverlap(name string, failure error) (repeat bool) {
	if !MayWithdraw(name) {
		return false
	}
	a.overlap.refused.Store(true)
	return !errors.As(failure, new(withdrawnError))
}
