package vfs

// Permissions is implemented by a file system with owners, modes and ACLs. A file inherits these
// when it is created, not when it is linked or renamed, so a staged file needs them set explicitly.
//
// Settings that the file system or the user's privileges do not allow are left unchanged. A group
// that could not be changed gets no more access than all other users.
type Permissions interface {
	// Inherit gives a file or directory the group, mode and ACLs that it would have if it had been
	// created in dir. It fails if dir is not writable.
	Inherit(name, dir string) error
	// CopyPermissions gives a file the owner, group, mode and ACL of another file.
	CopyPermissions(name, from string) error
	// Private is the function of that name.
	Private(dir string) FS
}

// Private returns a file system whose new files and directories, from dir down, only their owner can
// use. If dir is set up for a group, they stay open to that group. That takes the setgid bit, a default
// ACL, or a permission for the group that other users lack. Existing files are not changed.
func Private(fsys FS, dir string) FS {
	if p, ok := fsys.(Permissions); ok {
		return p.Private(dir)
	}
	return fsys
}
