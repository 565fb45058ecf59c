package runstore

import (
	"path"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// replacer is state in an object store, which overwrites a file with one request.
type replacer interface {
	Replace(name string, data []byte) error
}

// ReplaceAdvisory writes a file of the state that a crash may lose without harm.
func (store *Store) ReplaceAdvisory(name string, data []byte) error {
	if objects, ok := store.FS.(replacer); ok {
		return objects.Replace(name, data)
	}
	if _, err := vfs.MkdirAll(store.FS, path.Dir(name)); err != nil {
		return err
	}
	if err := outcome.IgnoreAbsent(store.FS.Remove(name)); err != nil {
		return err
	}
	return vfs.WriteNew(store.FS, name, data)
}
