//go:build linux || darwin

package vfs_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func TestModesFollowUmask(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	for _, umask := range []fs.FileMode{0o002, 0o022, 0o077} {
		syscall.Umask(int(umask))
		fsys, dir := vfs.OS(), t.TempDir()
		put(t, fsys, dir+"/file", "x")
		must(t, fsys.Mkdir(dir+"/dir"))
		lock, err := fsys.Lock(dir + "/lock")
		must(t, err)
		must(t, lock.Close())
		for name, mode := range map[string]fs.FileMode{"file": 0o666, "lock": 0o666, "dir": 0o777} {
			info, err := os.Stat(dir + "/" + name)
			must(t, err)
			same(t, info.Mode().Perm(), mode&^umask)
		}
	}
}

func TestPrivateModes(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o002))

	// The root has the given mode. The private directory is the root itself, or is missing below it.
	for _, c := range []struct {
		root uint32
		dir  string
		want fs.FileMode // of a file
	}{
		{0o755, ".", 0o600},
		{0o700, ".", 0o600},
		{0o775, ".", 0o660},
		{0o2755, ".", 0o660},
		{0o750, ".", 0o664},
		{0o775, "parent/state", 0o600},
		{0o2775, "parent/state", 0o660},
	} {
		root := t.TempDir()
		dir := filepath.Join(root, c.dir)
		if err := syscall.Chmod(root, c.root); err != nil {
			t.Fatal(err)
		}

		fsys := vfs.Private(vfs.OS(), dir)
		_, err := vfs.MkdirAll(fsys, dir+"/job")
		file, createErr := fsys.Create(dir + "/job/file")
		lock, lockErr := fsys.Lock(dir + "/job/lock")
		if err := errors.Join(err, createErr, lockErr); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(file.Close(), lock.Close()); err != nil {
			t.Fatal(err)
		}

		want := map[string]fs.FileMode{dir + "/job": c.want | c.want&0o444>>2, dir + "/job/file": c.want, dir + "/job/lock": c.want}
		if c.dir != "." {
			want[root+"/parent"] = 0o775
		}
		for name, mode := range want {
			if info, err := os.Stat(name); err != nil || info.Mode().Perm() != mode {
				t.Errorf("root %o: %s has %v, %v; want %v", c.root, name, info.Mode(), err, mode)
			}
		}
	}
}
