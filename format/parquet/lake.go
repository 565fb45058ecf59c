package parquet

import (
	"fmt"
	"io"
	"math"

	"github.com/parquet-go/parquet-go"
	pqformat "github.com/parquet-go/parquet-go/format"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
)

// What table formats such as Iceberg need: field IDs in the schema, and the footer's statistics.

// WithFieldIDs returns a writer for files of the given columns. ids has one ID for each column and
// nested field, parents before their children.
//
// The files use version 1 pages with PLAIN and dictionary encoding, because Iceberg's vectorized
// Spark reader has long supported nothing else. Their types are those of icebergType. UUID columns
// have no bounds, and the bounds of strings and binary values say whether they are exact.
func (f *Format) WithFieldIDs(columns []columnar.Column, ids []int) (format.Writer, error) {
	table := *f
	table.iceberg = true
	table.compact = false
	m, err := new(makers).of(&table, columns)
	if err != nil {
		return nil, err
	}
	elements, n := schemaElements(nil, m.schema.Name(), m.schema, true), 0
	for i := 1; i < len(elements); i++ {
		if elements[i].RepetitionType.V == pqformat.Repeated {
			continue // the middle level of a list or map
		}
		n++
		if n <= len(ids) {
			elements[i].FieldID = int32(ids[n-1])
		}
	}
	if n != len(ids) {
		return nil, fmt.Errorf("parquet: got %d IDs for %d fields", len(ids), n)
	}
	return &fieldIDWriter{&table, m, elements}, nil
}

// icebergType adapts the usual Parquet type of t to Appendix A of the Iceberg table specification.
func icebergType(t columnar.Type, usual own) own {
	switch {
	case t.Kind == columnar.Int32 || t.Kind == columnar.Int64:
		// Spark's vectorized reader fails on an annotated int once the column is widened to long.
		usual.noLogical, usual.noConverted = true, true
	case t.Kind == columnar.Decimal && t.Precision > columnar.Narrow:
		fewest := int(math.Ceil((float64(t.Precision)*math.Log2(10) + 1) / 8)) // one bit is the sign
		usual.Type = parquet.Decimal(t.Scale, t.Precision, parquet.FixedLenByteArrayType(fewest)).Type()
	}
	return usual
}

type fieldIDWriter struct {
	*Format
	maker    *maker
	elements []pqformat.SchemaElement
}

func (f *fieldIDWriter) NewEncoder(w io.Writer, t format.Target) (format.Encoder, error) {
	out := newFile(f.Format, w, f.maker.schema, len(f.maker.leaves), t.Meta)
	out.meta.Schema = f.elements
	return &encoder{file: out, maker: f.maker}, nil
}

// ChunkStatistics describes one column of one row group.
type ChunkStatistics struct {
	Bytes, Values, Nulls int64
	// Min and Max are PLAIN-encoded bounds. They are nil if all values are NULL or any is NaN, and
	// for UUIDs.
	Min, Max []byte
	// Exact means that both bounds are known to be values of the chunk. Long ones are shortened.
	Exact bool
}

// ReadStatistics reads the footer of a file that was written with field IDs. It returns the byte
// offsets of the row groups, and each leaf column's chunks by field ID.
func ReadStatistics(r io.ReaderAt, size int64) (offsets []int64, chunks map[int][]ChunkStatistics, err error) {
	footer, _, err := footerBytes(r, size)
	if err != nil {
		return nil, nil, err
	}
	m, err := parseFooter(footer)
	if err != nil {
		return nil, nil, err
	}
	exact := exactChunks(footer)
	var ids []int
	for _, e := range m.Schema {
		if e.Type.Valid {
			ids = append(ids, int(e.FieldID))
		}
	}
	chunks = map[int][]ChunkStatistics{}
	for n, g := range m.RowGroups {
		if len(g.Columns) != len(ids) {
			return nil, nil, fmt.Errorf("parquet footer: a row group has %d columns, expected %d", len(g.Columns), len(ids))
		}
		offsets = append(offsets, g.FileOffset)
		for i, id := range ids {
			c := &g.Columns[i].MetaData
			chunks[id] = append(chunks[id], ChunkStatistics{c.TotalCompressedSize, c.NumValues, c.Statistics.NullCount, c.Statistics.MinValue, c.Statistics.MaxValue,
				c.Type != pqformat.ByteArray || exact[chunkPosition{n, i}]})
		}
	}
	return offsets, chunks, nil
}

// exactChunks returns the chunks whose statistics declare both bounds to be exact.
func exactChunks(footer []byte) map[chunkPosition]bool {
	exact := map[chunkPosition]bool{}
	meta, _ := readFields(footer)
	groups, _ := meta.list(metaGroups)
	for g, group := range groups {
		chunks, _ := group.list(groupColumns)
		for c, chunk := range chunks {
			column, _ := chunk.within(chunkMeta)
			if statistics, _ := column.within(columnStatistics); statistics.isTrue(statisticsMinExact) && statistics.isTrue(statisticsMaxExact) {
				exact[chunkPosition{g, c}] = true
			}
		}
	}
	return exact
}
