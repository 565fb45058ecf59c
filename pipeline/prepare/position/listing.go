package position

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// listing caches the files of an incremental source for one run.
type listing struct {
	listed      []source.File                    // the files that the source matches
	search      *glob.Search                     // has the files that the listing has skipped
	byName      map[string][]runstate.SourceFile // the listed files by base name; nil until they are listed
	rebasedFrom string                           // the earlier source path, if the position's paths were moved from there
}

// list returns the files that the source matches, and caches them. A database has none.
func (j *Job) list(ctx context.Context) ([]source.File, error) {
	if j.byName != nil || !j.Plan.Source.Traits().Files {
		return j.listed, nil
	}

	var search glob.Search
	listed, err := j.Inventory().List(glob.WithSearch(ctx, &search), j.Expanded())
	if err != nil && !errors.Is(err, stage.ErrNoMatch) {
		return nil, outcome.SourceFailure(err)
	}

	j.search = &search
	j.listed, j.byName = listed, map[string][]runstate.SourceFile{}
	for _, f := range listed {
		j.byName[path.Base(f.Path)] = append(j.byName[path.Base(f.Path)], f.SourceFile)
	}
	return listed, nil
}

// file returns the listed file with the given path, or the zero value.
func (l *listing) file(name string) runstate.SourceFile {
	for _, f := range l.byName[path.Base(name)] {
		if f.Path == name {
			return f
		}
	}
	return runstate.SourceFile{}
}

// isListed reports whether the source has a file with the given path. Call Job.list first.
func (l *listing) isListed(name string) bool { return l.file(name).Path != "" }

// hash reads the given source files, and sets their Digest fields.
func (j *Job) hash(ctx context.Context, files []runstate.SourceFile) error {
	if err := j.Inventory().Hash(ctx, j.Expanded(), files); err != nil {
		return outcome.SourceFailure(err)
	}
	return nil
}

// hasDigest reads a source file, and reports whether its content has the given digest.
func (j *Job) hasDigest(ctx context.Context, f runstate.SourceFile, digest string) (bool, error) {
	one := []runstate.SourceFile{f}
	err := j.hash(ctx, one)
	return one[0].Digest == digest, err
}

// recordFiles adds the current versions of files to a step's position, where they then count as
// completely exported. A file that is no longer in the source keeps its earlier entry.
func (j *Job) recordFiles(ctx context.Context, step *Step, paths []string) error {
	var current []runstate.SourceFile
	for _, name := range paths {
		if j.isListed(name) {
			current = append(current, j.file(name))
		}
	}

	// A skipped download gets no digest. Its local copy must be kept, and a digest would count as
	// proof that the copy was exported and can be deleted.
	var err error
	skipsDownloads := j.Plan.Source.DownloadTo != "" && len(step.History.Skipped) > 0
	if !skipsDownloads {
		err = j.hash(ctx, current)
	}

	for _, f := range current {
		step.To.Files[f.Path] = f
	}
	step.To.Complete(paths)
	step.Added = append(step.Added, current...)
	return err
}

// readFiles restricts a step's source to the given files, and opens it. It fails if a file has
// changed since it was recorded in the step's position.
func (j *Job) readFiles(ctx context.Context, step *Step, paths []string) error {
	step.Plan.Source.Only = append([]string{}, paths...) // not nil, which would select all files
	j.listing = listing{}
	if err := step.OpenSource(ctx); err != nil {
		return err
	}

	for _, f := range step.Files() {
		if !sameMetadata(f.SourceFile, step.To.Files[f.Path]) {
			return outcome.Failf(outcome.Unavailable, nil, "%s is still being written; retry later, or set %s to skip such files",
				f.Path, advice.Key("min_age")).Because(cause.GrowingFile)
		}
	}
	return nil
}

// checkSourceExists fails if a directory from which the job has exported has disappeared, as when
// its volume is not mounted. The source would otherwise just look empty. It checks only local
// directories and those on a partner's server, and ignores all other errors.
func (j *Job) checkSourceExists(ctx context.Context, at history.Position) error {
	src := j.Expanded().Source
	for _, pattern := range src.Paths() {
		dir := glob.Root(pattern)
		backend, err := j.Catalog.Backend(pattern)
		hasDirectories := backend.Scheme == "" || backend.Delivers
		canCheck := err == nil && hasDirectories && backend.Store != nil && dir != ""
		if !canCheck || !hasFileBelow(at, dir) {
			continue
		}

		store, err := backend.Store(ctx, src.Place())
		if err == nil {
			_, err = store.Stat(ctx, dir)
			if closer, ok := store.(io.Closer); ok {
				_ = closer.Close() // nothing was written
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return outcome.Failf(outcome.Unavailable, nil,
				"the source directory %s, from which this job has exported, does not exist; mount it, or create it if it is meant to be empty", dir).
				Because(cause.NoDirectory)
		}
	}

	if len(j.listed) == 0 {
		j.Log.Info("no files match the source", "source", src.Path)
	}
	return nil
}
