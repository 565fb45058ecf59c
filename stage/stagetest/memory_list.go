package stagetest

import (
	"context"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func (s *memorySink) Wide() int { return 1 }

// files returns a copy of the destination's files and notes, by name.
func (p *place) files() map[string][]byte {
	all := maps.Clone(p.Objects)
	for name, data := range p.Hidden {
		all[stage.Hidden+"/"+name] = data
	}
	return all
}

func (s *memorySink) files(ctx context.Context) (all map[string][]byte, err error) {
	err = s.call(ctx, s.id, func(p *place) error {
		all = p.files()
		return nil
	})
	return all, err
}

// entries returns the sorted names of the files directly in a directory, which is "" or ends with a slash.
func entries(all map[string][]byte, dir string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if parent, base := path.Split(name); parent == dir {
			names = append(names, base)
		}
	}
	return names
}

func (s *memorySink) Manifests(ctx context.Context) ([]string, error) {
	all, err := s.files(ctx)
	return stage.Manifests(entries(all, ""), entries(all, stage.Hidden+"/")), err
}

func (s *memorySink) Marks(ctx context.Context) ([]string, error) {
	all, err := s.files(ctx)
	return stage.Marks(entries(all, stage.Hidden+"/")), err
}

func (s *memorySink) Found(ctx context.Context) (found []stage.Found, err error) {
	err = s.call(ctx, s.id, func(p *place) error {
		for key, data := range p.Staged {
			run, name, _ := strings.Cut(key, "/")
			found = append(found, stage.Found{Run: runstate.Token(run), Name: name, Bytes: int64(len(data))})
		}
		return nil
	})
	return found, err
}

func (s *memorySink) File(ctx context.Context, name string) (f stage.File, err error) {
	if err := stage.CheckRemovable(name); err != nil {
		return stage.File{}, err
	}

	err = s.call(ctx, s.id, func(p *place) error {
		data, exists := p.files()[name]
		if !exists {
			return &fs.PathError{Op: "stat", Path: name, Err: fs.ErrNotExist}
		}
		f = stage.File{Bytes: int64(len(data)), ModTime: p.Created}
		return nil
	})
	return f, err
}

func (s *memorySink) Remove(ctx context.Context, name string) error {
	if err := stage.CheckRemovable(name); err != nil {
		return err
	}
	return s.remove(ctx, name)
}

func (s *memorySink) RemoveHidden(ctx context.Context, name string) error {
	if err := stage.CheckHidden(name); err != nil {
		return err
	}
	return s.remove(ctx, name)
}

func (s *memorySink) remove(ctx context.Context, name string) error {
	return s.call(ctx, s.id, func(p *place) error {
		if base, isHidden := strings.CutPrefix(name, stage.Hidden+"/"); isHidden {
			delete(p.Hidden, base)
		}
		delete(p.Objects, name)
		return nil
	})
}

func (s *memorySink) Walk(ctx context.Context, dir string, visit func(stage.Entry)) error {
	all, err := s.files(ctx)
	for name, data := range all {
		if dir == "" || strings.HasPrefix(name, dir+"/") {
			visit(stage.Entry{Name: name, Bytes: int64(len(data))})
		}
	}
	return err
}

func (s *memorySink) Subdirectories(ctx context.Context, dir, prefix string) (names []string, err error) {
	err = s.Walk(ctx, dir, func(e stage.Entry) {
		name, _, isNested := strings.Cut(strings.TrimPrefix(e.Name, dir+"/"), "/")
		if isNested && strings.HasPrefix(name, prefix) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	})
	return names, err
}
