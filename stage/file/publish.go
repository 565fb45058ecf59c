package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"syscall"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Publish gives the staged file its final name. Two processes may do so at once: one of them gives the name, the other
// finds it, and both sync before either answers.
func (s *sink) Publish(ctx context.Context, h runstate.Handle) error {
	leave, p, err := s.begin(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	final, detail, err := s.seeFinal(ctx, p)
	switch {
	case err != nil:
		return err
	case final == other:
		return foreign(p, detail)
	case final == ours:
		return s.settled(ctx, p)
	}
	staged, detail, err := s.see(ctx, s.at(p.Staged), p)
	if err != nil {
		return err
	}
	if staged != ours {
		return s.overtaken(ctx, p, fmt.Errorf("the staged file is missing or modified: %s", detail))
	}
	if final == earlier {
		err = s.swap(p)
	} else if err = s.makeFolder(path.Dir(h.Final())); err == nil {
		_, err = s.give(p.Method, s.at(p.Staged), s.at(h.Final()))
	}
	if err != nil {
		return s.overtaken(ctx, p, err)
	}
	return s.persistPublished(ctx, p)
}

// makeFolder makes a folder below the destination that an artifact is to be in. Each of its elements is made durable even if it is
// there: it may have been made by a process that died before its sync.
func (s *sink) makeFolder(folder string) error {
	if folder == "." {
		return nil
	}
	at := s.shown()
	for element := range strings.SplitSeq(folder, "/") {
		next := path.Join(at, element)
		if err := s.fsys.Mkdir(next); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := s.fsys.SyncDir(at); err != nil {
			return err
		}
		at = next
	}
	return nil
}

// overtaken answers for a stage that could not be published when it was tried: another process may have been faster.
func (s *sink) overtaken(ctx context.Context, p promise, cause error) error {
	final, detail, err := s.seeFinal(ctx, p)
	switch {
	case err != nil:
		return errors.Join(cause, err)
	case final == ours:
		return s.settled(ctx, p)
	case final == other:
		return foreign(p, detail)
	}
	return fmt.Errorf("publish %s: %w; %s", p.handle.Name, cause, detail)
}

func foreign(p promise, detail string) error {
	return fmt.Errorf("publish %s: %w: %s", p.handle.Name, stage.ErrForeign, detail)
}

// settled makes durable what was found published, in the order in which it is published: after it the final name lasts,
// whoever gave it, and the stage is gone. The file itself may be a copy that somebody has put there.
func (s *sink) settled(ctx context.Context, p promise) error {
	if err := s.again(func() error { return syncFile(s.fsys, s.at(p.handle.Final())) }); err != nil {
		return err
	}
	return s.persistPublished(ctx, p)
}

// persistPublished makes the final name durable before it takes away the staged one, so that power loss leaves one of them.
func (s *sink) persistPublished(ctx context.Context, p promise) error {
	if err := s.syncFolder(p.handle.Final()); err != nil {
		return err
	}
	if err := s.clearSwapped(ctx, p); err != nil {
		return err
	}
	if err := s.remove(s.at(p.Staged)); err != nil {
		return err
	}
	return s.syncStaging(p.run)
}

// Abort removes the staged file. Whether it was published is looked at before and, as another process may publish in
// between, after: without its stage it cannot be published any more, so that look decides.
func (s *sink) Abort(ctx context.Context, h runstate.Handle) error {
	leave, p, err := s.begin(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	if err := s.refusePublished(ctx, p); err != nil {
		return err
	}
	if err := errors.Join(s.remove(s.at(p.Staged)), s.dropLinks(ctx, p)); err != nil {
		return err
	}
	if err := s.refusePublished(ctx, p); err != nil {
		return err
	}
	if err := s.syncStaging(p.run); err != nil {
		return err
	}
	return s.check(p.ID)
}

// refusePublished answers ErrPublished if the artifact is published, after making that durable.
func (s *sink) refusePublished(ctx context.Context, p promise) error {
	final, detail, err := s.seeFinal(ctx, p)
	if err != nil || final != ours {
		return err
	}
	if p.handle.As != "" { // a file of another run may have the same bytes under this name
		if is, err := s.fsys.Stat(s.at(p.handle.Final())); err != nil || is.Inode != p.Inode {
			return err
		}
	}
	err = errors.Join(syncFile(s.fsys, s.at(p.handle.Final())), s.syncFolder(p.handle.Final()))
	return errors.Join(fmt.Errorf("abort %s: %w: %s", p.handle.Name, stage.ErrPublished, detail), err)
}

// begin enters a call that finishes a handle, at the destination that the handle speaks of.
func (s *sink) begin(ctx context.Context, h runstate.Handle) (leave func(), p promise, err error) {
	leave, err = s.enter(ctx)
	if err != nil {
		return nil, p, err
	}
	p, err = read(h)
	if err == nil {
		err = s.check(p.ID)
	}
	if err != nil {
		leave()
		return nil, p, err
	}
	return leave, p, nil
}

// give gives a file another name that nobody has, and never replaces: fs.ErrExist. With methodLink the old name stays.
// Where links are refused it renames, on file systems where that is one step to power loss. It tells how it was done.
func (s *sink) give(by method, old, name string) (method, error) {
	var refused error
	if by == methodLink {
		refused = s.fsys.Link(old, name)
		if refused == nil || !unsupported(refused) && !errors.Is(refused, syscall.EPERM) {
			return methodLink, refused
		}
	}
	kind, err := s.fsys.Kind(s.home)
	if err != nil {
		return "", errors.Join(refused, err)
	}
	if !renamesAtomically(kind) {
		return "", s.refuse("supports neither hard links nor crash-safe atomic renames", refused)
	}
	err = s.fsys.RenameNoReplace(old, name)
	if err != nil && unsupported(err) {
		return "", s.refuse("supports neither hard links nor renaming without overwriting", errors.Join(refused, err))
	}
	return methodRename, err
}

// unsupported tells the answers of a file system that lacks an operation from others.
func unsupported(err error) bool {
	return errors.Is(err, vfs.ErrUnsupported) || errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.EINVAL)
}

// remove removes a file that another process may have removed already.
func (s *sink) remove(name string) error {
	if err := s.fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// syncStaging makes durable what was removed from a run's staging folder, which may itself be removed by now.
func (s *sink) syncStaging(run runstate.Token) error {
	err := s.fsys.SyncDir(s.stagingDir(run))
	if errors.Is(err, fs.ErrNotExist) {
		err = s.fsys.SyncDir(s.hidden())
	}
	return err
}

// Wide lets the many files of a partitioned directory wait for the disk together.
func (s *sink) Wide() int {
	if s.place.Partitioned {
		return 8
	}
	return 1
}
