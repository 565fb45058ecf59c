//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/apache/iceberg-go/table/dv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// writeDeletes stores deleted rows of one data file, and returns the file to add to the table. From format
// version 3 that is a vector, which must have all of the file's deleted rows and replace its former vector.
// stem is the file's location without its extension.
func (c *client) writeDeletes(ctx context.Context, stem string, m table.Metadata, data iceberg.DataFile, rows *positions) (iceberg.DataFile, error) {
	spec := m.PartitionSpecByID(int(data.SpecID()))
	if spec == nil {
		return nil, fmt.Errorf("table %s lacks the partition spec of %s", c.table, data.FilePath())
	}

	files := fileIO{ctx, c.storage}
	if m.Version() >= 3 {
		w := dv.NewDVWriter(files, func(int32) *iceberg.PartitionSpec { return spec })
		w.Load(data.FilePath(), rows, data.SpecID(), data.Partition())
		written, err := w.Flush(ctx, stem+".puffin")
		if err != nil {
			return nil, err
		}
		return written[0], nil
	}

	content, err := encodePositions(m, data.FilePath(), rows)
	if err != nil {
		return nil, err
	}
	location := stem + ".parquet"
	b, err := iceberg.NewDataFileBuilder(*spec, iceberg.EntryContentPosDeletes, location, iceberg.ParquetFile, data.Partition(), nil, nil, rows.Cardinality(), int64(len(content)))
	if err != nil {
		return nil, err
	}

	// Equal, complete bounds tell other engines that the file applies to one data file.
	bound := map[int][]byte{deletedPathField: []byte(data.FilePath())}
	return b.LowerBoundValues(bound).UpperBoundValues(bound).Build(), files.WriteFile(location, content)
}

// encodePositions returns a position delete file.
func encodePositions(m table.Metadata, path string, rows *positions) ([]byte, error) {
	const batchRows, groupRows = 1 << 10, 1 << 17
	columns := []columnar.Column{
		{Name: "file_path", Type: columnar.Type{Kind: columnar.String}, Required: true},
		{Name: "pos", Type: columnar.Type{Kind: columnar.Int64}, Required: true},
	}

	f, err := fileFormat(m.Properties())
	if err != nil {
		return nil, err
	}
	w, err := f.WithFieldIDs(columns, []int{deletedPathField, deletedPositionField})
	if err != nil {
		return nil, err
	}
	var content bytes.Buffer
	encoder, err := w.NewEncoder(&content, format.Target{Schema: &columnar.Schema{Columns: columns}})
	if err != nil {
		return nil, err
	}

	// Every row has the same path, so all batches share these vectors.
	valid := bytes.Repeat([]byte{1}, batchRows)
	paths := slices.Repeat([]columnar.Span{{Len: uint32(len(path))}}, batchRows)
	var group []int64
	left := rows.Cardinality()
	for position := range rows.Positions() {
		group = append(group, int64(position))
		left--
		if len(group) < groupRows && left > 0 {
			continue
		}

		part := encoder.NewPart()
		for batch := range slices.Chunk(group, batchRows) {
			n := len(batch)
			vectors := []columnar.Vector{{Valid: valid[:n], Str: paths[:n]}, {Valid: valid[:n], I64: batch}}
			if err := part.Encode(&columnar.Batch{Rows: n, Columns: vectors, Data: []byte(path)}); err != nil {
				return nil, err
			}
		}
		if err := part.End(); err != nil {
			return nil, err
		}
		if err := encoder.Append(part); err != nil {
			return nil, err
		}
		group = group[:0]
	}

	err = encoder.Close()
	return content.Bytes(), err
}
