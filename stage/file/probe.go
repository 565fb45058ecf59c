package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// renamesAtomically tells whether a file system of this kind logs a rename as one transaction, so that power loss leaves
// the old name or the new one and never both or neither. ext4, xfs and f2fs journal or log a rename as a unit, btrfs, zfs
// and bcachefs write both folders in one transaction. FAT and exFAT write the two entries one after the other; what a
// server, FUSE or an overlay does cannot be known from here.
func renamesAtomically(kind string) bool {
	return slices.Contains([]string{"ext4", "xfs", "btrfs", "f2fs", "zfs", "bcachefs"}, kind)
}

// Names inside a probe's folder, which look like nothing that anybody reads.
const (
	probeOld   = "old"
	probeNew   = "new"
	probeTaken = "taken"

	probeFolder = "folder" // of a set's probe
	probeMoved  = "moved"
)

func (s *sink) probeDir(run runstate.Token) string {
	return path.Join(s.hidden(), "probe-"+string(run))
}

// Probe finds out whether the name of the destination's one file is free, where it is one, whether a file can get a second name here, or at least another one, without replacing anything, and
// whether folders can be synced. It leaves nothing; when it refuses the destination, not even what Open made.
func (s *sink) Probe(ctx context.Context, run runstate.Token) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if _, err := runstate.ParseToken(string(run)); err != nil {
		return err
	}
	if err := s.check(s.id); err != nil {
		return err
	}
	by, err := s.probe(ctx, run)
	if err == nil && s.isSet() {
		err = s.tryFolder(s.probeDir(run))
	}
	err = errors.Join(err, s.removeProbe(run))
	if errors.Is(err, stage.ErrRefused) || errors.Is(err, stage.ErrForeign) {
		return errors.Join(err, s.unmakeID(), s.unmake())
	}
	if err == nil {
		err = s.fsys.SyncDir(s.hidden())
	}
	if err != nil {
		return fmt.Errorf("probe %s: %w", s.dir, err)
	}
	s.choose(by)
	return nil
}

// Warnings reports a destination that does not survive a reboot.
func (s *sink) Warnings() []message.Message {
	if kind, err := s.fsys.Kind(s.home); err == nil && (kind == "tmpfs" || kind == "ramfs") {
		return []message.Message{message.Warnf(message.OfDestination, "destination %s is in memory (%s), so exported files and commit records are lost on reboot; use a directory on disk", s.dir, kind)}
	}
	return nil
}

// chosen is the method for what is staged from now on.
func (s *sink) chosen() method {
	s.methodMu.Lock()
	defer s.methodMu.Unlock()
	return s.method
}

func (s *sink) choose(by method) {
	s.methodMu.Lock()
	defer s.methodMu.Unlock()
	s.method = by
}

func (s *sink) probe(ctx context.Context, run runstate.Token) (method, error) {
	if err := s.free(ctx, run); err != nil {
		return "", err
	}
	if err := s.oneDevice(); err != nil {
		return "", err
	}
	dir := s.probeDir(run)
	if err := s.removeProbe(run); err != nil {
		return "", err
	}
	if err := s.fsys.Mkdir(dir); err != nil {
		return "", err
	}
	for _, name := range []string{probeOld, probeTaken} {
		if err := vfs.WriteNew(s.fsys, path.Join(dir, name), []byte(run)); err != nil {
			return "", err
		}
	}
	for _, at := range []string{dir, s.hidden(), s.home} {
		if err := s.fsys.SyncDir(at); err != nil && unsupported(err) {
			return "", s.refuse("does not support fsync on directories", err)
		} else if err != nil {
			return "", err
		}
	}
	return s.tryNames(dir)
}

// tryNames gives a file a new name, and tries to give it one that is taken.
func (s *sink) tryNames(dir string) (method, error) {
	old, name := path.Join(dir, probeOld), path.Join(dir, probeNew)
	by, err := s.give(methodLink, old, name)
	if err != nil {
		return "", err
	}
	_, err = s.give(by, name, path.Join(dir, probeTaken))
	switch {
	case err == nil:
		return "", s.refuse("overwrites existing files when asked not to", nil)
	case !errors.Is(err, fs.ErrExist):
		return "", err
	}
	if s.place.Ours {
		return by, s.tryExchange(by, name, path.Join(dir, probeTaken))
	}
	return by, nil
}

// tryExchange lets two names change places, as it takes to replace a file.
func (s *sink) tryExchange(by method, a, b string) error {
	if by != methodLink {
		return s.refuse("does not support hard links, which are required to replace a file", nil)
	}
	err := s.fsys.Exchange(a, b)
	if err != nil && unsupported(err) {
		return s.refuse("cannot exchange two files atomically, which is required to replace a file", err)
	}
	return err
}

// oneDevice makes sure that what is staged can get a name at the destination.
func (s *sink) oneDevice() error {
	to, err := s.fsys.Stat(s.home)
	if err != nil {
		return err
	}
	hidden, err := s.fsys.Stat(s.hidden())
	if err != nil {
		return err
	}
	if to.Device != hidden.Device {
		return s.refuse("has another file system mounted at "+stage.Hidden, nil)
	}
	return nil
}

// refuse names the file system, what it lacks, and what to do.
func (s *sink) refuse(lacks string, cause error) error {
	kind, err := s.fsys.Kind(s.home)
	if err != nil {
		kind = "unknown"
	}
	err = fmt.Errorf("%w: the file system of %s (%s) %s; export to a directory on ext4, xfs, btrfs or zfs and copy the files from there",
		stage.ErrRefused, s.dir, kind, lacks)
	return errors.Join(err, cause)
}

// removeProbe removes a probe's folder, if it is there.
func (s *sink) removeProbe(run runstate.Token) error {
	dir := s.probeDir(run)
	if _, err := s.fsys.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var errs []error
	for _, name := range []string{probeOld, probeNew, probeTaken, probeFolder, probeMoved} {
		errs = append(errs, s.remove(path.Join(dir, name)))
	}
	return errors.Join(append(errs, s.remove(dir))...)
}
