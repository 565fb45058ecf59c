// Package sourcefiles interprets what a source path can name besides plain files: zip archives, the
// directories of table formats and the directories of empty exports.
package sourcefiles

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// separator joins the path of an archive and the name of an entry, as in a.zip!/b.csv. Such paths
// are stored in journals and positions.
const separator = "!/"

// IsArchive reports whether a path has the extension of a zip archive.
func IsArchive(name string) bool { return strings.EqualFold(path.Ext(name), ".zip") }

// IsEntry reports whether a path names a file in an archive.
func IsEntry(name string) bool { _, _, ok := cutEntry(name); return ok }

// ArchiveOf returns the path of the archive that holds a file, or "".
func ArchiveOf(name string) string {
	if archive, _, ok := cutEntry(name); ok {
		return archive
	}
	return ""
}

func cutEntry(name string) (archive, entry string, ok bool) {
	archive, entry, ok = strings.Cut(name, separator)
	return archive, entry, ok && IsArchive(archive)
}

// Archives is a store that also describes and opens the entries of zip archives.
type Archives struct {
	stage.Store
	TempDir string   // for copies of entries; see spill.Create
	indexes sync.Map // of *index, by the archive's path
	overlap overlap
	spool   atomic.Pointer[Spool] // see UseSpool
}

// index is the central directory of one version of an archive.
type index struct {
	object  stage.Object
	entries map[string]*zip.File // nil if the file is not an archive

	mu          sync.Mutex
	io.ReaderAt // the open archive, while the zip package reads it
}

// Entries returns the sorted paths of an archive's files, without hidden ones such as those in
// __MACOSX. A file that is not an archive is its own only entry. An archive that cannot be read is
// a *format.DataError.
func (a *Archives) Entries(ctx context.Context, name string) ([]string, error) {
	if !IsArchive(name) || IsEntry(name) {
		return []string{name}, nil
	}
	x, err := a.index(ctx, name)
	if err != nil {
		return nil, err
	}
	if x.entries == nil {
		return []string{name}, nil
	}
	if x.entries["[Content_Types].xml"] != nil || x.entries["mimetype"] != nil && x.entries["content.xml"] != nil {
		return nil, invalid(name, "the file is a spreadsheet or another office document", "give a workbook the extension .xlsx")
	}
	var paths []string
	for _, entry := range slices.Sorted(maps.Keys(x.entries)) {
		if table, ok := tableOf("/" + entry); ok {
			return nil, invalid(name, "the archive holds "+table.kind.name+" table", "extract it, and export the table with a query engine")
		}
		switch f := x.entries[entry]; {
		case !glob.From(ctx).Match(glob.Recursive, entry):
		case f.Flags&1 != 0:
			return nil, invalid(name, "the archive is encrypted", "extract it with its password first")
		case f.Method != zip.Store && f.Method != zip.Deflate:
			return nil, invalid(name, fmt.Sprintf("the archive uses compression method %d, but only Deflate is supported", f.Method), "extract it first")
		default:
			paths = append(paths, name+separator+entry)
		}
	}
	return paths, nil
}

func invalid(name, reason, fix string) error {
	return &format.DataError{File: name, Offset: format.Unplaced, Reason: advice.Plain(reason), Advice: advice.Plain(fix)}
}

// index returns the directory of an archive as it is now.
func (a *Archives) index(ctx context.Context, name string) (*index, error) {
	o, err := a.Store.Stat(ctx, name)
	if err != nil {
		return nil, err
	}
	if x, ok := a.indexes.Load(name); ok && x.(*index).object == o {
		return x.(*index), nil
	}
	x := &index{object: o}
	if err := x.withFile(ctx, a.Store, x.read); err != nil {
		return nil, err
	}
	a.indexes.Store(name, x)
	return x, nil
}

// withFile opens the archive for the duration of use.
func (x *index) withFile(ctx context.Context, store stage.Store, use func() error) error {
	r, err := store.Open(ctx, x.object.Path, x.object.Version, 0)
	if err != nil {
		return err
	}
	defer r.Close() // it is only read
	at, ok := r.(io.ReaderAt)
	if !ok {
		return errors.New("a zip archive needs random access, which the source does not support")
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.ReaderAt = at
	err = use()
	x.ReaderAt = nil
	if errors.Is(err, zip.ErrFormat) || err == io.ErrUnexpectedEOF || err == io.EOF {
		return invalid(x.object.Path, "the zip archive is truncated or corrupt", "fetch or regenerate the file")
	}
	return err
}

func (x *index) read() error {
	var magic [2]byte
	z, err := zip.NewReader(x, x.object.Size)
	if errors.Is(err, zip.ErrFormat) {
		if _, err := x.ReadAt(magic[:], 0); (err == nil || err == io.EOF) && string(magic[:]) != "PK" {
			return nil
		}
	}
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // nothing is extracted under its name
		return err
	}
	x.entries = map[string]*zip.File{}
	for _, f := range z.File {
		name := f.Name
		if !utf8.ValidString(name) {
			name, _ = charmap.CodePage437.NewDecoder().String(name) // the format's default; every byte is valid
		}
		if name = strings.ReplaceAll(name, `\`, "/"); strings.HasSuffix(name, "/") || !f.Mode().IsRegular() {
			continue
		}
		if name = path.Clean("/" + name)[1:]; x.entries[name] != nil {
			return invalid(x.object.Path, fmt.Sprintf("the archive has two files named %q", name), "regenerate it")
		}
		x.entries[name] = f
	}
	return nil
}

func (a *Archives) find(ctx context.Context, name string) (*index, *zip.File, error) {
	archive, entry, _ := cutEntry(name)
	x, err := a.index(ctx, archive)
	if err != nil {
		return nil, nil, err
	}
	if x.entries[entry] == nil {
		return nil, nil, fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return x, x.entries[entry], nil
}

// Stat implements stage.Store. An entry has the times and version of its archive, and the digest of
// its checksum in place of the first block's.
func (a *Archives) Stat(ctx context.Context, name string) (stage.Object, error) {
	if !IsEntry(name) {
		return a.Store.Stat(ctx, name)
	}
	x, f, err := a.find(ctx, name)
	if err != nil {
		return stage.Object{}, err
	}
	return stage.Object{Path: name, Size: int64(f.UncompressedSize64), ModTime: x.object.ModTime, Change: x.object.Change,
		Version: x.object.Version, First: runstate.DigestOf(fmt.Appendf(nil, "crc32 %08x", f.CRC32))}, nil
}

// Fingerprint implements stage.Store. It fails for an archive that cannot be read.
func (a *Archives) Fingerprint(ctx context.Context, name string) (stage.Object, error) {
	if IsEntry(name) {
		return a.Stat(ctx, name)
	}
	if _, err := a.Entries(ctx, name); err != nil {
		return stage.Object{}, err
	}
	return a.Store.Fingerprint(ctx, name)
}
