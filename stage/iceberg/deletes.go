//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/apache/iceberg-go/table/dv"
)

// The IDs of the columns file_path and pos in a position delete file.
const deletedPathField, deletedPositionField = 2147483546, 2147483545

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
	return s.snapshotFiles(ctx, t.CurrentSnapshot())
}

// snapshotFiles is tableFiles for any snapshot, or nil.
func (s *sink) snapshotFiles(ctx context.Context, snapshot *table.Snapshot) (data []tableFile, deletes []iceberg.ManifestEntry, err error) {
	byTarget := map[string][]iceberg.ManifestEntry{} // by data file or, without one, by partition
	err = s.eachEntry(ctx, snapshot, func(e iceberg.ManifestEntry) error {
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

	// A position delete applies only to data files that are not newer than it.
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

	opened, err := file.NewParquetReader(stored)
	if err != nil {
		return err
	}
	reader, err := pqarrow.NewFileReader(opened, pqarrow.ArrowReadProperties{BatchSize: 1024}, memory.DefaultAllocator)
	if err != nil {
		return err
	}
	schema := opened.MetaData().Schema
	records, err := reader.GetRecordReader(ctx, []int{schema.ColumnIndexByName("file_path"), schema.ColumnIndexByName("pos")}, nil)
	if err != nil {
		return err
	}
	defer records.Release()

	for records.Next() {
		paths := records.RecordBatch().Column(0)
		rows, ok := records.RecordBatch().Column(1).(*array.Int64)
		if !ok {
			return errors.New("its column pos is not a long")
		}
		for i, row := range rows.Int64Values() {
			if paths.ValueStr(i) == target {
				into.Set(uint64(row))
			}
		}
	}
	return ignore(records.Err(), io.EOF)
}
