package parquet

import (
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/parquet-go/parquet-go"

	"github.com/clinkctl/clinkctl/columnar"
)

// fileShape is the Parquet schema of some columns, with what it was derived from. It is immutable.
type fileShape struct {
	options shapeOptions
	columns []columnar.Column

	schema *parquet.Schema
	leaves []*leaf
}

// shapeOptions are the settings of a shaper.
type shapeOptions struct {
	compat  bool
	iceberg bool // see icebergType
}

// shapeCache keeps the latest fileShape, which thousands of small files would otherwise each derive.
type shapeCache struct{ last atomic.Pointer[fileShape] }

func (c *shapeCache) of(options shapeOptions, columns []columnar.Column) (*fileShape, error) {
	last := c.last.Load()
	if last != nil && last.options == options && reflect.DeepEqual(last.columns, columns) {
		return last, nil
	}

	s := shaper{shapeOptions: options}
	schema, err := s.schema(columns)
	if err != nil {
		return nil, err
	}

	shape := &fileShape{options: options, columns: cloneColumns(columns), schema: schema, leaves: s.leaves}
	c.last.Store(shape)
	return shape, nil
}

// cloneColumns copies columns with their nested fields, which the caller may change later.
func cloneColumns(columns []columnar.Column) []columnar.Column {
	clone := slices.Clone(columns)
	for i := range clone {
		clone[i].Type.Fields = cloneColumns(clone[i].Type.Fields)
	}
	return clone
}
