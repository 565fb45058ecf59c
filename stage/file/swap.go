package file

// A set replaces an earlier run's directory in three steps, each of which can be resumed:
//
//  1. Exchange whole-<run> with the destination.
//  2. Rename whole-<run>, which now holds the old files, to gone-<old run>.
//  3. Delete the old files.
//
// Without an atomic exchange, two renames take the place of steps 1 and 2, and the destination is
// absent between them.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// predecessor is an earlier run whose directory a set may replace.
type predecessor struct {
	run   runstate.Token
	files []string
}

// Supersede implements stage.Set.
func (s *set) Supersede(run runstate.Token, files []string) {
	s.predecessors = append(s.predecessors, predecessor{run, files})
}

func (s *sink) goneDir(run runstate.Token) string {
	return path.Join(s.hidden(), gonePrefix+string(run))
}

// predecessorIn returns the predecessor whose manifest is in dir, or nil.
func (s *sink) predecessorIn(dir string) (*predecessor, error) {
	for _, old := range s.predecessors {
		if _, err := s.fsys.Stat(path.Join(dir, runstate.ManifestName(old.run))); !noEntry(err) {
			return &old, err
		}
	}
	return nil, nil
}

// occupant reports whether the destination is this run's directory, or else which predecessor's it
// is, if it exists. Anything that must not be replaced is an error.
func (s *sink) occupant() (appeared bool, old *predecessor, err error) {
	appeared, foreign := s.appeared(s.place.Run)
	if !errors.Is(foreign, stage.ErrForeign) {
		return appeared, nil, foreign
	}
	if old, err = s.predecessorIn(s.dir); err != nil {
		return false, nil, err
	}
	link, err := s.linkedTo(s.home, path.Base(s.dir))
	if err != nil {
		return false, nil, err
	}
	if old == nil || link != "" {
		return false, nil, foreign
	}
	return false, old, s.onlyHas(s.dir, "", old.files)
}

// swapIn is Appear for a set with predecessors.
func (s *sink) swapIn() error {
	appeared, old, err := s.occupant()
	switch {
	case err != nil || appeared:
	case old == nil:
		err = s.fsys.RenameNoReplace(s.away, s.dir)
	default:
		if err = s.fsys.Exchange(s.away, s.dir); unsupported(err) {
			err = s.swapByRenames(old.run)
		}
	}
	if err != nil {
		return fmt.Errorf("replace directory %s: %w", s.dir, err)
	}
	return s.deletePredecessors()
}

func (s *sink) swapByRenames(old runstate.Token) error {
	if _, err := s.fsys.Stat(s.away); err != nil {
		return err
	}
	if err := s.fsys.RenameNoReplace(s.dir, s.goneDir(old)); err != nil {
		return err
	}
	if err := s.syncRename(); err != nil {
		return err
	}
	return s.fsys.RenameNoReplace(s.away, s.dir)
}

func (s *sink) syncRename() error {
	return errors.Join(s.fsys.SyncDir(s.home), s.fsys.SyncDir(s.hidden()))
}

// deletePredecessors makes the swap durable and deletes the replaced files. A file that someone
// added just before the swap is kept, and reported with ErrUnlisted.
func (s *sink) deletePredecessors() error {
	if err := errors.Join(s.fsys.SyncDir(s.dir), s.syncRename()); err != nil {
		return err
	}
	old, err := s.predecessorIn(s.away)
	if err == nil && old != nil {
		err = errors.Join(s.fsys.RenameNoReplace(s.away, s.goneDir(old.run)), s.fsys.SyncDir(s.hidden()))
	}
	if err != nil {
		return err
	}
	for _, old := range s.predecessors {
		err := s.onlyHas(s.goneDir(old.run), "", old.files)
		if err == nil {
			err = s.deleteGone(old.run, old.files)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("delete the replaced directory: %w", err)
		}
	}
	return nil
}

// swapLock serializes the processes that work on a set with predecessors. Unlike a rename, a second
// exchange would succeed and undo the first, and a concurrent call could mistake the old directory
// for the new one. Sets exist only on local file systems, where file locks are reliable.
type swapLock struct {
	mu       sync.Mutex
	calls    int // in progress in this process, which share the lock
	held     vfs.Locked
	appeared bool // whether the set was in place when the lock was taken
}

const swapLockTimeout = 30 * time.Second

func (s *sink) lockSwap(ctx context.Context) (unlock func(), err error) {
	l := &s.swapLock
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls == 0 {
		if l.held, err = s.awaitLock(ctx); err != nil {
			return nil, err
		}
		appeared, err := s.appeared(s.place.Run)
		if err != nil && !errors.Is(err, stage.ErrForeign) {
			return nil, errors.Join(err, l.held.Close())
		}
		l.appeared = appeared
	}
	l.calls++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.calls--
		if l.calls == 0 {
			_ = l.held.Close() // the lock is released even if this fails
		}
	}, nil
}

func (s *sink) awaitLock(ctx context.Context) (vfs.Locked, error) {
	ctx, cancel := context.WithTimeout(ctx, swapLockTimeout)
	defer cancel()
	for {
		held, err := s.fsys.Lock(path.Join(s.hidden(), "lock"))
		if errors.Is(err, fs.ErrNotExist) { // callers would read this as "no such note"
			return nil, fmt.Errorf("%w: %s is missing", stage.ErrElsewhere, s.hidden())
		}
		if !errors.Is(err, vfs.ErrLocked) {
			return held, err
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(err, ctx.Err())
		case <-time.After(time.Millisecond):
		}
	}
}
