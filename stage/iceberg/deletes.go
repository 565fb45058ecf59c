//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/apache/iceberg-go/table/dv"
	"github.com/parquet-go/parquet-go"
)

// deletedPathField is the ID of the column file_path in a position delete file.
const deletedPathField = 2147483546

// positions is a set of a data file's row numbers, which start at 0.
type positions = dv.RoaringPositionBitmap

func newPositions() *positions { return dv.NewRoaringPositionBitmap() }

// tableFile is a live data file with the position deletes and the vector that may apply to it.
type tableFile struct {
	iceberg.ManifestEntry
	deletes []iceberg.ManifestEntry
}

// tableFiles returns the data files of t's current snapshot, and all of its delete files. Those include
// equality deletes, and deletes whose data file is gone.
func (s *sink) tableFiles(ctx context.Context, t *table.Table) (data []tableFile, deletes []iceberg.ManifestEntry, err error) {
	byTarget := map[string][]iceberg.ManifestEntry{} // by data file or, without one, by partition
	err = s.eachEntry(ctx, t, func(e iceberg.ManifestEntry) error {
		f := e.DataFile()
		if f.ContentType() == iceberg.EntryContentData {
			data = append(data, tableFile{ManifestEntry: e})
			return nil
		}
		deletes = append(deletes, e)
		if f.ContentType() == iceberg.EntryContentPosDeletes {
			target := deleteTarget(f)
			if target == "" {
				target = partitionID(f)
			}
			byTarget[target] = append(byTarget[target], e)
		}
		return nil
	})
	for i, f := range data {
		for _, target := range []string{f.DataFile().FilePath(), partitionID(f.DataFile())} {
			for _, e := range byTarget[target] {
				if e.SequenceNum() >= f.SequenceNum() {
					data[i].deletes = append(data[i].deletes, e)
				}
			}
		}
	}
	return data, deletes, err
}

// partitionID is equal for the files of one partition.
func partitionID(f iceberg.DataFile) string {
	values := map[int]string{}
	for id, value := range f.Partition() {
		if value != nil {
			values[id] = fmt.Sprint(value)
		}
	}
	return fmt.Sprintf("%d %#v", f.SpecID(), values)
}

// deleteTarget returns the path of the only data file that a delete file applies to, or "".
func deleteTarget(f iceberg.DataFile) string {
	if target := f.ReferencedDataFile(); target != nil {
		return *target
	}
	if low := f.LowerBoundValues()[deletedPathField]; bytes.Equal(low, f.UpperBoundValues()[deletedPathField]) {
		return string(low)
	}
	return ""
}

// vector returns the file's deletion vector, or nil.
func (f tableFile) vector() iceberg.DataFile {
	for _, e := range f.deletes {
		if table.IsDeletionVector(e.DataFile()) {
			return e.DataFile()
		}
	}
	return nil
}

// deletedPositions returns the rows of a data file that are deleted by position.
func (c *client) deletedPositions(ctx context.Context, f tableFile) (*positions, error) {
	if vector := f.vector(); vector != nil { // it includes all older position deletes
		return dv.ReadDV(fileIO{ctx, c.storage}, vector)
	}
	deleted := newPositions()
	for _, e := range f.deletes {
		if err := c.readPositions(ctx, e.DataFile(), f.DataFile().FilePath(), deleted); err != nil {
			return nil, fmt.Errorf("read delete file %s: %w", e.DataFile().FilePath(), err)
		}
	}
	return deleted, nil
}

// readPositions adds the rows that a position delete file deletes from one data file.
func (c *client) readPositions(ctx context.Context, deletes iceberg.DataFile, target string, into *positions) error {
	stored, err := fileIO{ctx, c.storage}.Open(deletes.FilePath())
	if err != nil {
		return err
	}
	defer stored.Close()
	file, err := parquet.OpenFile(stored, deletes.FileSizeBytes(), parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.ReadBufferSize(256<<10))
	if err != nil {
		return err
	}
	reader := parquet.NewReader(file)
	defer reader.Close()
	path, hasPath := file.Schema().Lookup("file_path")
	position, hasPosition := file.Schema().Lookup("pos")
	if !hasPath || !hasPosition {
		return errors.New("it lacks the column file_path or pos")
	}
	rows := make([]parquet.Row, 1024)
	for {
		n, err := reader.ReadRows(rows)
		for _, row := range rows[:n] {
			if string(row[path.ColumnIndex].ByteArray()) == target {
				into.Set(row[position.ColumnIndex].Uint64())
			}
		}
		if err != nil {
			return ignore(err, io.EOF)
		}
	}
}
