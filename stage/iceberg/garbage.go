//go:build !slim

package iceberg

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// garbage is a set of files to delete unless a snapshot uses them. It goes by base names, which
// writers make unique, because engines spell one directory in several ways.
type garbage struct {
	files map[string]sizedFile
	used  map[string]bool // the manifest lists and manifests whose contents are already excluded
}

type sizedFile struct {
	Location string `json:"location"`
	Bytes    int64  `json:"bytes,omitempty"`
}

func newGarbage() *garbage {
	return &garbage{files: map[string]sizedFile{}, used: map[string]bool{}}
}

func (g *garbage) add(f sizedFile)  { g.files[path.Base(f.Location)] = f }
func (g *garbage) keep(f sizedFile) { delete(g.files, path.Base(f.Location)) }

func (g *garbage) list() []sizedFile { return slices.Collect(maps.Values(g.files)) }

func (g *garbage) step(kind, name string) features.MaintenanceStep {
	step := features.MaintenanceStep{Kind: kind, Name: name, Files: len(g.files)}
	for _, f := range g.files {
		step.Bytes += f.Bytes
	}
	return step
}

// eachFileOf visits the files that a snapshot uses. It skips the manifest lists and manifests in seen,
// and adds the others to it.
func (s *sink) eachFileOf(ctx context.Context, t *table.Table, snapshot table.Snapshot, seen map[string]bool, visit func(sizedFile)) error {
	for f := range t.Metadata().Statistics() {
		if f.SnapshotID == snapshot.SnapshotID {
			visit(sizedFile{f.StatisticsPath, f.FileSizeInBytes})
		}
	}
	for f := range t.Metadata().PartitionStatistics() {
		if f.SnapshotID == snapshot.SnapshotID {
			visit(sizedFile{f.StatisticsPath, f.FileSizeInBytes})
		}
	}

	if seen[snapshot.ManifestList] {
		return nil
	}
	if snapshot.ManifestList != "" { // version 1 may list the manifests in place
		seen[snapshot.ManifestList] = true
		visit(sizedFile{Location: snapshot.ManifestList})
	}

	files := fileIO{ctx, s.storage}
	manifests, err := snapshot.Manifests(files)
	if err != nil {
		return err
	}
	for _, manifest := range manifests {
		if seen[manifest.FilePath()] {
			continue
		}
		seen[manifest.FilePath()] = true
		visit(sizedFile{manifest.FilePath(), manifest.Length()})
		for entry, err := range manifest.Entries(files, true) {
			if err != nil {
				return err
			}
			visit(sizedFile{entry.DataFile().FilePath(), entry.DataFile().FileSizeBytes()})
		}
	}
	return nil
}

// excludeUsed takes out of g what the snapshots use, and what is outside the table's location. After
// an error, g must not be used.
func (s *sink) excludeUsed(ctx context.Context, g *garbage, t *table.Table, snapshots []table.Snapshot) error {
	for _, snapshot := range slices.Backward(snapshots) {
		if len(g.files) == 0 {
			break
		}
		if err := s.eachFileOf(ctx, t, snapshot, g.used, g.keep); err != nil {
			return fmt.Errorf("read snapshot %d: %w", snapshot.SnapshotID, err)
		}
	}

	maps.DeleteFunc(g.files, func(_ string, f sizedFile) bool { return below(t.Location(), f.Location) == "" })
	return nil
}

// below returns a location's path in dir. It returns "" if it is elsewhere, or if readers may disagree
// about where it is.
func below(dir, location string) string {
	normal := func(text string) string {
		return s3Location.ReplaceAllString(localLocation.ReplaceAllString(text, "$1"), "s3://")
	}
	name, ok := strings.CutPrefix(normal(location), strings.TrimRight(normal(dir), "/")+"/")
	ambiguous := !fs.ValidPath(name) || strings.ContainsAny(name, "%?#")
	if !ok || dir == "" || ambiguous {
		return ""
	}
	return name
}

// deleteUnused deletes the files of g that t does not use. No later version may begin to use them.
func (m *maintainer) deleteUnused(ctx context.Context, g *garbage, t *table.Table) error {
	if !mayDelete(t) {
		return errConflict
	}
	if err := m.excludeUsed(ctx, g, t, t.Metadata().Snapshots()); err != nil || m.DryRun {
		return m.orConflict(ctx, t, err)
	}

	files := g.list()
	return parallel(len(files), func(i int) error {
		if err := m.deleteFile(ctx, t, files[i].Location); err != nil {
			return fmt.Errorf("delete %s: %w", files[i].Location, err)
		}
		return nil
	})
}

// deleteFile leaves a data file alone if its partition's directory is a link.
func (m *maintainer) deleteFile(ctx context.Context, t *table.Table, location string) error {
	if name := below(dataDir(t.Metadata()), location); name != "" {
		dir, err := m.storage.directory(ctx, dataDir(t.Metadata()), true)
		if links, ok := dir.(stage.LinkChecker); ok {
			err = links.CheckLinks(ctx, []string{name})
		}
		if err != nil {
			return ignore(err, stage.ErrLinked)
		}
		if stage.CheckRemovable(name) == nil { // this also removes an emptied partition
			return dir.Remove(ctx, name)
		}
	}

	return fileIO{ctx, m.storage}.Remove(location)
}

// walk lists the files in a directory of the table, as stage.Directory does.
func (m *maintainer) walk(ctx context.Context, location, subdirectory string) (entries []stage.Entry, _ error) {
	dir, err := m.storage.directory(ctx, location, !m.DryRun)
	if err != nil {
		return nil, ignore(err, fs.ErrNotExist)
	}

	err = dir.Walk(ctx, subdirectory, func(e stage.Entry) {
		if !e.Dir {
			entries = append(entries, e)
		}
	})
	return entries, err
}
