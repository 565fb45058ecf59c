//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/apache/iceberg-go/table/dv"
	"github.com/parquet-go/parquet-go"
)

// writeDeletes stores deleted rows of one data file, and returns the file to add to the table. From format
// version 3 that is a vector, which must have all of the file's deleted rows and replace its former vector.
func (c *client) writeDeletes(ctx context.Context, m table.Metadata, data iceberg.DataFile, rows *positions) (iceberg.DataFile, error) {
	spec := m.PartitionSpecByID(int(data.SpecID()))
	if spec == nil {
		return nil, fmt.Errorf("table %s lacks the partition spec of %s", c.table, data.FilePath())
	}
	files, stem := fileIO{ctx, c.storage}, dataDir(m)+"/deletes-"+rand.Text()
	if m.Version() >= 3 {
		w := dv.NewDVWriter(files, func(int32) *iceberg.PartitionSpec { return spec })
		w.Load(data.FilePath(), rows, data.SpecID(), data.Partition())
		written, err := w.Flush(ctx, stem+".puffin")
		if err != nil {
			return nil, err
		}
		return written[0], nil
	}
	content, err := encodePositions(data.FilePath(), rows)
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

// positionDelete is a row of a position delete file. pyiceberg cannot read the default encoding of strings.
type positionDelete struct {
	Path     string `parquet:"file_path,dict,id(2147483546)"`
	Position int64  `parquet:"pos,plain,id(2147483545)"`
}

func encodePositions(path string, rows *positions) ([]byte, error) {
	var content bytes.Buffer
	w := parquet.NewGenericWriter[positionDelete](&content, parquet.DataPageVersion(1), parquet.Compression(&parquet.Zstd))
	batch := make([]positionDelete, 0, 1024)
	left := rows.Cardinality()
	for position := range rows.Positions() {
		batch = append(batch, positionDelete{path, int64(position)})
		left--
		if len(batch) == cap(batch) || left == 0 {
			if _, err := w.Write(batch); err != nil {
				return nil, err
			}
			batch = batch[:0]
		}
	}
	err := w.Close()
	return content.Bytes(), err
}
