package objects

import (
	"context"
	"errors"
	"io/fs"
	"path"
)

// pruned is the name of the object that marks a pruned run, and the content of its journal's parts.
const pruned = "pruned"

// Prune removes the journal in an ended run's directory. Each part keeps its name, so that a stalled
// process is still fenced when it appends.
func (f *FS) Prune(ctx context.Context, dir string) error {
	name := path.Join(dir, journalName)
	j, err := f.journal(object(name))
	if err != nil {
		return err
	}
	if err := f.Put(path.Join(dir, pruned), []byte(pruned)); err != nil {
		return err
	}
	if err := f.create(part(j.name, j.gen+1, 0), []byte(pruned)); err != nil {
		return err
	}
	folder := path.Dir(part(j.name, j.gen, 0))
	parts, err := f.store.List(ctx, folder)
	for _, name := range parts {
		if err == nil {
			err = f.store.Replace(ctx, path.Join(folder, name), []byte(pruned))
		}
	}
	return err
}

// Pruned reports whether Prune was called on a run's directory.
func (f *FS) Pruned(dir string) (bool, error) {
	_, err := f.get(object(path.Join(dir, pruned)))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
