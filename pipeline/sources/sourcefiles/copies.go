package sourcefiles

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Copies is a store of the downloads from a server that offers each file only once. They keep their
// URLs as names. Dir has:
//
//	*.lock                         see Lock
//	partial/SIZE-MTIME/HOST/PATH   a download in progress
//	pending/HOST/PATH              a durable copy, until its rows are committed
//	kept/TIME/HOST/PATH            a copy that the job has passed without exporting all of it
//	kept/empty-DIGEST/HOST/PATH    a copy without records that a later file has superseded
type Copies struct {
	FS     vfs.FS
	Local  stage.Store // reads FS
	Dir    string
	Scheme string
}

// relative returns the HOST/PATH of a URL. It avoids a directory named ~, which is risky to delete.
func (c Copies) relative(url string) string {
	host, name, _ := strings.Cut(strings.TrimPrefix(url, c.Scheme+"://"), "/")
	if strings.HasPrefix(name, "~/") {
		return host + name
	}
	return host + "/" + name
}

// url is the inverse of relative.
func (c Copies) url(relative string) string {
	host, name, _ := strings.Cut(relative, "/")
	return c.Scheme + "://" + strings.Replace(host+"/", "~/", "/~/", 1) + name
}

// Path returns the location of a file's copy.
func (c Copies) Path(url string) string { return path.Join(c.Dir, "pending", c.relative(url)) }

// List implements stage.Store.
func (c Copies) List(_ context.Context, pattern string) (urls []string, _ error) {
	names, err := c.walk(path.Join(c.Dir, "pending"), "")
	for _, name := range names {
		if url := c.url(name); url == pattern || glob.Match(pattern, url) {
			urls = append(urls, url)
		}
	}
	if err == nil && len(urls) == 0 {
		return nil, stage.NoMatch(pattern)
	}
	slices.Sort(urls)
	return urls, err
}

// walk returns the files at or below root/name, relative to root.
func (c Copies) walk(root, name string) (files []string, _ error) {
	info, err := c.FS.Stat(path.Join(root, name))
	if err == nil && !info.Dir {
		return []string{name}, nil
	}
	entries, err := c.FS.List(path.Join(root, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		below, err := c.walk(root, path.Join(name, entry))
		if err != nil {
			return nil, err
		}
		files = append(files, below...)
	}
	return files, err
}

// Stat implements stage.Store.
func (c Copies) Stat(ctx context.Context, url string) (stage.Object, error) {
	o, err := c.Local.Stat(ctx, c.Path(url))
	o.Path = url
	return o, err
}

// Fingerprint implements stage.Store.
func (c Copies) Fingerprint(ctx context.Context, url string) (stage.Object, error) {
	o, err := c.Local.Fingerprint(ctx, c.Path(url))
	o.Path = url
	return o, err
}

// Open implements stage.Store.
func (c Copies) Open(ctx context.Context, url, version string, offset int64) (io.ReadCloser, error) {
	return c.Local.Open(ctx, c.Path(url), version, offset)
}

// The locks of a directory of copies, in the order in which they are taken.
const (
	ExportLock = "export.lock" // held by the command that exports and removes copies
	ChangeLock = "change.lock" // held while copies are added or removed
)

// Lock waits for a lock. It tries once even if ctx has ended.
func (c Copies) Lock(ctx context.Context, name string) (vfs.Locked, error) {
	if _, err := vfs.MkdirAll(c.FS, c.Dir); err != nil {
		return nil, err
	}
	for {
		lock, err := c.FS.Lock(path.Join(c.Dir, name))
		if !errors.Is(err, vfs.ErrLocked) {
			return lock, err
		}
		if err := retry.Sleep(ctx, 100*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// Remove deletes a copy.
func (c Copies) Remove(url string) error {
	defer c.prune(c.Path(url))
	if err := c.FS.Remove(c.Path(url)); err != nil {
		return err
	}
	return c.FS.SyncDir(path.Dir(c.Path(url)))
}

// Keep takes a copy out of the store, and returns its new location.
func (c Copies) Keep(url string, now time.Time) (string, error) {
	kept := path.Join(c.Dir, "kept", now.UTC().Format("20060102T150405.000000000Z"), c.relative(url))
	return kept, c.move(c.Path(url), kept)
}

// KeepEmpty is Keep for a copy without records. It keeps equal ones once, since a server may offer
// the same file in every run.
func (c Copies) KeepEmpty(url, digest string) (string, error) {
	kept := path.Join(c.Dir, "kept", "empty-"+strings.ReplaceAll(digest, ":", "-"), c.relative(url))
	if _, err := c.FS.Stat(kept); err == nil {
		return kept, c.Remove(url)
	}
	return kept, c.move(c.Path(url), kept)
}

// move renames durably. ChangeLock makes sure that the new name is free.
func (c Copies) move(from, to string) error {
	defer c.prune(from)
	if _, err := vfs.MkdirAll(c.FS, path.Dir(to)); err != nil {
		return err
	}
	if err := c.FS.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(c.FS.SyncDir(path.Dir(to)), c.FS.SyncDir(path.Dir(from)))
}

// prune removes the empty directories above a name.
func (c Copies) prune(name string) {
	for dir := path.Dir(name); dir != c.Dir && c.FS.Remove(dir) == nil; {
		dir = path.Dir(dir)
	}
}
