//go:build !slim

package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
	"github.com/clinkctl/clinkctl/stage/options"
)

// A replace of all rows can change the schema. Before it stages a file, it adds the new schema to the
// table without making it current, which reserves the field IDs. Its handles hold the edits, and its commit
// applies them to the schema that is current by then, with the IDs and types of the staged files.

// editsOption holds features.Edits as JSON. Users cannot set it.
const editsOption = "schema_edits"

// InCommit implements features.CommitRedefiner.
func (connector) InCommit(at stage.Place, edits features.Edits) stage.Place {
	text, _ := json.Marshal(edits) // it has only strings and a bool
	at.Shape = options.Join(at.Shape, map[string]any{editsOption: string(text)})
	return at
}

// editsFor returns the sink's edits, without those that would drop a column that is written.
func (s *sink) editsFor(columns []columnar.Column) features.Edits {
	edits := s.edits
	edits.Drop = slices.DeleteFunc(slices.Clone(edits.Drop), func(name string) bool {
		return slices.ContainsFunc(columns, func(c columnar.Column) bool { return c.Name == name })
	})
	return edits
}

// stagingTable returns the table as the run's commit will leave it, apart from its rows.
func (s *sink) stagingTable(ctx context.Context, columns []columnar.Column) (m table.Metadata, err error) {
	if s.edits.IsEmpty() {
		return s.opened, nil
	}
	schema, err := s.editedSchema(s.opened, columns)
	if err != nil || sameSchema(schema, s.opened.CurrentSchema()) {
		return s.opened, err
	}

	err = conflictPolicy().Do(ctx, func() error {
		t, err := s.reload(ctx)
		if err == nil {
			schema, err = s.editedSchema(t.Metadata(), columns)
		}
		if err == nil {
			m, err = s.withSchema(ctx, t, schema)
		}
		return err
	})
	return m, err
}

// editedSchema returns the schema that the sink's edits make of a table's, for a load of columns.
func (s *sink) editedSchema(m table.Metadata, columns []columnar.Column) (*iceberg.Schema, error) {
	e := newSchemaEditor(m)
	for _, name := range s.edits.Convert {
		f := e.field(name)
		column, written := alter.Named(columns, name)
		if f == nil || !written {
			continue
		}

		fresh, err := e.builder.fields([]columnar.Column{column})
		if err != nil {
			return nil, stage.Refuse(err)
		}
		switch wanted := fresh[0].Type; {
		case sameType(f.Type, wanted):
		case canPromote(f.Type, wanted):
			f.Type = wanted
		case e.partitionsBy(f.ID):
			return nil, s.refusePartitioned(*f, wanted)
		case e.sortsBy(f.ID):
			return nil, stage.Refuse(fmt.Errorf("%s, and the table is sorted by it; remove the sort order, and set it again after the run: %s;",
				s.cannotChange(*f, wanted), s.statements([]string{"WRITE UNORDERED"})[0]))
		default:
			e.convert(f, reservedField(m, *f, fresh[0]))
		}
	}
	return e.finish(s.editsFor(columns)), nil
}

// reservedField returns the field that an earlier process has reserved in place of own, or else fresh.
func reservedField(m table.Metadata, own, fresh iceberg.NestedField) iceberg.NestedField {
	for _, schema := range m.Schemas() {
		f, found := findField(schema.Fields(), own.Name)
		if found && f.ID > own.ID && sameType(f.Type, fresh.Type) && !usesIDs(m.CurrentSchema(), f) {
			return f
		}
	}
	return fresh
}

// usesIDs reports whether a schema has the ID of a field or of one of its descendants.
func usesIDs(schema *iceberg.Schema, f iceberg.NestedField) bool {
	used := fieldIDs(schema.Fields())
	return slices.ContainsFunc(fieldIDs([]iceberg.NestedField{f}), func(id int) bool { return slices.Contains(used, id) })
}

// withSchema returns t's metadata as if a schema were current. It first adds the schema if t lacks it.
func (c *client) withSchema(ctx context.Context, t *table.Table, schema *iceberg.Schema) (_ table.Metadata, err error) {
	m := t.Metadata()
	matches := func(s *iceberg.Schema) bool { return sameSchema(s, schema) }
	if matches(t.Schema()) {
		return m, nil
	}

	if !slices.ContainsFunc(m.Schemas(), matches) {
		m, err = c.addSchema(ctx, t, schema)
		if err != nil {
			return nil, c.explainAlter(ctx, t, err, nil)
		}
	}

	at := slices.IndexFunc(m.Schemas(), matches)
	if at < 0 {
		return nil, stage.Refuse(fmt.Errorf("the catalog did not keep the new schema of table %s; load a new table", c.table))
	}

	b, err := table.MetadataBuilderFromBase(m, "")
	if err == nil {
		err = b.SetCurrentSchemaID(m.Schemas()[at].ID)
	}
	if err != nil {
		return nil, err
	}
	return b.Build()
}

// committedSchema returns the schema that the commit leaves current. It fails if that would misread the
// run's files, or the newer rows that a replace keeps.
func (c *commit) committedSchema(t *table.Table, r replacement) (schema *iceberg.Schema, err error) {
	schema = t.Schema()
	schemas := t.Metadata().Schemas()
	for i, a := range c.artifacts {
		at := slices.IndexFunc(schemas, func(s *iceberg.Schema) bool { return s.ID == a.Schema })
		if at < 0 && a.Edits.IsEmpty() { // sink.describe reports the missing schema
			continue
		}
		if at < 0 {
			return nil, c.schemaChanged("the schema of the run's files was removed")
		}

		if i == 0 && !a.Edits.IsEmpty() {
			schema, err = c.reapply(t.Metadata(), a.Edits, schemas[at])
			if err != nil {
				return nil, err
			}
		}
		if name := misread(schemas[at], schema); name != "" {
			return nil, c.schemaChanged(fmt.Sprintf("column %q was replaced or made required", name))
		}
	}

	if name := misread(t.Schema(), schema); name != "" && r.keepsRows {
		return nil, c.tooLate(fmt.Sprintf("rows that were added after the run started do not fit its new column %q", name))
	}
	return schema, nil
}

// reapply makes a run's edits in the table's current schema, with the fields that it has staged.
func (c *commit) reapply(m table.Metadata, edits features.Edits, staged *iceberg.Schema) (*iceberg.Schema, error) {
	e := newSchemaEditor(m)
	for _, name := range edits.Convert {
		f := e.field(name)
		to, written := findField(staged.Fields(), name)
		switch {
		case !written:
		case f == nil:
			return nil, c.schemaChanged(fmt.Sprintf("column %q was renamed or dropped", name))
		case f.ID == to.ID && canPromote(to.Type, f.Type): // it has been promoted at least as far
		case f.ID != to.ID && (usesIDs(m.CurrentSchema(), to) || e.partitionsBy(f.ID) || e.sortsBy(f.ID)):
			return nil, c.schemaChanged(fmt.Sprintf("column %q can no longer be converted", name))
		default:
			e.convert(f, to)
		}
	}
	return e.finish(edits), nil
}

// misread returns a column that a reader's schema would get wrong in files of another schema, or "".
func misread(written, read *iceberg.Schema) string {
	for _, f := range read.Fields() {
		old, sameID := written.FindFieldByID(f.ID)
		namesake, sameName := written.FindFieldByName(f.Name)
		_, renamed := read.FindFieldByID(namesake.ID)
		replaced := !sameID && sameName && !renamed
		mayBeNull := !old.Required && (sameID || f.InitialDefault == nil)
		lacksRequired := f.Required && mayBeNull
		if replaced || lacksRequired {
			return f.Name
		}
	}
	return ""
}

func (c *commit) schemaChanged(reason string) error {
	return fmt.Errorf("%w: table %s has changed since the run wrote its files: %s; resolve this run as lost, and start a new one",
		features.ErrTooLate, c.table, reason)
}

// schemaSwitch is a catalog whose commits also change the table's current schema.
type schemaSwitch struct {
	*client
	from table.Metadata
	to   int
}

func (s schemaSwitch) CommitTable(ctx context.Context, name table.Identifier, requirements []table.Requirement, updates []table.Update) (table.Metadata, string, error) {
	if current := s.from.CurrentSchema().ID; current != s.to {
		updates = slices.Concat([]table.Update{table.NewSetCurrentSchemaUpdate(s.to)}, updates)
		requirements = slices.Concat(requirements, []table.Requirement{
			table.AssertCurrentSchemaID(current), table.AssertDefaultSpecID(s.from.DefaultPartitionSpec()), table.AssertDefaultSortOrderID(s.from.DefaultSortOrder()),
		})
	}
	return s.client.CommitTable(ctx, name, requirements, updates)
}
