package runindex

import (
	"errors"
	"io/fs"
)

// keptVersions is how many versions Trim leaves for readers, which take no lock.
const keptVersions = 8

// Trim deletes the old versions of a local index. The caller holds the job's lock, so no process is about
// to create one of them. A reader that ends at an old version notices that by its stamp.
func (x Index) Trim() error {
	names, err := x.list(x.path("versions"))
	if err != nil {
		return err
	}

	for _, name := range names[:max(0, len(names)-keptVersions)] {
		if err := x.FS.Remove(x.path("versions", name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
