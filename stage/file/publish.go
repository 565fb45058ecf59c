package file

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Publish gives the staged file its final name. Two processes may do so at once: one of them gives the name, the other
// finds it, and both sync before either answers.
func (s *sink) Publish(ctx context.Context, h runstate.Handle) error {
	return s.PublishBatch(ctx, []runstate.Handle{h})
}

// PublishBatch implements features.Batcher. It takes each step for all files before the next.
func (s *sink) PublishBatch(ctx context.Context, handles []runstate.Handle) error {
	leave, batch, err := s.begin(ctx, handles)
	if err != nil {
		return err
	}
	defer leave()
	finals := make([]sight, len(batch))
	var unnamed []string
	for i, p := range batch {
		finals[i], err = s.seeBeforePublishing(ctx, p)
		if err != nil {
			return err
		}
		if finals[i] == absent {
			unnamed = append(unnamed, p.handle.Final())
		}
	}
	unmade := s.makeFolders(unnamed)
	for i, p := range batch {
		if finals[i] == ours {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		cause := unmade
		if cause == nil {
			cause = s.giveFinalName(p, finals[i])
		}
		if cause == nil {
			continue
		}
		if err := s.overtaken(ctx, p, cause); err != nil {
			return err
		}
	}
	return s.persistPublished(ctx, batch)
}

// seeBeforePublishing returns what has an artifact's final name. Unless that is the artifact, its staged file is intact.
func (s *sink) seeBeforePublishing(ctx context.Context, p promise) (sight, error) {
	final, detail, err := s.seeFinal(ctx, p)
	switch {
	case err != nil:
		return final, err
	case final == other:
		return final, foreign(p, detail)
	case final == ours:
		return final, s.syncFound(p)
	}
	staged, detail, err := s.see(ctx, s.at(p.Staged), p)
	if err != nil || staged == ours {
		return final, err
	}
	return ours, s.overtaken(ctx, p, fmt.Errorf("the staged file is missing or modified: %s", detail))
}

func (s *sink) giveFinalName(p promise, final sight) error {
	if final == earlier {
		return s.swap(p)
	}
	_, err := s.give(p.Method, s.at(p.Staged), s.at(p.handle.Final()))
	return err
}

// makeFolders makes the directories of some files, level by level. One that exists is made durable too: it may have been
// made by a process that died before its sync.
func (s *sink) makeFolders(names []string) error {
	folders := slices.DeleteFunc(names, func(name string) bool { return path.Dir(name) == "." })
	if len(folders) == 0 {
		return nil
	}
	folders = distinct(folders, path.Dir)
	if err := s.makeFolders(slices.Clone(folders)); err != nil {
		return err
	}
	for _, folder := range folders {
		if err := s.fsys.Mkdir(s.at(folder)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return s.syncFolders(folders)
}

// syncFolders syncs each directory that holds one of the names, once.
func (s *sink) syncFolders(names []string) error {
	var syncs errgroup.Group
	syncs.SetLimit(s.Wide())
	for _, dir := range distinct(names, path.Dir) {
		syncs.Go(func() error { return s.again(func() error { return s.fsys.SyncDir(s.at(dir)) }) })
	}
	return syncs.Wait()
}

// distinct returns the sorted keys of some items, without duplicates.
func distinct[T any, K cmp.Ordered](items []T, key func(T) K) []K {
	keys := make([]K, len(items))
	for i, item := range items {
		keys[i] = key(item)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// overtaken answers for a stage that could not be published when it was tried: another process may have been faster.
func (s *sink) overtaken(ctx context.Context, p promise, cause error) error {
	final, detail, err := s.seeFinal(ctx, p)
	switch {
	case err != nil:
		return errors.Join(cause, err)
	case final == ours:
		return s.syncFound(p)
	case final == other:
		return foreign(p, detail)
	}
	return fmt.Errorf("publish %s: %w; %s", p.handle.Name, cause, detail)
}

func foreign(p promise, detail string) error {
	return fmt.Errorf("publish %s: %w: %s", p.handle.Name, stage.ErrForeign, detail)
}

// syncFound makes the content of a file durable that was found published. It may be a copy that somebody has put there.
func (s *sink) syncFound(p promise) error {
	return s.again(func() error { return syncFile(s.fsys, s.at(p.handle.Final())) })
}

// persistPublished makes the final names durable before it takes away the staged ones, so that power loss leaves one of each pair.
func (s *sink) persistPublished(ctx context.Context, batch []promise) error {
	if err := s.syncFolders(distinct(batch, func(p promise) string { return p.handle.Final() })); err != nil {
		return err
	}
	for _, p := range batch {
		if err := s.clearSwapped(ctx, p); err != nil {
			return err
		}
		if err := s.remove(s.at(p.Staged)); err != nil {
			return err
		}
	}
	for _, run := range distinct(batch, func(p promise) runstate.Token { return p.run }) {
		if err := s.syncStaging(run); err != nil {
			return err
		}
	}
	return nil
}

// Abort removes the staged file. Whether it was published is looked at before and, as another process may publish in
// between, after: without its stage it cannot be published any more, so that look decides.
func (s *sink) Abort(ctx context.Context, h runstate.Handle) error {
	leave, batch, err := s.begin(ctx, []runstate.Handle{h})
	if err != nil {
		return err
	}
	defer leave()
	p := batch[0]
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

// begin enters a call that finishes handles, at the destination that they speak of.
func (s *sink) begin(ctx context.Context, handles []runstate.Handle) (leave func(), batch []promise, err error) {
	leave, err = s.enter(ctx)
	if err != nil {
		return nil, nil, err
	}
	for i, h := range handles {
		p, err := read(h)
		if err == nil && (i == 0 || p.ID != batch[i-1].ID) {
			err = s.check(p.ID)
		}
		if err != nil {
			leave()
			return nil, nil, err
		}
		batch = append(batch, p)
	}
	return leave, batch, nil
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
