package namenode

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/stage"
)

// Walk implements stage.Directory.
func (s *Sink) Walk(ctx context.Context, dir string, visit func(stage.Entry)) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	info, err := s.Client.Stat(ctx, s.at(ctx, dir+"/"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || !info.Dir {
		return err
	}
	for queue := []string{dir}; len(queue) > 0; queue = queue[1:] {
		entries, err := s.Client.List(ctx, s.at(ctx, queue[0]+"/"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			name := path.Join(queue[0], e.Name)
			if e.Dir && (dir != "" || e.Name != stage.Hidden) {
				queue = append(queue, name)
			}
			visit(stage.Entry{Name: name, Bytes: e.Size, ModTime: e.ModTime, Dir: e.Dir})
		}
	}
	return nil
}

// RemoveHidden implements stage.Directory.
func (s *Sink) RemoveHidden(ctx context.Context, name string) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := stage.CheckHidden(name); err != nil {
		return err
	}
	if _, err := s.Client.Stat(ctx, s.in(name)); errors.Is(err, fs.ErrNotExist) {
		return nil // a delete would still need write access
	}
	return s.remove(ctx, s.in(name), false)
}

// Unmake implements stage.Unmaker.
func (s *Sink) Unmake(ctx context.Context) error {
	for dir := s.hidden; s.existing != "" && dir != s.existing; dir = path.Dir(dir) {
		entries, err := s.Client.List(ctx, dir)
		if err == nil && len(entries) == 0 {
			err = s.remove(ctx, dir, false)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// FreeSpace implements stage.SpaceReporter with the cluster's raw capacity, before replication.
func (s *Sink) FreeSpace(ctx context.Context) (int64, error) {
	if client, ok := s.Client.(stage.SpaceReporter); ok {
		return client.FreeSpace(ctx)
	}
	return 0, errors.ErrUnsupported
}
