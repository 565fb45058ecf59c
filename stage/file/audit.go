package file

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/diskspace"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// openPassive reads the ID, if there is one, and notes the absent directories for Unmake.
func (s *sink) openPassive() (err error) {
	if s.id, err = s.readID(); errors.Is(err, fs.ErrNotExist) {
		err = s.recoverID()
	}
	for dir := s.hidden(); errors.Is(err, fs.ErrNotExist) && dir != "/"; dir = path.Dir(dir) {
		s.made = slices.Insert(s.made, 0, dir)
		_, err = s.fsys.Stat(path.Dir(dir))
	}
	return err
}

// Walk implements stage.Directory. Like readers, it follows symbolic links outside the hidden directory.
func (s *sink) Walk(ctx context.Context, dir string, visit func(stage.Entry)) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	return s.walk(ctx, dir, dir == "", nil, visit)
}

func (s *sink) walk(ctx context.Context, dir string, follow bool, parents []vfs.Info, visit func(stage.Entry)) error {
	at := s.at(dir + "/")
	if !follow && dir != stage.Hidden {
		if link, err := s.linkedTo(path.Dir(at), path.Base(at)); link != "" || err != nil && !noEntry(err) {
			return err
		}
	}
	names, err := s.fsys.List(at)
	if noEntry(err) || dir == "lost+found" {
		return nil
	}
	if err = errors.Join(err, ctx.Err()); err != nil {
		return err
	}
	for _, name := range names {
		info, err := s.fsys.Stat(path.Join(at, name))
		if noEntry(err) || follow && name == stage.Hidden || slices.ContainsFunc(parents, info.Same) {
			continue
		}
		if err == nil && info.Dir {
			info.Size, err = 0, s.walk(ctx, path.Join(dir, name), follow, append(parents, info), visit)
		}
		if err != nil {
			return err
		}
		visit(stage.Entry{Name: path.Join(dir, name), Bytes: info.Size, ModTime: info.ModTime, Dir: info.Dir})
	}
	return nil
}

// RemoveHidden implements stage.Directory.
func (s *sink) RemoveHidden(ctx context.Context, name string) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckHidden(name); err != nil {
		return err
	}
	if _, err := s.fsys.Stat(s.at(name)); noEntry(err) { // a read-only mount would answer EROFS
		return nil
	}
	return s.remove(s.at(name))
}

// Unmake implements stage.Unmaker.
func (s *sink) Unmake(context.Context) error { return s.unmake() }

// FreeSpace implements stage.SpaceReporter.
func (s *sink) FreeSpace(context.Context) (int64, error) { return diskspace.Free(s.home) }
