package file

import (
	"context"
	"path"
	"strings"
)

// Subdirectories implements stage.Directory. Like readers, it follows symbolic links.
func (s *sink) Subdirectories(ctx context.Context, dir, prefix string) (dirs []string, err error) {
	leave, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	names, err := s.fsys.List(path.Join(s.dir, dir))
	if noEntry(err) {
		return nil, nil
	}
	for _, name := range names {
		if !strings.HasPrefix(name, prefix) || name == "lost+found" {
			continue
		}
		if info, err := s.fsys.Stat(path.Join(s.dir, dir, name)); err != nil && !noEntry(err) {
			return nil, err
		} else if err == nil && info.Dir {
			dirs = append(dirs, name)
		}
	}
	return dirs, err
}
