//go:build !slim

package iceberg

import (
	"fmt"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
)

// primitives pairs the types that have the same values and the same Parquet encoding.
var primitives = map[columnar.Kind]iceberg.Type{
	columnar.Bool:        iceberg.BooleanType{},
	columnar.Int32:       iceberg.Int32Type{},
	columnar.Int64:       iceberg.Int64Type{},
	columnar.Float32:     iceberg.Float32Type{},
	columnar.Float64:     iceberg.Float64Type{},
	columnar.Date:        iceberg.DateType{},
	columnar.Time:        iceberg.TimeType{},
	columnar.Timestamp:   iceberg.TimestampType{},
	columnar.TimestampTZ: iceberg.TimestampTzType{},
	columnar.String:      iceberg.StringType{},
	columnar.Binary:      iceberg.BinaryType{},
	columnar.UUID:        iceberg.UUIDType{},

	columnar.TimestampNS:   iceberg.TimestampNsType{},
	columnar.TimestampTZNS: iceberg.TimestampTzNsType{},
}

// schemaBuilder derives the schema of a new table.
type schemaBuilder struct {
	lastID int
	nanos  bool // the format version has nanosecond timestamps
}

// fields returns a field for each column. It numbers all of them before any of their children.
func (b *schemaBuilder) fields(columns []columnar.Column) (fields []iceberg.NestedField, err error) {
	for _, c := range columns {
		b.lastID++
		fields = append(fields, iceberg.NestedField{ID: b.lastID, Name: c.Name, Required: c.Required})
	}
	for i, c := range columns {
		if c.Inferred {
			fields[i].Doc = features.InferredComment
		}
		fields[i].Type, err = b.tableType(c.Type)
		if err != nil {
			return nil, fmt.Errorf("column %s: %w", c.Name, err)
		}
	}
	return fields, nil
}

// tableType returns the Iceberg type that stores values of type t.
func (b *schemaBuilder) tableType(t columnar.Type) (iceberg.Type, error) {
	if t.Map { // a map is a list of structs, each with a key and a value
		t.Fields = t.Fields[0].Type.Fields
	}
	if t.Kind.IsNanos() && (!b.nanos || t.Kind == columnar.TimeNS) {
		t.Kind = t.Kind.Micros()
	}
	children, err := b.fields(t.Fields)
	if err != nil {
		return nil, err
	}

	switch t.Kind {
	case columnar.Int8, columnar.Int16, columnar.Uint8, columnar.Uint16:
		t.Kind = columnar.Int32
	case columnar.Uint32:
		t.Kind = columnar.Int64
	case columnar.JSON:
		t.Kind = columnar.String
	case columnar.Uint64:
		return iceberg.DecimalTypeOf(20, 0), nil
	case columnar.Decimal:
		return iceberg.DecimalTypeOf(t.Precision, t.Scale), nil
	case columnar.Struct:
		return &iceberg.StructType{FieldList: children}, nil
	case columnar.List:
		if t.Map {
			key, value := children[0], children[1]
			return &iceberg.MapType{KeyID: key.ID, KeyType: key.Type, ValueID: value.ID, ValueType: value.Type, ValueRequired: value.Required}, nil
		}
		return &iceberg.ListType{ElementID: children[0].ID, Element: children[0].Type, ElementRequired: children[0].Required}, nil
	}

	if primitives[t.Kind] == nil {
		return nil, fmt.Errorf("type %s has no Iceberg equivalent; declare another type", t)
	}
	return primitives[t.Kind], nil
}

// columnOf returns the column that stores a table's field.
func columnOf(f iceberg.NestedField) (columnar.Column, error) {
	c := columnar.Column{Name: f.Name, Required: f.Required, Cast: columnar.CastExact}
	for _, child := range childrenOf(f) {
		column, err := columnOf(child)
		if err != nil {
			return c, err
		}
		c.Type.Fields = append(c.Type.Fields, column)
	}

	switch t := f.Type.(type) {
	case iceberg.DecimalType:
		c.Type = columnar.Type{Kind: columnar.Decimal, Precision: t.Precision(), Scale: t.Scale()}
	case *iceberg.StructType:
		c.Type.Kind = columnar.Struct
	case *iceberg.MapType:
		c.Type = columnar.MapOf(c.Type.Fields[0].Type, c.Type.Fields[1].Type)
		c.Type.Fields[0].Type.Fields[1].Required = t.ValueRequired
	case *iceberg.ListType:
		c.Type.Kind = columnar.List
	}
	for kind, t := range primitives {
		if t.Equals(f.Type) {
			c.Type.Kind = kind
		}
	}

	if c.Type.Kind == 0 {
		return c, fmt.Errorf("clinkctl cannot write type %s; leave the column out of the source", f.Type)
	}
	return c, nil
}

func childrenOf(f iceberg.NestedField) []iceberg.NestedField {
	if nested, ok := f.Type.(iceberg.NestedType); ok {
		return nested.Fields()
	}
	return nil
}

// fieldIDs lists the IDs of fields and their descendants, parents first.
func fieldIDs(fields []iceberg.NestedField) (ids []int) {
	for _, f := range fields {
		ids = append(append(ids, f.ID), fieldIDs(childrenOf(f))...)
	}
	return ids
}

func fieldNames(fields []iceberg.NestedField) (names []string) {
	for _, f := range fields {
		names = append(names, f.Name)
	}
	return names
}

// findField returns the field with a name, or else the only one that differs from it in case alone.
func findField(fields []iceberg.NestedField, name string) (found iceberg.NestedField, ok bool) {
	matches := 0
	for _, f := range fields {
		if f.Name == name {
			return f, true
		}
		if strings.EqualFold(f.Name, name) {
			found = f
			matches++
		}
	}
	return found, matches == 1
}
