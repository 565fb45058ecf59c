package file

import (
	"context"
	"errors"
	"path"

	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

var _ stage.Mover = Store{}

// Move implements stage.Mover. Both paths must be on one file system. It relies on that to rename atomically,
// because removing the old name in a second step could delete a new file of that name.
func (s Store) Move(ctx context.Context, from stage.Object, to string) error {
	if _, err := vfs.MkdirAll(s.fsys, path.Dir(to)); err != nil {
		return err
	}

	err := s.fsys.RenameNoReplace(from.Path, to)
	needsLink := errors.Is(err, vfs.ErrUnsupported) // as on NFS
	if needsLink {
		err = s.fsys.Link(from.Path, to)
	}
	if err == nil {
		err = s.syncParent(to)
	}

	switch {
	case err != nil:
		return err
	case needsLink:
		return s.Remove(ctx, from)
	}
	return s.syncParent(from.Path)
}

// Create implements stage.Mover.
func (s Store) Create(_ context.Context, name string, data []byte) error {
	if _, err := vfs.MkdirAll(s.fsys, path.Dir(name)); err != nil {
		return err
	}
	if err := vfs.WriteNew(s.fsys, name, data); err != nil {
		return err
	}
	return s.syncParent(name)
}

// Remove implements stage.Mover.
func (s Store) Remove(_ context.Context, f stage.Object) error {
	if now, err := s.fsys.Stat(f.Path); err == nil && now.Inode != f.Inode {
		return stage.ErrChanged
	}
	if err := s.fsys.Remove(f.Path); err != nil {
		return err
	}
	return s.syncParent(f.Path)
}

// Copies implements stage.Mover.
func (Store) Copies() bool { return false }

func (s Store) syncParent(name string) error {
	if err := s.fsys.SyncDir(path.Dir(name)); !errors.Is(err, vfs.ErrUnsupported) {
		return err
	}
	return nil
}
