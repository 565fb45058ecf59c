package sourcefiles

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// A file's path in archive_to or failed_to follows from its path and modification time in the source, so
// no record is needed to find it again.

// Stored returns the path of the file that a store has for a source file: its own, or its zip archive's.
func Stored(name string) string { return cmp.Or(ArchiveOf(name), name) }

// MovedPath returns the nth path, from 0, that a stored file may get in dir. The first repeats its path below
// the source's directory, and the others add its modification time. It returns "" for a file that is outside
// that directory, as the target of a link may be.
func MovedPath(src plan.Source, dir, name string, modified time.Time, n int) string {
	relative := relativePath(src, name)
	if relative == "" {
		return ""
	}
	if n == 0 {
		return dir + "/" + relative
	}

	suffix := "." + modified.UTC().Format("20060102T150405Z")
	if n > 1 {
		suffix += fmt.Sprint("-", n)
	}

	parent, base := path.Split(relative)
	stem, _, _ := strings.Cut(base, ".")
	return dir + "/" + parent + cmp.Or(stem, base) + suffix + base[len(cmp.Or(stem, base)):]
}

var movedSuffix = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\.\d{8}T\d{6}Z(-\d+)?`) })

// FirstMovedPath returns a result of MovedPath without its time, so it is the same for all deliveries of a name.
func FirstMovedPath(name string) string {
	parent, base := path.Split(name)
	if at := movedSuffix().FindStringIndex(base); at != nil {
		base = base[:at[0]] + base[at[1]:]
	}
	return parent + base
}

// relativePath returns what follows the directories that a file shares with the first pattern that may match it.
func relativePath(src plan.Source, name string) string {
	segments := strings.Split(name, "/")
	for _, pattern := range src.Paths() {
		wanted := strings.Split(strings.TrimSuffix(pattern, "/"), "/")
		shared := 0
		for shared < min(len(wanted), len(segments)) && wanted[shared] == segments[shared] {
			shared++
		}

		if shared == len(wanted) || glob.HasWildcard(wanted[shared]) {
			return path.Join(segments[min(shared, len(segments)-1):]...)
		}
	}
	return ""
}

// FindArchived returns the stored file in archive_to that has a version of a source file, or "".
func (a *Archives) FindArchived(ctx context.Context, src plan.Source, version stage.Object) (string, error) {
	stored := Stored(version.Path)
	var candidates []string
	for n := 0; ; n++ {
		name := MovedPath(src, src.ArchiveTo, stored, version.ModTime, n)
		if name == "" {
			return "", nil
		}

		_, err := a.Store.Stat(ctx, name)
		if err == nil {
			candidates = append(candidates, name)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", err
		} else if n > 0 { // the first may have been cleaned up
			break
		}
	}

	for _, name := range slices.Backward(candidates) {
		o, err := a.Fingerprint(ctx, name+version.Path[len(stored):])
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}

		// A copy is newer than its original, so an older file is an earlier delivery.
		sameEnds := version.First == "" || o.First == version.First && o.Last == version.Last
		if err == nil && o.Size == version.Size && !o.ModTime.Before(version.ModTime) && sameEnds {
			return name, nil
		}
	}
	return "", nil
}

// WithArchived returns a store that reads each of these versions from archive_to, if it is there.
func (a *Archives) WithArchived(ctx context.Context, src plan.Source, versions []stage.Object) (*Archives, error) {
	moved := movedFiles{Store: a.Store, paths: map[string]string{}}
	for _, version := range versions {
		name, err := a.FindArchived(ctx, src, version)
		if err != nil {
			return nil, err
		}
		if name != "" {
			moved.paths[Stored(version.Path)] = name
		}
	}
	return &Archives{Store: moved, TempDir: a.TempDir}, nil
}

// movedFiles shows files under the paths that they had.
type movedFiles struct {
	stage.Store
	paths map[string]string // the present ones, by the former
}

func (m movedFiles) Stat(ctx context.Context, name string) (stage.Object, error) {
	o, err := m.Store.Stat(ctx, cmp.Or(m.paths[name], name))
	o.Path = name
	return o, err
}

func (m movedFiles) Fingerprint(ctx context.Context, name string) (stage.Object, error) {
	o, err := m.Store.Fingerprint(ctx, cmp.Or(m.paths[name], name))
	o.Path = name
	return o, err
}

func (m movedFiles) Open(ctx context.Context, name, version string, offset int64) (io.ReadCloser, error) {
	return m.Store.Open(ctx, cmp.Or(m.paths[name], name), version, offset)
}

// RefusedFile is an error about one of a source's files, which that file would get alone too.
type RefusedFile struct {
	Path string
	Err  error // it names the file
}

func (e *RefusedFile) Error() string { return e.Err.Error() }
func (e *RefusedFile) Unwrap() error { return e.Err }
