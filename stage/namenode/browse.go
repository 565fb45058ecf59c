package namenode

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"
)

// Subdirectories implements stage.Directory.
func (s *Sink) Subdirectories(ctx context.Context, dir, prefix string) (dirs []string, err error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	dir = path.Join(s.Dir, dir)
	entries, err := s.Client.List(ctx, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		if info, unknown := s.Client.Stat(ctx, dir); unknown == nil && !info.Dir {
			return nil, nil
		}
	}
	for _, e := range entries {
		if e.Dir && strings.HasPrefix(e.Name, prefix) {
			dirs = append(dirs, e.Name)
		}
	}
	return dirs, err
}
