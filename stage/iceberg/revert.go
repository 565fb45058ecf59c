//go:build !slim

package iceberg

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// revert gives columns their original definitions. A field cannot be narrowed once files may have its wider
// type, so that is refused if a snapshot has been committed with the altered field.
func (c *client) revert(ctx context.Context, t *table.Table, originals []features.Original, dryRun bool) ([]string, error) {
	m := t.Metadata()
	fields := t.Schema().Fields()
	for _, was := range originals {
		at := slices.IndexFunc(fields, func(f iceberg.NestedField) bool { return f.Name == was.Name })
		if at < 0 || isOriginal(fields[at], was) {
			continue
		}

		earlier, found := originalField(m, fields[at].ID, was)
		switch {
		case wasWritten(m, fields[at]), !found && was.Declared != "":
			return nil, stage.Refuse(fmt.Errorf("column %q of table %s may have values that need its new definition", was.Name, c.table))
		case found:
			fields[at] = earlier
		default:
			fields = slices.Delete(fields, at, at+1)
		}
	}

	schema := iceberg.NewSchemaWithIdentifiers(0, t.Schema().IdentifierFieldIDs, fields...)
	if sameSchema(schema, t.Schema()) {
		return nil, nil
	}

	statements := c.statements(looseningClauses(t.Schema(), schema))
	if dryRun {
		return statements, nil
	}

	// Unlike other changes of the schema, this one must not race with a commit.
	requirements := []table.Requirement{table.AssertRefSnapshotID(table.MainBranch, currentSnapshotID(m))}
	return statements, c.explainAlter(ctx, t, c.setSchema(ctx, t, schema, requirements...), statements)
}

func currentSnapshotID(m table.Metadata) *int64 {
	if s := m.CurrentSnapshot(); s != nil {
		return &s.SnapshotID
	}
	return nil
}

func isOriginal(f iceberg.NestedField, was features.Original) bool {
	return f.Type.String() == was.Declared && f.Required == was.NotNull
}

// originalField returns a field as an earlier schema has it.
func originalField(m table.Metadata, id int, was features.Original) (iceberg.NestedField, bool) {
	for _, schema := range slices.Backward(m.Schemas()) {
		if f, found := schema.FindFieldByID(id); found && isOriginal(f, was) {
			return f, true
		}
	}
	return iceberg.NestedField{}, false
}

// wasWritten reports whether a snapshot may have been committed with a field's present definition.
func wasWritten(m table.Metadata, f iceberg.NestedField) bool {
	hasField := map[int]bool{}
	for _, schema := range m.Schemas() {
		then, found := schema.FindFieldByID(f.ID)
		hasField[schema.ID] = found && then.Type.Equals(f.Type) && then.Required == f.Required
	}
	return slices.ContainsFunc(m.Snapshots(), func(s table.Snapshot) bool { return s.SchemaID == nil || hasField[*s.SchemaID] })
}
