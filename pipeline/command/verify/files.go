package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/table/multiset"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/readback"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const notRead = "file contents were not read; use --deep to check them"

// storedFile is a file that exists.
type storedFile struct {
	store stage.Store
	path  string
	size  int64
}

// locateFunc returns the files of a published artifact, or fs.ErrNotExist.
type locateFunc func(ctx context.Context, name string) ([]storedFile, error)

func (f storedFile) read(ctx context.Context, how readback.File) (readback.Result, error) {
	r, err := f.store.Open(ctx, f.path, "", 0)
	if err != nil {
		return readback.Result{}, err
	}
	defer r.Close()

	how.Reader = r
	how.Size = f.size
	return how.Read(ctx)
}

// listing is the files of a directory.
type listing struct {
	store stage.Store
	dir   string
	sizes map[string]int64
}

// list returns a site's listing. Unless whole is set, it is empty, and locate asks for each file.
func (v *verifier) list(ctx context.Context, s *history.Site, whole bool) (*listing, error) {
	store, err := v.Sinks.Files(ctx, s.At)
	l := &listing{store: store, dir: strings.TrimSuffix(s.At.To, "/") + "/", sizes: map[string]int64{}}
	if err != nil || !whole || s.Data == nil {
		return l, err
	}

	tree := s.Data.Directory
	if tree == nil {
		v.note("%s cannot be searched for unlisted files", s.At.To)
		return l, nil
	}

	v.Activity.Begin("listing "+s.At.To, 0)
	return l, tree.Walk(ctx, "", func(e stage.Entry) {
		if !e.Dir {
			l.sizes[e.Name] = e.Bytes
		}
	})
}

// locate is the locateFunc of a directory.
func (l *listing) locate(ctx context.Context, name string) ([]storedFile, error) {
	if !fs.ValidPath(name) {
		return nil, errors.New("the manifest names a file outside the destination")
	}
	if size, ok := l.sizes[name]; ok {
		return []storedFile{{l.store, l.dir + name, size}}, nil
	}
	return statAll(ctx, l.store, l.dir+name)
}

// locateIn returns the locateFunc of a table that consists of files. It records their paths, so that
// checkSnapshot does not check them again.
func (v *verifier) locateIn(locator stage.FileLocator) locateFunc {
	return func(ctx context.Context, name string) ([]storedFile, error) {
		store, paths, err := locator.Locate(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, name := range paths {
			v.located.Store(name, true)
		}
		return statAll(ctx, store, paths...)
	}
}

func statAll(ctx context.Context, store stage.Store, paths ...string) (files []storedFile, err error) {
	for _, name := range paths {
		o, err := store.Stat(ctx, name)
		if err != nil {
			return nil, err
		}
		files = append(files, storedFile{store, name, o.Size})
	}
	return files, nil
}

// checkUnlisted reports the files that a reader of the directory would see but no manifest lists.
// With a key, it reports only those that come from the key's exports.
func (v *verifier) checkUnlisted(ctx context.Context, s *history.Site, l *listing) {
	type original struct {
		publish.ManifestArtifact
		export runstate.Token
	}

	unlisted := maps.Clone(l.sizes)
	bySize := map[int64][]original{} // the listed files, of which an unlisted one may be a copy
	for _, m := range s.Manifests {
		for _, a := range m.Artifacts {
			delete(unlisted, a.Final())
			if _, present := l.sizes[a.Final()]; present && v.Selects(s, m) {
				bySize[a.Bytes] = append(bySize[a.Bytes], original{a, exportID(m)})
			}
		}
	}

	manifestDirs := map[string]bool{}
	for name := range l.sizes {
		if history.IsManifest(name) {
			manifestDirs[path.Dir(name)] = true
		}
	}

	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		size := unlisted[name]
		mayBeSuccessMarker := size == 0
		if mayBeSuccessMarker || v.isHiddenOrNested(l, name, manifestDirs) {
			continue
		}

		if candidates := bySize[size]; len(candidates) > 0 {
			content, _ := storedFile{l.store, l.dir + name, size}.read(ctx, readback.File{}) // if unreadable, it is merely unlisted
			if i := slices.IndexFunc(candidates, func(o original) bool { return o.Digest == content.Digest }); i >= 0 {
				v.report(foundDuplicated, s, candidates[i].export, name, "it is a copy of %s", candidates[i].Final())
				continue
			}
		}

		a, _ := runstate.ParseName(path.Base(name)) // other names have no run
		if v.matchesKey(s, a.Run) {
			v.report(foundUnlisted, s, a.Run, name, "no manifest lists this file of %s", outcome.Count(size, "byte", "bytes"))
		}
	}
}

// isHiddenOrNested reports whether a file, or a directory above it within the listing, is hidden from
// readers by a leading "." or "_", or is another destination.
func (v *verifier) isHiddenOrNested(l *listing, name string, manifestDirs map[string]bool) bool {
	for at := name; at != "." && at != "/"; at = path.Dir(at) {
		otherDestination := manifestDirs[at] || v.HasDirectory(l.dir+at)
		hidden := strings.ContainsAny(path.Base(at)[:1], "._")
		if otherDestination || hidden {
			return true
		}
	}
	return false
}

// matchesKey reports whether a run is known to have the key that is being verified. If no key was
// given, every run matches.
func (v *verifier) matchesKey(s *history.Site, run runstate.Token) bool {
	if v.Key == "" {
		return true
	}
	if state := v.Commits[run]; state != nil && state.Begun.Key == v.Key {
		return true
	}
	m := s.Manifests[run]
	return m != nil && m.Key == v.Key
}

// artifactContent is what was found of one artifact.
type artifactContent struct {
	readback.Result
	bytes int64
	err   error
}

// checkFiles verifies the sizes of an export's files. With Deep, it also verifies their digests and
// row counts, and with Source their rows.
func (v *verifier) checkFiles(ctx context.Context, x *exportCheck, locate locateFunc) error {
	var fileFormat format.Format // nil if the rows are not decoded
	x.Checked = append(x.Checked, "sizes")
	if v.Deep {
		v.Activity.Begin(fmt.Sprintf("reading run %s in %s", x.Run, x.To), x.Bytes)
		x.Checked = append(x.Checked, "digests")
		fileFormat = v.formatOf(x)
	} else {
		v.note(notRead)
	}

	decrypter, lacksKey, err := v.decrypterOf(x)
	if err != nil {
		return err
	}
	if lacksKey {
		fileFormat = nil
		v.note("the files in %s are encrypted, so their sizes and digests were checked, but not their rows; for that, set pgp.decrypt_with in the sink to the private key of a recipient", x.To)
	} else if fileFormat != nil {
		x.Checked = append(x.Checked, "row counts")
	} else if v.Deep && len(x.artifacts) > 0 {
		v.note("rows in %s were not counted, because the format options are unknown; pass the job file", x.To)
	}

	var rows *multiset.Diff // nil unless the rows are compared with the source
	if x.compareSource && lacksKey {
		v.fail(foundUnverifiable, x, "", "cannot compare with the source without pgp.decrypt_with")
	} else if x.compareSource && !x.last().Rejects {
		rows = multiset.New()
	}

	contents := make([]artifactContent, len(x.artifacts))
	var group errgroup.Group
	group.SetLimit(max(v.Workers, 1))
	for i, a := range x.artifacts {
		group.Go(func() error {
			how := readback.File{Name: a.Name, Format: fileFormat, Decrypter: decrypter, Progress: v.Activity.Advance, Row: rowsInto(rows, multiset.Actual, a.Name)}
			contents[i].err = v.readArtifact(ctx, locate, a.Final(), how, &contents[i])
			return nil
		})
	}
	_ = group.Wait() // errors are stored in contents

	expected := readback.File{Format: fileFormat}
	readable := true
	for i, c := range contents {
		v.judge(x, x.artifacts[i], c, fileFormat != nil)

		// A missing file does not prevent the comparison with the source, which counts its rows as missing.
		if outcome.IgnoreAbsent(c.err) != nil || c.Invalid != nil {
			readable = false
		}
		if c.Columns != nil {
			expected.Types = c.Columns
		}
	}

	if rows == nil || !readable {
		return nil
	}
	return v.compareFiles(ctx, x, expected, rows)
}

// decrypterOf returns the decrypter of an export's files, or nil if they are not encrypted or will not
// be read. The private key always comes from the job file, and lacksKey is set if that has none.
func (v *verifier) decrypterOf(x *exportCheck) (d *pgp.Decrypter, lacksKey bool, err error) {
	if !v.Deep || len(x.artifacts) == 0 || !strings.HasSuffix(x.artifacts[0].Name, pgp.Extension) {
		return nil, false, nil
	}

	settings := cmp.Or(x.site.Root(x.Run), x.site).PGP
	if v.Plan == nil || settings == nil || len(settings.DecryptWith) == 0 {
		return nil, true, nil
	}
	d, err = settings.Decrypter()
	return d, false, err
}

// readArtifact adds the sizes of an artifact's files to c and, with Deep, their contents.
func (v *verifier) readArtifact(ctx context.Context, locate locateFunc, name string, how readback.File, c *artifactContent) error {
	files, err := locate(ctx, name)
	for _, f := range files {
		c.bytes += f.size
		if v.Deep {
			r, err := f.read(ctx, how)
			if err != nil {
				return err
			}
			c.Digest += r.Digest
			c.Rows += r.Rows
			c.Columns = r.Columns
			c.Invalid = cmp.Or(c.Invalid, r.Invalid)
		}
	}

	// An artifact that is not exactly one file has the digest of its files' concatenated digests.
	if len(files) != 1 {
		c.Digest = runstate.DigestOf([]byte(c.Digest))
	}
	return err
}

// judge reports the first difference between an artifact and its manifest entry.
func (v *verifier) judge(x *exportCheck, a publish.ManifestArtifact, c artifactContent, counted bool) {
	switch {
	case errors.Is(c.err, stage.ErrUnverifiable) && !x.compareSource:
		x.Checked = slices.DeleteFunc(x.Checked, func(check string) bool { return check != "receipts" })
		v.note("%s no longer refers to some exported files, so only their commit was checked", x.To)
	case errors.Is(c.err, stage.ErrUnverifiable):
		v.fail(foundUnverifiable, x, a.Final(), "%v. Compaction does that; leave out --source to check the commit and the current snapshot", c.err)
	case errors.Is(c.err, fs.ErrNotExist):
		v.fail(foundMissing, x, a.Final(), "the file with %s does not exist", outcome.Count(a.Rows, "row", "rows"))
	case c.err != nil:
		v.fail(foundUnverifiable, x, a.Final(), "%v", c.err)
	case c.bytes != a.Bytes:
		v.fail(foundAltered, x, a.Final(), "it has %s, expected %d", outcome.Count(c.bytes, "byte", "bytes"), a.Bytes)
	case !v.Deep: // the remaining cases need the file's contents
	case c.Digest != a.Digest:
		v.fail(foundAltered, x, a.Final(), "its digest is %s, expected %s", c.Digest, a.Digest)
	case pgp.IsForOthers(c.Invalid) && !x.compareSource:
		x.Checked = slices.DeleteFunc(x.Checked, func(check string) bool { return check == "row counts" })
		v.note("some files in %s are not encrypted to a key of pgp.decrypt_with, so their rows were not checked", x.To)
	case c.Invalid != nil:
		v.fail(foundUnverifiable, x, a.Final(), "its digest matches, but its rows cannot be read: %v", c.Invalid)
	case counted && c.Rows != a.Rows:
		v.fail(foundAltered, x, a.Final(), "it has %s, expected %d", outcome.Count(c.Rows, "row", "rows"), a.Rows)
	}
}

// formatOf returns the format of an export's files, or nil. Without a plan, only a format that
// describes itself can be read.
func (v *verifier) formatOf(x *exportCheck) format.Format {
	name := "parquet" // the format of every table that consists of files
	var options map[string]any

	p, i := v.planFor(x)
	isDirectory := x.site.Records == nil
	if isDirectory && i >= 0 {
		name, options = p.Sinks[i].Format, p.Sinks[i].Options
		passthrough := !p.Infer && len(p.Columns) == 0 && !p.Sinks[i].Rejects
		if passthrough {
			name, options = p.Source.Format, v.copiedDialect(p.Source)
		}
	} else if isDirectory {
		isParquet := len(x.artifacts) > 0 && path.Ext(x.artifacts[0].Name) == "."+name
		if !isParquet {
			return nil
		}
	}

	f, _ := v.Catalog.Format(name, options) // the caller notes an unknown format
	return f
}

// copiedDialect returns the source's options that still apply to records copied without parsing.
func (v *verifier) copiedDialect(s plan.Source) (options map[string]any) {
	f, _ := v.Catalog.Format(s.Format, s.Options) // see formatOf
	if dialect, ok := f.(format.Imitated); ok {
		options = dialect.Likewise(s.EffectiveOptions())
		if s.Options["blank_lines"] != nil {
			options["blank_lines"] = s.Options["blank_lines"]
		}

		d := options["delimiter"]
		tabSeparated := d == "\t" || d == `\t` || d == "tab"
		if tabSeparated || s.Options["bare_quotes"] == "keep" {
			options["bare_quotes"] = "keep" // the source may have had quotes inside unquoted fields
		}
	}
	return options
}

// rowsInto returns a function that adds a file's rows, with their partition, to a comparison.
func rowsInto(rows *multiset.Diff, side multiset.Side, name string) func([]byte) {
	if rows == nil {
		return nil
	}

	// The directory is part of each record, so that a row in the wrong partition is a difference.
	record := []byte(path.Dir(name) + "\x00")
	partition := len(record)
	return func(row []byte) {
		record = append(record[:partition], row...)
		rows.Add(side, record)
	}
}
