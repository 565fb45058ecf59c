package parquet

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/parquet/page"
)

// file writes a file: the magic number, row groups, their column indexes, their offset indexes, the footer, its length, and the magic
// number again. It has no buffer.
type file struct {
	w  io.Writer
	at int64 // bytes written

	meta    pqformat.FileMetaData
	columns bytes.Buffer // column indexes
	offsets bytes.Buffer // offset indexes

	iceberg    bool
	statistics map[chunkPosition]fields // the fields that the library's Statistics struct lacks
}

type chunkPosition struct{ group, column int }

func newFile(options *Format, w io.Writer, schema *parquet.Schema, leaves int, meta [][2]string) *file {
	elements := schemaElements(make([]pqformat.SchemaElement, 0, 1+leaves), schema.Name(), schema, true)
	f := &file{w: w, meta: pqformat.FileMetaData{Version: 2, CreatedBy: createdBy, Schema: elements}}
	f.iceberg = options.iceberg
	f.statistics = map[chunkPosition]fields{}
	for _, pair := range meta {
		f.meta.KeyValueMetadata = append(f.meta.KeyValueMetadata, pqformat.KeyValue{Key: pair[0], Value: pair[1]})
	}
	for range leaves {
		f.meta.ColumnOrders = append(f.meta.ColumnOrders, pqformat.ColumnOrder{Value: new(pqformat.TypeDefinedOrder)})
	}
	return f
}

// Write writes what comes next.
func (f *file) Write(b []byte) (int, error) {
	n, err := f.w.Write(b)
	f.at += int64(n)
	if err == nil && n < len(b) {
		err = io.ErrShortWrite
	}
	return n, err
}

// begin writes the magic number, if that is still to be done.
func (f *file) begin() error {
	if f.at > 0 {
		return nil
	}
	_, err := io.WriteString(f, magic)
	return err
}

// append writes a row group that has ended and has rows.
func (f *file) append(g endedGroup, leaves []*leaf) error {
	if len(f.meta.RowGroups) == parquet.MaxRowGroups {
		return parquet.ErrTooManyRowGroups
	}
	if err := f.begin(); err != nil {
		return err
	}
	group := pqformat.RowGroup{NumRows: g.count(), FileOffset: f.at, Ordinal: int16(len(f.meta.RowGroups))}
	written, err := g.write(f, f.at)
	if err != nil {
		return err
	}
	group.Columns = make([]pqformat.ColumnChunk, 0, len(written))
	for i := range written {
		c := &written[i]
		if extra := f.extraStatistics(c); extra != nil {
			f.statistics[chunkPosition{len(f.meta.RowGroups), i}] = extra
		}
		// Iceberg's Java library compares UUIDs as signed numbers, so it would skip matching rows.
		unordered := f.iceberg && leaves[i].typ.Kind == columnar.UUID
		if unordered {
			c.Chunk.MetaData.Statistics.MinValue, c.Chunk.MetaData.Statistics.MaxValue = nil, nil
		}
		// No page bounds cover NaN for every reader (Spark sorts it above +Inf), so a chunk with NaN
		// gets no column index. Index offsets stay relative to their buffer until end.
		if !unordered && c.NaNs == 0 {
			c.Chunk.ColumnIndexOffset = int64(f.columns.Len())
			if c.Chunk.ColumnIndexLength, err = appendThrift(&f.columns, &c.Column); err != nil {
				return err
			}
		}
		c.Chunk.OffsetIndexOffset = int64(f.offsets.Len())
		if c.Chunk.OffsetIndexLength, err = appendThrift(&f.offsets, &c.Offset); err != nil {
			return err
		}
		group.TotalByteSize += c.Chunk.MetaData.TotalUncompressedSize
		group.TotalCompressedSize += c.Chunk.MetaData.TotalCompressedSize
		group.Columns = append(group.Columns, c.Chunk)
	}
	f.meta.NumRows += g.count()
	f.meta.RowGroups = append(f.meta.RowGroups, group)
	return nil
}

// extraStatistics returns a chunk's nan_count, or its is_min_value_exact and is_max_value_exact.
func (f *file) extraStatistics(c *page.Written) (extra fields) {
	switch m := &c.Chunk.MetaData; {
	case isFloat(m.Type):
		extra.setNumber(statisticsNaNCount, c.NaNs)
	case m.Type == pqformat.ByteArray && f.iceberg && m.Statistics.MaxValue != nil:
		extra.setBool(statisticsMinExact, !c.MinCut)
		extra.setBool(statisticsMaxExact, !c.MaxCut)
	}
	return extra
}

// appendThrift appends a structure to a buffer, and tells how long it is.
func appendThrift(to *bytes.Buffer, v any) (int32, error) {
	before := to.Len()
	err := thrift.NewEncoder(new(thrift.CompactProtocol).NewWriter(to)).Encode(v)
	return int32(to.Len() - before), err
}

// end writes what comes after the row groups.
func (f *file) end() error {
	if err := f.begin(); err != nil {
		return err
	}
	columns, offsets := f.at, f.at+int64(f.columns.Len())
	for _, g := range f.meta.RowGroups {
		for i := range g.Columns {
			if g.Columns[i].ColumnIndexLength > 0 {
				g.Columns[i].ColumnIndexOffset += columns
			}
			g.Columns[i].OffsetIndexOffset += offsets
		}
	}
	footer, err := f.footer()
	if err != nil {
		return err
	}
	footer = append(binary.LittleEndian.AppendUint32(footer, uint32(len(footer))), magic...)
	_, err = f.Write(slices.Concat(f.columns.Bytes(), f.offsets.Bytes(), footer))
	return err
}

// footer encodes the file metadata. The statistics that the library does not know
// are added to the encoded form, which is known to be well formed.
func (f *file) footer() ([]byte, error) {
	var encoded bytes.Buffer
	if _, err := appendThrift(&encoded, &f.meta); err != nil || len(f.statistics) == 0 {
		return encoded.Bytes(), err
	}
	meta, _ := readFields(encoded.Bytes())
	groups, _ := meta.list(metaGroups)
	for g := range groups {
		chunks, _ := groups[g].list(groupColumns)
		for c := range chunks {
			extra, ok := f.statistics[chunkPosition{g, c}]
			if !ok {
				continue
			}
			column, _ := chunks[c].within(chunkMeta)
			statistics, _ := column.within(columnStatistics)
			for _, x := range extra {
				statistics.set(x.id, x.typ, x.raw)
			}
			column.set(columnStatistics, thriftStruct, statistics.append(nil))
			chunks[c].set(chunkMeta, thriftStruct, column.append(nil))
		}
		groups[g].setList(groupColumns, chunks)
	}
	meta.setList(metaGroups, groups)
	return meta.append(nil), nil
}
