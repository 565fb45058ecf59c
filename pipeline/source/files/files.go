// Package files is the source of files: any format over any store. A split is a piece of a file between two records, or between
// two groups of rows where a format reads rows by their number.
package files

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Sources opens files as sources. Stores opens the store that a path is in, Formats makes a format by name.
type Sources struct {
	Stores  func(ctx context.Context, at stage.Place) (stage.Store, error)
	Formats func(name string, options map[string]any) (format.Format, error)

	// These are needed only for a source with DownloadTo.
	FS  vfs.FS
	Now func() time.Time
}

var _ source.Opener = Sources{}

// print is what the journal knows of the source.
type print struct {
	Files []file `json:"files"`
	// Partitions is set only by Subset, whose paths alone could suggest other types.
	Partitions []column `json:"partitions,omitempty"`
}

// file is one file, as it was when the run was begun.
type file struct {
	stage.Object
	Head       int    `json:"head"`              // bytes before the first record
	HeadDigest string `json:"head_digest"`       // of them
	Ignored    bool   `json:"ignored,omitempty"` // it has no records, and its columns do not count
	detected

	empty *sourcefiles.Empty // set by measure if it has no records
	rows  int64              // of a small table, if measure has counted them

	verifyFirst bool // none of a message's text may be read before its end is verified
}

// fileSource is files in one format. layout is what depends on the format's kind.
type fileSource struct {
	store      *sourcefiles.Archives
	piped      Stream // set for text that can be read only once
	formats    func(name string, options map[string]any) (format.Format, error)
	skipped    []string // files of other formats in the source's directories
	hidden     []string // data files that the source's paths pass over
	projection *projection
	plan       plan.Plan
	print      print                // as journaled
	own        json.RawMessage      // print, encoded; nil until Own is called
	changed    map[int]stage.Object // the files that differed from print when the source was reopened
	splits     []runstate.Split
	places     map[string]int // of the files in print, by path; made by the first search
	search     sync.Once
	fileRows   func() map[string]int64 // of each file in splits; for tables
	versions   sync.Map                // of files that are read, by path: what they have now, and was compared with what was read of them before
	touched    sync.Map                // the paths of the files whose metadata has changed since the run began
	finished   sync.Once               // checks for writers
	unfinished error                   // its result
	cache      *cache                  // shared by the sources of one export
	exporting  atomic.Bool             // a subtask has begun to read
	buffers    buffers
	decrypter  func() (*pgp.Decrypter, error) // loads the keys once they are needed
	converted  *conversions                   // nil unless the format is a textinput.Converter
	layout

	partitionColumns func() []column // inferPartitions, cached
}

// layout is how the rows of a format's files are found. Positions are its own.
type layout interface {
	// measure looks at a file that was found.
	measure(ctx context.Context, f *file) error
	// split cuts a file into pieces of about so many bytes; 0: not at all.
	split(ctx context.Context, f file, piece int64) ([]runstate.Split, error)
	// splitCost is the costFunc of split.
	splitCost(f file, piece int64) (opens bool, bytes int64)
	// heads gives what stands before the first record of all the files, and checks that the plan's columns are there.
	heads(ctx context.Context, files []file) ([]byte, error)
	// copied gives what of a head is written above records that are copied unparsed.
	copied(head []byte) []byte
	// size is about how many bytes a range takes in its file.
	size(f file, r runstate.Range) int64
	// infer gives the columns of the files.
	infer(ctx context.Context) ([]column, error)
	inferFile(ctx context.Context, f file) ([]columnar.Column, error)
	open(ctx context.Context, f file, r runstate.Range) (source.Reader, error)
	// digest is of what a range holds now.
	digest(ctx context.Context, f file, r runstate.Range) (string, error)
}

// Find lists the files that the plan's pattern matches, and fingerprints them. One file under two names is refused.
func (s Sources) Find(ctx context.Context, p plan.Plan) (source.Source, source.Fingerprint, error) {
	var found source.Fingerprint
	src, err := s.open(ctx, p)
	if err != nil {
		return nil, found, err
	}
	names := p.Source.Only
	if names == nil && p.Source.DownloadTo != "" {
		if _, _, err := s.Fetch(ctx, p); err != nil {
			return nil, found, err
		}
	}
	if names == nil {
		var search glob.Search
		names, err = list(glob.WithSearch(ctx, &search), src.store, p)
		if err != nil {
			return nil, found, err
		}
		src.hidden = slices.Concat(search.Skipped, sourcefiles.Encrypted(search.Others, names, p.Source.Format))
		src.skipped = search.Others
	}
	src.print.Files = slices.Grow(src.print.Files, len(names))
	for _, name := range names { // detection treats the first file differently
		src.print.Files = append(src.print.Files, file{Object: stage.Object{Path: name}})
	}
	found.Bytes, err = src.examineAll(ctx)
	if err != nil {
		return nil, found, err
	}
	if err := twice(src.print.Files); err != nil {
		return nil, found, &outcome.Failure{Code: outcome.Usage, Err: err}
	}
	if empty, all := src.Empty(); len(empty) > 0 && !all { // otherwise theirs are the only columns
		src.IgnoreEmpty(ctx, nil)
	}
	if found.Own, err = src.Own(); err != nil {
		return nil, found, err
	}
	found.Digest, found.Content = src.print.digest(true), src.print.digest(false)
	return src, found, nil
}

// twice refuses a file that would be read under two names.
func twice(files []file) error {
	seen := map[[2]uint64]string{}
	paths := map[string]bool{}
	for _, f := range files {
		id := [2]uint64{f.Device, f.Inode}
		first, ok := seen[id]
		if paths[f.Path] || first == f.Path {
			return fmt.Errorf("the source matches %s twice, possibly through a link; narrow the glob or remove the link", f.Path)
		}
		if ok && f.Inode != 0 {
			return fmt.Errorf("the source matches the same file twice, as %s and %s; narrow the glob or remove the link", first, f.Path)
		}
		seen[id], paths[f.Path] = f.Path, true
	}
	return nil
}

// digest is of what makes the default key, with or without the times of modification. On which device a file is, as which
// inode, raises suspicion, and no more.
func (p print) digest(times bool) string {
	h := runstate.NewHasher()
	for _, f := range p.Files {
		_, _ = fmt.Fprintf(h, "%q %d %s %s\n", f.Path, f.Size, f.First, f.Last) // cannot fail
		if f.Version != "" {
			_, _ = fmt.Fprintf(h, "%q\n", f.Version)
		}
		if times {
			_, _ = fmt.Fprintf(h, "%d\n", f.ModTime.UnixNano())
		}
	}
	return h.Digest()
}

// Reopen is the source of a run that was begun: its files are the journal's, whatever matches now.
func (s Sources) Reopen(ctx context.Context, p plan.Plan, own json.RawMessage, splits []runstate.Split, kept []runstate.Range) (source.Source, error) {
	src, err := s.open(ctx, p)
	if err != nil {
		return nil, err
	}
	if src.print, err = decodePrint(own); err != nil {
		return nil, err
	}

	if p.Source.ReadsArchive && p.Source.ArchiveTo != "" {
		var versions []stage.Object
		for _, f := range src.print.Files {
			versions = append(versions, f.Object)
		}
		src.store, err = src.store.WithArchived(ctx, p.Source, versions)
		if err != nil {
			return nil, err
		}
	}
	return src.resume(ctx, splits, kept)
}

// Reopen is Sources.Reopen for the run that s was found for. It shares the list of files.
func (s *fileSource) Reopen(ctx context.Context, p plan.Plan, own json.RawMessage, splits []runstate.Split, kept []runstate.Range) (source.Source, error) {
	src, err := Sources{Formats: s.formats}.over(s.store, p)
	if err != nil {
		return nil, err
	}
	if src.print = s.print; !bytes.Equal(own, s.own) {
		if src.print, err = decodePrint(own); err != nil {
			return nil, err
		}
	} else if len(kept) == 0 {
		src.cache = s.cache
		return src.begin(ctx, splits)
	}
	return src.resume(ctx, splits, kept)
}

// begin is resume for files that this process has just examined, and of which nothing is staged. It need
// not look at one whose rows can only come from that version, because they are cached or any other read fails.
func (s *fileSource) begin(ctx context.Context, splits []runstate.Split) (source.Source, error) {
	var uncertain []int
	for i, f := range s.print.Files {
		s.setVersion(f.Path, f.Version)
		if unversioned(f) && !s.isCachedWhole(f.Path) {
			uncertain = append(uncertain, i)
		}
	}
	return s.adopt(ctx, splits, uncertain, nil)
}

// unversioned reports whether it takes more than a file's version to identify its content.
func unversioned(f file) bool { return f.Version == "" || f.First != "" }

// resume compares the files with the print, and the kept ranges of those that differ.
func (s *fileSource) resume(ctx context.Context, splits []runstate.Split, kept []runstate.Range) (source.Source, error) {
	all := make([]int, len(s.print.Files))
	for i := range all {
		all[i] = i
	}
	return s.adopt(ctx, splits, all, kept)
}

// adopt makes s the source of a run's splits, after looking at the files with the given numbers.
func (s *fileSource) adopt(ctx context.Context, splits []runstate.Split, files []int, kept []runstate.Range) (source.Source, error) {
	s.splits, s.changed = splits, map[int]stage.Object{}
	if err := s.lookAt(ctx, files, s.byFile(kept), s.changed); err != nil {
		return nil, err
	}
	return s, nil
}

// base returns a file as this process first saw it. The kept ranges were compared with that.
func (s *fileSource) base(i int) stage.Object {
	if o, ok := s.changed[i]; ok {
		return o
	}
	return s.print.Files[i].Object
}

// setVersion records the version of a file that later reads must find. Local files have none.
func (s *fileSource) setVersion(path, version string) {
	if version == "" {
		s.versions.Delete(path)
	} else {
		s.versions.Store(path, version)
	}
}

// version returns what setVersion has recorded, or "".
func (s *fileSource) version(path string) string {
	recorded, _ := s.versions.Load(path)
	version, _ := recorded.(string)
	return version
}

func (s Sources) open(ctx context.Context, p plan.Plan) (*fileSource, error) {
	store, err := s.store(ctx, p)
	if err != nil {
		return nil, fmt.Errorf("source %s: %w", p.Source.Path, err)
	}
	return s.over(store, p)
}

func (s Sources) store(ctx context.Context, p plan.Plan) (*sourcefiles.Archives, error) {
	if p.Source.DownloadTo != "" {
		copies, err := s.copies(ctx, p)
		return &sourcefiles.Archives{Store: copies, TempDir: p.TempDir()}, err
	}
	return sourcefiles.OpenStore(ctx, p.Source.Place(), func() (*sourcefiles.Archives, error) {
		store, err := s.Stores(ctx, p.Source.Place())
		return &sourcefiles.Archives{Store: store, TempDir: p.TempDir()}, err
	})
}

// over returns a source that reads from a store and has no files yet.
func (s Sources) over(store *sourcefiles.Archives, p plan.Plan) (*fileSource, error) {
	f, err := s.Formats(p.Source.Format, readingOptions(p))
	if err != nil {
		return nil, &outcome.Failure{Code: outcome.Usage, Err: err}
	}
	src := &fileSource{store: store, plan: p, formats: s.Formats, cache: newCache()}
	src.decrypter = sync.OnceValues(p.Source.PGP.Decrypter)
	src.fileRows = sync.OnceValue(src.countRows)
	src.partitionColumns = sync.OnceValue(src.inferPartitions)
	if src.projection, err = newProjection(p); err != nil {
		return nil, &outcome.Failure{Code: outcome.Usage, Err: err}
	}
	if converter, ok := f.(textinput.Converter); ok {
		src.converted = &conversions{converter: converter}
	}
	if careful, ok := f.(format.Careful); ok && p.RejectsBadRows() {
		f = careful.Careful()
	}
	switch f := f.(type) {
	case format.Text:
		src.layout = text{src, f}
	case format.Table:
		src.layout = table{src, f}
	default:
		return nil, &outcome.Failure{Code: outcome.Usage, Err: fmt.Errorf("format %s cannot be read", p.Source.Format)}
	}
	return src, nil
}
