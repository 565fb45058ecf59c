package runstore

import (
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// loadersDir has an empty file for each loader that has run with this state. A loader's progress is at its
// destination, so these only show that it should be there.
const loadersDir = ".loaders"

// NoteLoader records that a loader has run. name must be valid as a file name.
func (store *Store) NoteLoader(name string) error {
	if store.FS == nil {
		return nil
	}

	dir := path.Join(store.Dir, loadersDir)
	if _, err := vfs.MkdirAll(store.FS, dir); err != nil {
		return err
	}
	return store.create(path.Join(dir, name), nil)
}

// HasLoader reports whether NoteLoader has received a name with one of the prefixes. It reports false if that cannot
// be read, since a loader needs no state.
func (store *Store) HasLoader(prefixes ...string) bool {
	if store.FS == nil {
		return false
	}

	names, _ := store.List(path.Join(store.Dir, loadersDir))
	for _, name := range names {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return true
		}
	}
	return false
}
