//go:build !slim

package iceberg

import (
	"context"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sync"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Support for status, verify and gc.

// Found lists the staged data files of all runs.
func (s *sink) Found(ctx context.Context) ([]stage.Found, error) {
	dir, err := s.storage.directory(ctx, s.workDir(dataDir(s.opened)), false)
	if err != nil {
		return nil, ignore(err, fs.ErrNotExist)
	}
	return dir.Found(ctx)
}

// Visible lists a committed run's artifacts. One that is in the table twice is listed twice.
func (s *sink) Visible(ctx context.Context, run runstate.Token, _ string) ([]string, error) {
	t, done, err := s.receipt(ctx, run)
	if err != nil || !done {
		return nil, err
	}
	names, err := s.manifestArtifacts(ctx, run)
	if ignore(err, fs.ErrNotExist) != nil {
		return nil, err
	}

	live, err := s.liveFiles(ctx, t)
	for name, files := range live {
		if files[0].Run != run {
			continue
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
		if len(distinctParts(files)) < len(files) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// Locate returns an artifact's files if the table still refers to all of them.
func (s *sink) Locate(ctx context.Context, name string) (store stage.Store, paths []string, err error) {
	a, err := runstate.ParseName(name)
	if err != nil {
		return nil, nil, err
	}

	t, err := s.reload(ctx)
	if err != nil {
		return nil, nil, err
	}
	live, err := s.liveFiles(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	var m manifest
	if err := s.readJSON(ctx, runstate.ManifestName(a.Run), &m); err != nil {
		return nil, nil, err
	}

	found := manifestArtifact{Name: name}
	for _, f := range distinctParts(live[name]) {
		var dir string
		parent, file := split(f.location)
		store, dir, err = s.storage.store(ctx, parent)
		if err != nil {
			return nil, nil, err
		}
		paths = append(paths, dir+"/"+file)
		found.Rows += f.rows
	}

	// If a file is gone, the rows do not add up to those in the run's manifest.
	if !slices.Contains(m.Artifacts, found) {
		return nil, nil, fmt.Errorf("%w: a later commit to table %s has rewritten or removed its files", stage.ErrUnverifiable, s.table)
	}
	return store, paths, nil
}

// liveFile is a data file of ours in the current snapshot.
type liveFile struct {
	runstate.Artifact
	location string
	rows     int64
}

// fileIndex caches the result of liveFiles.
type fileIndex struct {
	mu      sync.Mutex
	version string // the table's metadata location
	files   map[string][]liveFile
}

// liveFiles groups our files in t by artifact.
func (s *sink) liveFiles(ctx context.Context, t *table.Table) (map[string][]liveFile, error) {
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	if s.index.files != nil && s.index.version == t.MetadataLocation() {
		return s.index.files, nil
	}

	files := map[string][]liveFile{}
	err := s.eachEntry(ctx, t.CurrentSnapshot(), func(e iceberg.ManifestEntry) error {
		f := e.DataFile()
		if a, err := runstate.ParseName(path.Base(f.FilePath())); err == nil {
			name := runstate.Artifact{Run: a.Run, Subtask: a.Subtask, Checkpoint: a.Checkpoint}.Name()
			files[name] = append(files[name], liveFile{a, f.FilePath(), f.Count()})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	s.index.version = t.MetadataLocation()
	s.index.files = files
	return files, nil
}

// distinctParts returns an artifact's files in order, without those that the table lists again.
func distinctParts(files []liveFile) []liveFile {
	files = slices.SortedFunc(slices.Values(files), func(a, b liveFile) int { return a.Part - b.Part })
	return slices.CompactFunc(files, func(a, b liveFile) bool { return a.Part == b.Part })
}
