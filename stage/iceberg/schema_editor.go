//go:build !slim

package iceberg

import (
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// schemaEditor derives a schema from a table's current one. The library's UpdateSchema cannot choose
// field IDs, or add a schema without making it current.
type schemaEditor struct {
	table   table.Metadata
	builder schemaBuilder
	fields  []iceberg.NestedField
	key     []int // the identifier fields
}

func newSchemaEditor(m table.Metadata) *schemaEditor {
	current := m.CurrentSchema()
	return &schemaEditor{table: m, builder: builderFor(m), fields: current.Fields(), key: slices.Clone(current.IdentifierFieldIDs)}
}

// field returns the field to edit, or nil.
func (e *schemaEditor) field(name string) *iceberg.NestedField {
	found, ok := findField(e.fields, name)
	if !ok {
		return nil
	}
	return &e.fields[slices.IndexFunc(e.fields, func(f iceberg.NestedField) bool { return f.ID == found.ID })]
}

// convert gives a field the ID and type of another.
func (e *schemaEditor) convert(f *iceberg.NestedField, to iceberg.NestedField) {
	if at := slices.Index(e.key, f.ID); at >= 0 {
		e.key[at] = to.ID
	}
	if f.ID != to.ID {
		f.InitialDefault = nil
		f.WriteDefault = nil
	}
	f.ID = to.ID
	f.Type = to.Type
}

// finish makes the edits that change no type, and returns the schema. A field that the table is
// partitioned or sorted by is not dropped. The key is dropped if one of its fields can no longer be an
// identifier.
func (e *schemaEditor) finish(edits features.Edits) *iceberg.Schema {
	for _, name := range slices.Concat(edits.Relax, edits.Require) {
		if f := e.field(name); f != nil {
			f.Required = slices.Contains(edits.Require, name)
		}
	}

	e.fields = slices.DeleteFunc(e.fields, func(f iceberg.NestedField) bool {
		return slices.Contains(edits.Drop, f.Name) && !e.partitionsBy(f.ID) && !e.sortsBy(f.ID)
	})

	if edits.DropKey || edits.AddKey != nil {
		e.key = nil
	}
	for _, name := range edits.AddKey {
		f, _ := findField(e.fields, name) // a missing field cannot be an identifier
		e.key = append(e.key, f.ID)
	}

	schema := iceberg.NewSchema(0, e.fields...)
	for _, id := range e.key {
		if f, found := schema.FindFieldByID(id); !found || !canIdentify(f) {
			return schema
		}
	}
	return iceberg.NewSchemaWithIdentifiers(0, e.key, e.fields...)
}

// partitionsBy includes earlier partition specs, since readers need their source fields too.
func (e *schemaEditor) partitionsBy(id int) bool {
	return slices.ContainsFunc(e.table.PartitionSpecs(), func(spec iceberg.PartitionSpec) bool { return len(spec.FieldsBySourceID(id)) > 0 })
}

func (e *schemaEditor) sortsBy(id int) bool {
	for _, f := range e.table.SortOrder().Fields() {
		if slices.Contains(f.SourceIDs, id) {
			return true
		}
	}
	return false
}

// refusePartitioned returns the error for a partition's source field that would need a new ID.
func (s settings) refusePartitioned(f iceberg.NestedField, wanted iceberg.Type) error {
	return stage.Refuse(advice.Errorf("%s, and the table has partitions by it; drop the table or, if its catalog can, rename it, and repeat the command with %s to get a new one",
		s.cannotChange(f, wanted), advice.Flags("--create-table")))
}

func (s settings) cannotChange(f iceberg.NestedField, wanted iceberg.Type) string {
	return fmt.Sprintf("column %q of table %s is %s, which Iceberg cannot change to %s", f.Name, s.table, f.Type, wanted)
}

// sameSchema ignores schema IDs and the order of identifier fields, both of which the catalog chooses.
func sameSchema(a, b *iceberg.Schema) bool {
	normal := func(s *iceberg.Schema) *iceberg.Schema {
		return iceberg.NewSchemaWithIdentifiers(0, slices.Sorted(slices.Values(s.IdentifierFieldIDs)), s.Fields()...)
	}
	return normal(a).Equals(normal(b))
}
