//go:build !slim

package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/parquet"
	"github.com/clinkctl/clinkctl/stage"
)

// describe builds the manifest entry of a published file. The statistics come from its footer, which
// keeps them out of the journal.
func (s *sink) describe(ctx context.Context, m table.Metadata, f dataFile) (*iceberg.DataFileBuilder, error) {
	schemas := m.Schemas()
	spec := m.PartitionSpecByID(f.artifact.Spec)
	i := slices.IndexFunc(schemas, func(s *iceberg.Schema) bool { return s.ID == f.artifact.Schema })
	if i < 0 || spec == nil || spec.NumFields() != len(f.Partition) {
		return nil, fmt.Errorf("%w: table %s no longer has the schema or partition spec of %s", stage.ErrRejected, s.table, f.Name)
	}

	partition, err := partitionOf(f, spec, schemas[i], m.CurrentSchema())
	if err != nil {
		return nil, fmt.Errorf("%w: partition of %s: %w", stage.ErrRejected, f.Name, err)
	}
	offsets, chunks, err := parquet.ReadStatistics(publishedFile{ctx, s.storage, f.dir(), f.Handle}, f.Bytes)
	if err != nil {
		return nil, fmt.Errorf("read the footer of %s: %w", f.Name, err)
	}
	b, err := iceberg.NewDataFileBuilder(*spec, iceberg.EntryContentData, f.location(), iceberg.ParquetFile, partition, nil, nil, f.Rows, f.Bytes)
	if err != nil {
		return nil, err
	}

	x := metrics{properties: m.Properties(), chunks: chunks, sizes: counts{}, values: counts{}, nulls: counts{}, nans: counts{}, lower: map[int][]byte{}, upper: map[int][]byte{}}
	x.add("", schemas[i].Fields())
	return b.SplitOffsets(offsets).ColumnSizes(x.sizes).ValueCounts(x.values).NullValueCounts(x.nulls).NaNValueCounts(x.nans).
		LowerBoundValues(x.lower).UpperBoundValues(x.upper), nil
}

// partitionOf decodes a file's partition. A column may have been widened since it was staged.
func partitionOf(f dataFile, spec *iceberg.PartitionSpec, staged, current *iceberg.Schema) (map[int]any, error) {
	partition := map[int]any{}
	for i, field := range spec.Fields() {
		partition[field.FieldID] = nil
		if f.Partition[i] == nil {
			continue
		}

		then, existed := staged.FindTypeByID(field.SourceID())
		now, exists := current.FindTypeByID(field.SourceID())
		if !existed || !exists {
			return nil, fmt.Errorf("the source column of %s was dropped", field.Name)
		}
		value, err := iceberg.LiteralFromBytes(field.Transform.ResultType(then), f.Partition[i])
		if err == nil && !then.Equals(now) {
			value, err = value.To(field.Transform.ResultType(now))
		}
		if err != nil {
			return nil, err
		}
		partition[field.FieldID] = value.Any()
	}
	return partition, nil
}

type counts = map[int]int64

// metrics are a data file's column statistics, by field ID.
type metrics struct {
	properties iceberg.Properties
	chunks     map[int][]parquet.ChunkStatistics

	sizes, values, nulls, nans counts
	lower, upper               map[int][]byte
}

// add covers columns and struct fields. Readers cannot prune by the contents of lists and maps.
func (x *metrics) add(prefix string, fields []iceberg.NestedField) {
	for _, f := range fields {
		if nested, ok := f.Type.(*iceberg.StructType); ok {
			x.add(prefix+f.Name+".", nested.FieldList)
		}

		mode := strings.ToLower(x.properties.Get("write.metadata.metrics.column."+prefix+f.Name, x.properties["write.metadata.metrics.default"]))
		column, err := columnOf(f)
		if err != nil || x.chunks[f.ID] == nil || mode == "none" {
			continue
		}
		for _, c := range x.chunks[f.ID] {
			x.sizes[f.ID] += c.Bytes
			x.values[f.ID] += c.Values
			x.nulls[f.ID] += c.Nulls
		}
		if hasBounds(mode, column.Type.Kind, x.chunks[f.ID]) {
			x.addBounds(f.ID, column.Type.Kind)
		}
	}
}

// hasBounds reports whether a column gets bounds. Spark answers min and max from them, except for a
// string in a truncate mode, so all others must be exact. It also orders UUIDs differently from the
// specification, so no bounds suit every reader.
func hasBounds(mode string, kind columnar.Kind, chunks []parquet.ChunkStatistics) bool {
	switch {
	case mode == "counts" || kind == columnar.UUID:
		return false
	case kind == columnar.String && (mode == "" || strings.HasPrefix(mode, "truncate(")):
		return true
	}
	return !slices.ContainsFunc(chunks, func(c parquet.ChunkStatistics) bool { return !c.Exact && c.Nulls < c.Values })
}

// addBounds sets a column's lower and upper bound, unless a chunk with values has none.
func (x *metrics) addBounds(id int, kind columnar.Kind) {
	var bounds [][]byte
	for _, c := range x.chunks[id] {
		if c.Nulls == c.Values {
			continue
		}
		if c.Max == nil {
			return
		}
		bounds = append(bounds, append([]byte{}, c.Min...), c.Max)
	}

	compare := func(a, b []byte) int { return plainInteger(a).Compare(plainInteger(b)) }
	switch kind {
	case columnar.Bool, columnar.String, columnar.Binary:
		compare = bytes.Compare
	case columnar.Float32, columnar.Float64:
		x.nans[id] = 0 // a chunk with NaN has no bounds
		compare = func(a, b []byte) int { return cmp.Compare(floatOrder(a), floatOrder(b)) }
	}
	if len(bounds) == 0 {
		return
	}

	x.lower[id] = slices.MinFunc(bounds, compare)
	x.upper[id] = slices.MaxFunc(bounds, compare)
	if kind == columnar.Decimal { // the only type that Iceberg and Parquet serialize differently
		x.lower[id] = appendDecimal(nil, plainInteger(x.lower[id]))
		x.upper[id] = appendDecimal(nil, plainInteger(x.upper[id]))
	}
}

// plainInteger decodes a PLAIN-encoded INT32, INT64 or wide decimal, which has 9 to 16 bytes.
func plainInteger(b []byte) columnar.Int128 {
	switch len(b) {
	case 4:
		return columnar.Int128Of(int64(int32(binary.LittleEndian.Uint32(b))))
	case 8:
		return columnar.Int128Of(int64(binary.LittleEndian.Uint64(b)))
	}
	wide := columnar.Int128Of(int64(int8(b[0]))).BigEndian() // extends the sign
	copy(wide[16-len(b):], b)
	return columnar.Int128OfBytes(wide)
}

// floatOrder maps PLAIN-encoded floats to integers of the same order, with -0 before +0.
func floatOrder(b []byte) int64 {
	bits := int64(plainInteger(b).Lo)
	if bits < 0 {
		return bits ^ math.MaxInt64
	}
	return bits
}
