//go:build linux || darwin

package vfs

import (
	"errors"
	"io/fs"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// Permission bits.
const (
	groupBits = 0o070
	otherBits = 0o007
)

// Private implements Permissions.
func (osFS) Private(dir string) FS { return osFS{private: dir, denied: deniedBelow(dir)} }

// mode returns the mode with which to create a name, before the umask.
func (o osFS) mode(name string, full uint32) uint32 {
	if name == o.private || strings.HasPrefix(name, o.private+"/") {
		return full &^ o.denied
	}
	return full
}

// deniedBelow returns the permission bits that the private files of a directory must lack.
func deniedBelow(dir string) uint32 {
	// A missing directory inherits the setgid bit and default ACL of its closest ancestor.
	exists := true
	a, err := readAccess(dir)
	for errors.Is(err, fs.ErrNotExist) && dir != "/" {
		exists = false
		dir = path.Dir(dir)
		a, err = readAccess(dir)
	}

	group, others := a.mode&groupBits>>3, a.mode&otherBits
	isForGroup := a.mode&unix.S_ISGID != 0 || a.defaults != "" || exists && group&^others != 0
	switch {
	case err != nil || !isForGroup:
		return groupBits | otherBits
	case others == 0: // the directory keeps others out, and its group need not be that of the files
		return 0
	}
	return otherBits
}
