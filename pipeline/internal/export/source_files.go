package export

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/internal/glob"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/sourcefiles"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// listing caches the files of an incremental source for one run.
type listing struct {
	listed      []source.File
	byName      map[string][]runstate.SourceFile // by base name
	complete    bool
	rebasedFrom string // the earlier source path, if the position's paths were moved from there
}

func (n *positioner) inventory() source.Inventory {
	return source.InventoryOf(n.exporter.Catalog.Sources())
}

// filesOf returns the source files of a run.
func (n *positioner) filesOf(b *runstate.Begun) []source.File { return n.inventory().Files(b.Source) }

// list returns the files that the source matches. A database has none.
func (n *positioner) list(ctx context.Context) (_ []source.File, err error) {
	p := n.request.Plan.Of(n.request.Run)
	if n.complete || !p.Source.Traits().Files {
		return n.listed, nil
	}
	var search glob.Search
	n.listed, err = n.inventory().List(glob.WithSearch(ctx, &search), p)
	if err != nil && !errors.Is(err, stage.ErrNoMatch) {
		return nil, outcome.SourceFailure(err)
	}
	n.exporter.Warn(sourcefiles.UnderscoreWarnings(search.Skipped))
	n.complete = true
	return n.listed, nil
}

func (l *listing) listedByName() map[string][]runstate.SourceFile {
	if l.byName == nil {
		l.byName = map[string][]runstate.SourceFile{}
		for _, f := range l.listed {
			l.byName[path.Base(f.Path)] = append(l.byName[path.Base(f.Path)], f.SourceFile)
		}
	}
	return l.byName
}

// find returns a listed file, or the zero value.
func (l *listing) find(name string) runstate.SourceFile {
	for _, f := range l.listedByName()[path.Base(name)] {
		if f.Path == name {
			return f
		}
	}
	return runstate.SourceFile{}
}

func (l *listing) isListed(name string) bool { return l.find(name).Path != "" }

func (n *positioner) hash(ctx context.Context, files []runstate.SourceFile) error {
	if err := n.inventory().Hash(ctx, n.request.Plan.Of(n.request.Run), files); err != nil {
		return outcome.SourceFailure(err)
	}
	return nil
}

func (n *positioner) hasDigest(ctx context.Context, f runstate.SourceFile, digest string) (bool, error) {
	one := []runstate.SourceFile{f}
	err := n.hash(ctx, one)
	return one[0].Digest == digest, err
}

// recordFiles adds the current versions of files to a position, which then has no remainder of them.
// A file that is not listed keeps its record.
func (n *positioner) recordFiles(ctx context.Context, paths []string, position *history.Position) error {
	var current []runstate.SourceFile
	for _, name := range paths {
		if n.isListed(name) {
			current = append(current, n.find(name))
		}
	}
	err := n.hash(ctx, current)
	for _, f := range current {
		position.Files[f.Path] = f
	}
	position.Complete(paths)
	n.begun.Position.Files = append(n.begun.Position.Files, current...)
	return err
}

// readOnlyFiles restricts the source to some files and opens it.
func (n *positioner) readOnlyFiles(ctx context.Context, paths []string) error {
	n.request.Plan.Source.Only = append([]string{}, paths...)
	src, found, err := n.exporter.Catalog.Sources().Find(ctx, n.request.Plan.Of(n.request.Run))
	if err != nil {
		return outcome.SourceFailure(err)
	}
	n.request.Source, n.listing = src, listing{}
	n.request = n.exporter.withFingerprint(n.request, &found)
	return nil
}

// readRecorded is readOnlyFiles for files that must still be as a position records them.
func (n *positioner) readRecorded(ctx context.Context, paths []string, position history.Position) error {
	if err := n.readOnlyFiles(ctx, paths); err != nil {
		return err
	}
	for _, f := range n.request.files() {
		if !sameMetadata(f.SourceFile, position.Files[f.Path]) {
			return outcome.Failf(outcome.Unavailable, "", "%s is still being written; retry later, or set min_age to skip such files", f.Path)
		}
	}
	return nil
}

// checkSourceExists tells an empty source from a directory that has disappeared, as when its volume is
// not mounted. It checks those that are local or that a partner owns.
func (n *positioner) checkSourceExists(ctx context.Context, position history.Position) error {
	src := n.request.Plan.Of(n.request.Run).Source
	for _, pattern := range src.Paths() {
		dir := history.SourceRoot(pattern)
		backend, err := n.exporter.Catalog.Backend(pattern)
		if err != nil || backend.Scheme != "" && !backend.Delivers || backend.Store == nil || dir == "" || !hasFileBelow(position, dir) {
			continue
		}
		store, err := backend.Store(ctx, src.Place())
		if err == nil {
			_, err = store.Stat(ctx, dir)
			if closer, ok := store.(io.Closer); ok {
				_ = closer.Close() // it has only read
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return outcome.Failf(outcome.Unavailable, "", "the source directory %s, from which this job has exported, does not exist; mount it, or create it if it is meant to be empty", dir)
		}
	}
	if len(n.listed) == 0 {
		n.exporter.Log.Warn("no files match the source", "source", src.Path)
	}
	return nil
}
