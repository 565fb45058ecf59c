//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// deletesPrefix starts the names of the delete files that clinkctl writes.
const deletesPrefix = "deletes-"

// errTableFiles marks a failure that a damaged file of the table would explain.
var errTableFiles = errors.New("read the table's files")

// readingTable adds errTableFiles to an error, unless that says already why the commit is impossible.
func readingTable(err error) error {
	if isAny(err, errSuperseded, stage.ErrRejected, stage.ErrRestage) {
		return err
	}
	return cause.Tag(err, errTableFiles)
}

// explainDamage returns features.ErrDamaged if the current snapshot of t has provably lost a file.
// Otherwise it returns failed, which may then be temporary.
func (s *sink) explainDamage(ctx context.Context, t *table.Table, failed error) error {
	damaged := features.FirstDamage(ctx, s)
	now, err := s.reload(ctx)
	if damaged == nil || err != nil || now.MetadataLocation() != t.MetadataLocation() {
		return failed
	}

	remedy := "drop the table, resolve the run as lost, and load the table's rows again"
	if s.changes && !damaged.Index {
		remedy = "resolve the run as lost, after which the job copies the table again"
	}
	return cause.Tag(fmt.Errorf("table %s is damaged: its file %s %s. Restore that file and resume the run, or else %s",
		s.table, damaged.Location, damaged.Damage(), remedy), features.ErrDamaged)
}

// EachFile implements features.FileTable.
func (s *sink) EachFile(ctx context.Context, visit func(features.TableFile)) error {
	t, err := s.reload(ctx)
	if err != nil {
		return err
	}
	snapshot := t.CurrentSnapshot()
	if snapshot == nil {
		return nil
	}

	if snapshot.ManifestList != "" { // version 1 may list the manifests in place
		list := []features.TableFile{{Location: snapshot.ManifestList, Index: true}}
		if err := s.visitFiles(ctx, list, visit); err != nil || list[0].Missing {
			return err
		}
	}

	store := fileIO{ctx, s.storage}
	manifests, err := snapshot.Manifests(store)
	if err != nil {
		return fmt.Errorf("read %s: %w", snapshot.ManifestList, err)
	}

	seen := map[string]bool{} // deletion vectors can share a file
	for _, manifest := range manifests {
		own := []features.TableFile{{Location: manifest.FilePath(), Size: manifest.Length(), Index: true}}
		if err := s.visitFiles(ctx, own, visit); err != nil {
			return err
		}
		if own[0].Damage() != "" {
			continue
		}

		var files []features.TableFile
		for entry, err := range manifest.Entries(store, true) {
			if err != nil {
				return fmt.Errorf("read %s: %w", manifest.FilePath(), err)
			}
			if f := entry.DataFile(); !seen[f.FilePath()] {
				seen[f.FilePath()] = true
				files = append(files, tableFileOf(f))
			}
		}
		if err := s.visitFiles(ctx, files, visit); err != nil {
			return err
		}
	}
	return nil
}

func tableFileOf(f iceberg.DataFile) features.TableFile {
	file := features.TableFile{Location: f.FilePath(), Size: f.FileSizeBytes()}
	if f.FileFormat() == iceberg.ParquetFile {
		name := path.Base(f.FilePath())
		_, err := runstate.ParseName(name)
		file.Rows = f.Count()
		file.Own = err == nil || strings.HasPrefix(name, deletesPrefix)
	}
	return file
}

// visitFiles looks up whether files exist and what size they have, and then visits them in order.
func (s *sink) visitFiles(ctx context.Context, files []features.TableFile, visit func(features.TableFile)) error {
	err := parallel(len(files), func(i int) error {
		f := &files[i]
		parent, name := split(f.Location)
		store, dir, err := s.storage.store(ctx, parent)
		if err != nil {
			return err
		}
		f.Store = store
		f.Path = dir + "/" + name
		object, err := store.Stat(ctx, f.Path)
		f.Found = object.Size
		f.Missing = errors.Is(err, fs.ErrNotExist)
		return ignore(err, fs.ErrNotExist)
	})
	if err != nil {
		return err
	}

	for _, f := range files {
		visit(f)
	}
	return nil
}
