//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// keyBookmark is the next row of a series of key scans.
//
// A series reads the snapshot at which it began. If it followed the current one, updates and
// compactions could put rows ahead of it faster than it advances.
//
// If that snapshot expires, the series continues from the same place in the current one. It misses no
// key, because it reads the files in the order in which they were added: whatever rewrites an
// unvisited row moves it to a later file.
type keyBookmark struct {
	Key      string    `json:"key"` // the table's UUID and the key's field IDs
	Snapshot int64     `json:"snapshot"`
	File     fileOrder `json:"file"`
	Row      int64     `json:"row"`
}

// fileOrder is a data file's place in a series. It has the file sequence number, because a compaction
// may give a new file an old data sequence number.
type fileOrder struct {
	Sequence int64  `json:"sequence"`
	Path     string `json:"path"`
}

func orderOf(f tableFile) fileOrder {
	return fileOrder{Sequence: *f.FileSequenceNum(), Path: f.DataFile().FilePath()}
}

func (o fileOrder) compare(other fileOrder) int {
	return cmp.Or(cmp.Compare(o.Sequence, other.Sequence), cmp.Compare(o.Path, other.Path))
}

// resumeScan returns where to scan a table that has a snapshot. It starts a new series if the stored
// bookmark is empty or of another table or key, or if its snapshot was rolled back.
func resumeScan(t *table.Table, key []iceberg.NestedField, stored []byte) keyBookmark {
	current := t.CurrentSnapshot().SnapshotID
	start := keyBookmark{Key: fmt.Sprint(t.Metadata().TableUUID(), fieldIDs(key)), Snapshot: current}

	var at keyBookmark
	if json.Unmarshal(stored, &at) != nil || at.Key != start.Key {
		return start
	}

	byID := snapshotsByID(t.Metadata())
	if _, exists := byID[at.Snapshot]; !exists {
		at.Snapshot = current
	}
	if !slices.Contains(lineage(byID, current), at.Snapshot) {
		return start
	}
	return at
}

func (b *keyBookmark) encode() ([]byte, error) { return json.Marshal(b) }

// moveTo moves to the first row of a file, unless the bookmark is already in it.
func (b *keyBookmark) moveTo(f tableFile) {
	if orderOf(f) != b.File {
		b.File = orderOf(f)
		b.Row = 0
	}
}

// filesFrom returns the data files that a series has yet to read or finish, in order.
func (s *sink) filesFrom(ctx context.Context, t *table.Table, at keyBookmark) ([]tableFile, error) {
	files, _, err := s.snapshotFiles(ctx, t.SnapshotByID(at.Snapshot))
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(files, func(f tableFile) bool { return f.FileSequenceNum() == nil }) {
		return nil, upsert.Unsearchable(fmt.Errorf("the manifests of table %s lack file sequence numbers", s.table))
	}

	files = slices.DeleteFunc(files, func(f tableFile) bool { return orderOf(f).compare(at.File) < 0 })
	slices.SortFunc(files, func(a, b tableFile) int { return orderOf(a).compare(orderOf(b)) })
	return files, nil
}
