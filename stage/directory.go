package stage

import (
	"context"
	"fmt"
	"io/fs"
	"strings"
	"time"
)

// Directory is a sink that stores files, in a file system or under a prefix of a bucket.
type Directory interface {
	Sink
	Bytes
	Prober
	Finder

	// File returns the metadata of an artifact or note: fs.ErrNotExist if it is absent, and
	// ErrForeign if it is not a regular file.
	File(ctx context.Context, name string) (File, error)
	// Remove durably deletes an artifact or note. It is idempotent.
	Remove(ctx context.Context, name string) error
	// RemoveHidden deletes a file or an empty directory that passes CheckHidden. It is idempotent.
	RemoveHidden(ctx context.Context, name string) error

	// Walk visits every file below dir, in any order and not concurrently. dir is Hidden, a
	// directory in it, or "" for the destination, which may omit Hidden. An absent dir is empty.
	Walk(ctx context.Context, dir string, visit func(Entry)) error
	// Subdirectories returns the names that start with prefix among the directories in dir, in any
	// order and possibly including Hidden. dir is a clean path relative to the destination, or "" for
	// the destination itself. A dir that is absent or a file is empty.
	Subdirectories(ctx context.Context, dir, prefix string) ([]string, error)

	// Wide returns how many requests the directory should get at once.
	Wide() int
}

// File is the metadata of a published file.
type File struct {
	Bytes   int64
	ModTime time.Time // modification time, which users can set
	Changed time.Time // change time, which they cannot; zero if unavailable
	Number  int64     // increases with each file created; 0 if unavailable
}

// Untouched reports whether f is certainly unmodified since note was last modified beside it.
func (f File) Untouched(note File) bool {
	return !f.Changed.IsZero() && f.Changed.Before(note.ModTime) && f.Number <= note.Number
}

// Entry is a file of a Directory or, where the storage has them, a subdirectory.
type Entry struct {
	Name    string // relative to the destination, like a note name
	Bytes   int64
	ModTime time.Time
	Dir     bool
}

// CheckHidden accepts only a clean path below Hidden.
func CheckHidden(name string) error {
	if !fs.ValidPath(name) || !strings.HasPrefix(name, Hidden+"/") {
		return fmt.Errorf("%q is not in %s", name, Hidden)
	}
	return nil
}
