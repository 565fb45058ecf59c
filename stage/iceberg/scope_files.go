//go:build !slim

package iceberg

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/stage"
)

// fileSum identifies a set of files, in any order. It shows that a scope is unchanged even if the
// snapshots in between have expired.
type fileSum uint64

// scopeFiles reads which files of a table's snapshots may have rows in the sink's scope.
type scopeFiles struct {
	region
	storage *storage
	sums    map[string]fileSum // by manifest
	mixed   iceberg.DataFile   // a data file that the scope does not decide, if one was seen

	// These describe the files in the scope that sum has seen.
	rows       int64
	hasDeletes bool
}

func (s *sink) scopeFiles(t *table.Table) (*scopeFiles, error) {
	r, err := newRegion(t.Metadata(), s.replaceWhere)
	return &scopeFiles{region: r, storage: s.storage, sums: map[string]fileSum{}}, err
}

// ReplaceableRows implements features.Replaceable. It goes by the files, so it cannot count rows to which
// row-level deletes apply.
func (s *sink) ReplaceableRows(ctx context.Context, _ int64) (int64, error) {
	t, err := s.reload(ctx)
	if err != nil {
		return 0, err
	}
	files, err := s.scopeFiles(t)
	if err != nil {
		return 0, err
	}

	if _, err := files.sum(ctx, t.CurrentSnapshot()); err != nil {
		return 0, err
	}
	if files.hasDeletes {
		return 0, fmt.Errorf("table %s has row-level deletes, so its size %w", s.table, stage.ErrUnverifiable)
	}
	return files.rows, nil
}

// sum returns the sum of a snapshot's files. nil is the empty table.
func (f *scopeFiles) sum(ctx context.Context, s *table.Snapshot) (total fileSum, _ error) {
	if s == nil {
		return 0, nil
	}
	manifests, err := s.Manifests(fileIO{ctx, f.storage})
	if err != nil {
		return 0, err
	}

	for _, m := range manifests {
		if _, read := f.sums[m.FilePath()]; !read {
			f.sums[m.FilePath()], err = f.sumManifest(ctx, m)
			if err != nil {
				return 0, err
			}
		}
		total += f.sums[m.FilePath()]
	}
	return total, nil
}

func (f *scopeFiles) sumManifest(ctx context.Context, m iceberg.ManifestFile) (sum fileSum, _ error) {
	for entry, err := range m.Entries(fileIO{ctx, f.storage}, true) {
		if err != nil {
			return 0, err
		}
		file := entry.DataFile()
		covered := f.covers(file)
		if covered == undecided && file.ContentType() == iceberg.EntryContentData {
			f.mixed = file
		}
		if covered != outside {
			f.rows += file.Count()
			f.hasDeletes = f.hasDeletes || file.ContentType() != iceberg.EntryContentData
			digest := sha256.Sum256([]byte(file.FilePath()))
			sum += fileSum(binary.BigEndian.Uint64(digest[:]))
		}
	}
	return sum, nil
}

// compare reports whether a snapshot is known to have the same files in the scope as the run's base,
// and as its own parent. Both are false for a run without a scope.
func (f *scopeFiles) compare(ctx context.Context, s *table.Snapshot, b base) (asAtBase, asAtParent bool, _ error) {
	if b.Files == nil {
		return false, false, nil
	}
	now, err := f.sum(ctx, s)
	if err != nil || now == *b.Files || s.ParentSnapshotID == nil {
		return now == *b.Files, false, err
	}
	parent := f.table.SnapshotByID(*s.ParentSnapshotID)
	before, err := f.sum(ctx, parent)
	return false, parent != nil && now == before, err
}
