package sqlite

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// NativeTypes implements sqldb.NativeTyper. It only marks the columns that are not declared as text
// as dynamic, which means that their values decide their type.
func (db *database) NativeTypes(_ context.Context, _ sqldb.Relation, fields []sqldb.Field) ([]columnar.Native, error) {
	types := make([]columnar.Native, len(fields))
	for i, f := range fields {
		if suggested := suggestedTypes(f.Own.(string)); len(suggested) == 0 || suggested[0].Kind != columnar.String {
			types[i].Type = transform.DynamicType
		}
	}
	return types, nil
}
