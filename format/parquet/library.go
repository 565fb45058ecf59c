package parquet

import (
	"reflect"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding"
	pqformat "github.com/parquet-go/parquet-go/format"
)

// What the library is given in place of its own: schemas whose fields keep their order, and types without the converted one.

// group is the root of a file's schema, and a struct. parquet.Group would sort the fields by name.
type group struct {
	parquet.Group
	fields []parquet.Field
}

func (g group) Fields() []parquet.Field     { return g.fields }
func (g group) GoType() reflect.Type        { return reflect.TypeFor[map[string]any]() }
func (g group) Encoding() encoding.Encoding { return nil }
func (g group) Compression() compress.Codec { return nil }

// field is a column. Its values are never taken from Go values.
type field struct {
	parquet.Node
	name string
}

func (f field) Name() string { return f.name }

func (f field) Value(reflect.Value) reflect.Value { return reflect.Value{} }

// own is the type of a leaf.
type own struct {
	parquet.Type
	noConverted bool // omit the converted type
	noLogical   bool // omit the logical type
}

func (t own) LogicalType() *pqformat.LogicalType {
	if t.noLogical {
		return nil
	}
	return t.Type.LogicalType()
}

func (t own) ConvertedType() *deprecated.ConvertedType {
	if t.noConverted {
		return nil
	}
	return t.Type.ConvertedType()
}

// schemaElements gives a node, and those below it, as a footer has them.
func schemaElements(all []pqformat.SchemaElement, name string, n parquet.Node, root bool) []pqformat.SchemaElement {
	e, t := pqformat.SchemaElement{Name: name}, n.Type()
	if !root {
		e.RepetitionType.Set(repetitionType(n))
	}
	if logical := t.LogicalType(); logical != nil {
		e.LogicalType = *logical
		if d, ok := logical.Value.(*pqformat.DecimalType); ok { // for readers that know converted types only
			e.Scale.Set(d.Scale)
			e.Precision.Set(d.Precision)
		}
	}
	if converted := t.ConvertedType(); converted != nil {
		e.ConvertedType.Set(*converted)
	}
	if n.Leaf() {
		e.Type.Set(*t.PhysicalType())
		if t.Kind() == parquet.FixedLenByteArray {
			e.TypeLength.Set(int32(t.Length()))
		}
		return append(all, e)
	}
	e.NumChildren.Set(int32(len(n.Fields())))
	all = append(all, e)
	for _, f := range n.Fields() {
		all = schemaElements(all, f.Name(), f, false)
	}
	return all
}

func repetitionType(n parquet.Node) pqformat.FieldRepetitionType {
	switch {
	case n.Optional():
		return pqformat.Optional
	case n.Repeated():
		return pqformat.Repeated
	}
	return pqformat.Required
}
