package file

import (
	"errors"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// volumes implements stage.Volumes.
type volumes struct{ fsys vfs.FS }

func (v volumes) MountPoint(dir string) string {
	var highest string // the highest path so far that exists
	var device uint64
	for name := dir; ; name = path.Dir(name) {
		if info, err := v.fsys.Stat(name); err == nil {
			if highest != "" && info.Device != device {
				return highest
			}
			highest, device = name, info.Device
		}
		if name == path.Dir(name) {
			return ""
		}
	}
}

func (v volumes) IsEmpty(dir string) bool {
	names, err := v.fsys.List(dir)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(names) == 0
}
