package file

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// targetDir returns the deepest existing directory on the way to a partition. It rejects one that
// a staged file cannot be linked into, so that the run fails before its commit decision.
func (s *sink) targetDir(partition string) (string, error) {
	dir := s.home
	if partition == "" || s.isSet() { // all directories of a set are new
		return dir, nil
	}
	home, err := s.fsys.Stat(dir)
	if err != nil {
		return "", err
	}
	for element := range strings.SplitSeq(partition, "/") {
		next := path.Join(dir, element)
		link, err := s.linkedTo(dir, element)
		if err != nil {
			return "", err
		}
		info, err := s.fsys.Stat(next)
		var problem string
		switch {
		case link != "":
			problem = "is a symbolic link to " + link
		case errors.Is(err, fs.ErrNotExist):
			return dir, nil
		case err != nil:
			return "", err
		case !info.Dir:
			problem = "is not a directory"
		case info.Device != home.Device:
			problem = "is on another file system"
		}
		if problem != "" {
			return "", fmt.Errorf("%w: partition %s %s; replace it with a directory on the destination's file system",
				stage.ErrUnpublishable, next, problem)
		}
		dir = next
	}
	return dir, nil
}

// setPermissions gives a staged file the permissions of the file that it will replace, or else
// those of a file created in dir.
func (s *sink) setPermissions(staged string, a runstate.Artifact, dir string) error {
	fast, ok := s.fsys.(shortcuts)
	hasInherited := ok && fast.InheritsAlike(path.Dir(staged), dir)
	if !hasInherited {
		if err := s.inherit(staged, dir); err != nil {
			return err
		}
	}

	if p, ok := s.fsys.(vfs.Permissions); ok && s.place.Ours && a.As != "" {
		if err := p.CopyPermissions(staged, s.at(a.As)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (s *sink) inherit(name, dir string) error {
	if p, ok := s.dataFS().(vfs.Permissions); ok {
		return p.Inherit(name, dir)
	}
	return nil
}

// dataFS returns the file system that gives the sink's data files their permissions.
func (s *sink) dataFS() vfs.FS {
	if s.place.Private {
		return vfs.Private(s.fsys, s.home)
	}
	return s.fsys
}
