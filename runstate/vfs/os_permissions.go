//go:build linux || darwin

package vfs

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// The extended attributes in which Linux stores POSIX ACLs.
const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"
)

var _ Permissions = osFS{}

// access describes who may use a file.
type access struct {
	uid, gid, mode uint32
	acl, defaults  string // the access ACL and a directory's default ACL; empty if absent
}

func readAccess(name string) (access, error) {
	var stat unix.Stat_t
	if err := retryInterrupted(func() error { return unix.Stat(name, &stat) }); err != nil {
		return access{}, &fs.PathError{Op: "stat", Path: name, Err: err}
	}
	acl, err := readACL(name, accessACL)
	defaults, defaultsErr := readACL(name, defaultACL)
	return access{stat.Uid, stat.Gid, uint32(stat.Mode), acl, defaults}, errors.Join(err, defaultsErr)
}

func (o osFS) Inherit(name, dir string) error {
	have, err := readAccess(name)
	if err != nil {
		return err
	}
	parent, err := readAccess(dir)
	if err != nil {
		return err
	}
	isDir, mode := have.mode&unix.S_IFMT == unix.S_IFDIR, uint32(fileMode)
	if isDir {
		mode = dirMode
	}
	want, err := inheritedAccess(dir, o.mode(name, mode))
	if errors.Is(err, ErrUnsupported) { // only the group can be predicted
		want, err = have, unix.Access(dir, unix.W_OK|unix.X_OK)
		if inheritsGroup(parent.mode) {
			want.gid = parent.gid
		}
	}
	if err != nil {
		return &fs.PathError{Op: "create a file in", Path: dir, Err: err}
	}
	want.uid = have.uid
	if isDir {
		want.mode |= parent.mode & unix.S_ISGID
		want.defaults = parent.defaults
	}
	return changeAccess(name, have, want)
}

func (osFS) CopyPermissions(name, from string) error {
	have, err := readAccess(name)
	if err != nil {
		return err
	}
	want, err := readAccess(from)
	if err != nil {
		return err
	}
	want.mode &= 0o777
	return changeAccess(name, have, want)
}

func changeAccess(name string, have, want access) error {
	const modeBits = unix.S_ISGID | 0o777
	have.mode, want.mode = have.mode&modeBits, want.mode&modeBits
	if have == want {
		return nil
	}
	// In a shared directory, another user could have replaced the file with a symbolic link.
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	fd := int(f.Fd())
	var errs []error
	if want.defaults != have.defaults {
		errs = append(errs, unlessDenied(writeACL(fd, defaultACL, want.defaults)))
	}
	if want.gid != have.gid {
		if err := unix.Fchown(fd, -1, int(want.gid)); err != nil {
			errs = append(errs, unlessDenied(err))
			others := want.mode & 0o007
			want.mode &^= 0o070 &^ (others << 3)
		}
	}
	if want.acl != have.acl {
		errs = append(errs, unlessDenied(writeACL(fd, accessACL, want.acl)))
	}
	errs = append(errs, unlessDenied(unix.Fchmod(fd, want.mode)))
	if want.uid != have.uid {
		errs = append(errs, unlessDenied(unix.Fchown(fd, int(want.uid), -1)))
	}
	if err := errors.Join(append(errs, f.Close())...); err != nil {
		return &fs.PathError{Op: "set permissions of", Path: name, Err: err}
	}
	return nil
}

// unlessDenied drops the error of a change that is not allowed here. EINVAL means that an ID is
// not mapped in this user namespace.
func unlessDenied(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, ErrUnsupported) || errors.Is(err, unix.EINVAL) {
		return nil
	}
	return err
}
