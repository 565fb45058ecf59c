package duckdb

import (
	"cmp"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

const workDirPrefix = "clinkctl-query-"

// workDir is a private temporary directory. Its owner holds a lock in it, so that a later query can
// remove it if the owner is killed.
type workDir struct {
	path string
	lock io.Closer
}

// tempDir returns the directory that holds a plan's workDir.
func tempDir(p plan.Plan) string { return cmp.Or(p.TempDir(), os.TempDir()) }

// newWorkDir creates and locks a new directory in parent, which is also created if necessary.
func newWorkDir(host vfs.Host, parent string) (*workDir, error) {
	temp, err := filepath.Abs(parent)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(temp, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(temp, workDirPrefix)
	if err != nil {
		return nil, err
	}

	d := &workDir{path: filepath.ToSlash(dir)}
	d.lock, err = host.Lock(path.Join(d.path, "lock"))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return d, nil
}

// removeAbandoned removes the work directories in temp that no process has locked. It ignores
// errors, since directories may belong to other users.
func removeAbandoned(host vfs.Host, temp string) {
	entries, _ := os.ReadDir(temp)
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), workDirPrefix) {
			continue
		}

		// Skip a directory unless it has both a lock file and data. Without data, its owner may be
		// about to lock it.
		dir := path.Join(temp, e.Name())
		files, _ := os.ReadDir(dir)
		info, err := os.Lstat(path.Join(dir, "lock"))
		if len(files) < 2 || err != nil || !info.Mode().IsRegular() {
			continue
		}

		if lock, err := host.Lock(path.Join(dir, "lock")); err == nil {
			abandoned := &workDir{path: dir, lock: lock}
			_ = abandoned.Close()
		}
	}
}

// Close removes the directory, and then releases its lock.
func (d *workDir) Close() error { return errors.Join(os.RemoveAll(d.path), d.lock.Close()) }
