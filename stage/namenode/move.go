package namenode

import (
	"context"
	"path"

	"github.com/clinkctl/clinkctl/stage"
)

var _ stage.Mover = (*Store)(nil)

// Move implements stage.Mover.
func (s *Store) Move(ctx context.Context, from stage.Object, to string) error {
	old, err := s.cut(from.Path)
	if err != nil {
		return err
	}

	name, err := s.makeParent(ctx, to)
	if err != nil {
		return err
	}
	return s.Client.Rename(ctx, old, name)
}

// Create implements stage.Mover.
func (s *Store) Create(ctx context.Context, at string, data []byte) error {
	name, err := s.makeParent(ctx, at)
	if err != nil {
		return err
	}

	upload, err := s.Client.Create(ctx, name)
	if err != nil {
		return err
	}
	if _, err := upload.Write(data); err != nil {
		upload.GiveUp()
		return err
	}
	return upload.Finish(ctx)
}

// Remove implements stage.Mover.
func (s *Store) Remove(ctx context.Context, f stage.Object) error {
	name, err := s.cut(f.Path)
	if err == nil {
		_, err = s.Client.Remove(ctx, name, false)
	}
	return err
}

// Copies implements stage.Mover.
func (*Store) Copies() bool { return false }

// makeParent creates the directory of a file's address, and returns the file's path.
func (s *Store) makeParent(ctx context.Context, at string) (string, error) {
	name, err := s.cut(at)
	if err != nil {
		return "", err
	}
	return name, s.Client.Mkdirs(ctx, path.Dir(name))
}
