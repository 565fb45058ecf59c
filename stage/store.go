package stage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
)

// Store reads source files. It must be safe for concurrent use.
type Store interface {
	// List returns the sorted files that match an absolute glob, with symbolic links resolved. A
	// file matched under two names is returned twice. Each path segment is matched with path.Match,
	// and wildcards skip names that start with "." or "_". No match is fs.ErrNotExist.
	List(ctx context.Context, pattern string) ([]string, error)
	// Stat returns a file's metadata.
	Stat(ctx context.Context, path string) (Object, error)
	// Fingerprint is Stat plus the digests of the file's first and last block.
	Fingerprint(ctx context.Context, path string) (Object, error)
	// Open reads a file from a byte offset. If version is set and the store tracks versions, Open
	// or Read returns ErrChanged when the file has a different one.
	Open(ctx context.Context, path, version string, offset int64) (io.ReadCloser, error)
}

// PassFolder returns an error if a directory that matches a glob must not be skipped. A directory
// with the glob's extension, such as a Spark table x.parquet, holds rows that would silently be
// left out.
func PassFolder(pattern, folder string) error {
	ext := path.Ext(pattern)
	if ext == "" || strings.ContainsAny(ext, `*?[\/`) {
		return nil
	}
	return Refuse(fmt.Errorf("%s matches the glob but is a directory; export %s/* separately, or narrow the glob", folder, folder))
}

// ErrNoMatch is the fs.ErrNotExist of a listing that succeeded and found nothing.
var ErrNoMatch = fmt.Errorf("%w", fs.ErrNotExist)

// NoMatch returns the ErrNoMatch error for a glob or path that matches no file.
func NoMatch(pattern string) error {
	if strings.ContainsAny(pattern, `*?[`) {
		return cause.Tag(fmt.Errorf("source %s: no files match", pattern), ErrNoMatch)
	}
	return fmt.Errorf("source %s: %w", pattern, ErrNoMatch)
}

// ErrChanged reports that a file's version changed while it was being read.
var ErrChanged = errors.New("the file was replaced while it was being read")

// FingerprintBlock is the size in bytes of the blocks that a fingerprint hashes.
const FingerprintBlock = 4096

// Object describes a source file. Path, size, modification time and block digests identify it. The
// other fields are optional; a change in them triggers a comparison of the content.
type Object struct {
	Path    string    `json:"path"`
	Size    int64     `json:"size"` // bytes
	ModTime time.Time `json:"mtime"`
	First   string    `json:"first,omitempty"` // digest of the first FingerprintBlock bytes, or of all
	Last    string    `json:"last,omitempty"`  // digest of the last FingerprintBlock bytes, or of all

	Change  time.Time `json:"ctime,omitzero"` // of the inode
	Device  uint64    `json:"device,omitempty"`
	Inode   uint64    `json:"inode,omitempty"`
	Links   int       `json:"links,omitempty"`
	Version string    `json:"version,omitempty"` // ETag, file id or the like
}
