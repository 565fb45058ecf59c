package sqldb

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/origin"
)

// OriginFinder is a Database whose catalog shows migrations that change values.
type OriginFinder interface {
	// Origins describes the tables and columns behind the fields that Begin returned. The caller may
	// modify the result.
	Origins(ctx context.Context, r Relation, fields []Field) ([]origin.Table, error)
}

// Origins implements origin.Source. It returns the catalog's description of the tables behind the
// relation, which runs compare to detect migrations. Once Bind has selected the fields, the columns
// that the job does not read are left out.
func (s *snapshot) Origins(ctx context.Context) ([]origin.Table, error) {
	db, ok := s.db.(OriginFinder)
	if !ok {
		return nil, nil
	}
	if err := s.begin(ctx); err != nil {
		return nil, s.failed(err)
	}

	tables, err := db.Origins(ctx, s.relation, s.fields)
	isUnread := func(c origin.Column) bool {
		return s.selected != nil && !slices.ContainsFunc(s.selected, func(f Field) bool { return f.Name == c.Name })
	}
	for i, t := range tables {
		tables[i].Columns = slices.DeleteFunc(t.Columns, isUnread)
	}
	return tables, s.failed(err)
}

// Origins implements origin.Source for a table of a shared snapshot. It waits until no other table
// uses the server.
func (t *table) Origins(ctx context.Context) ([]origin.Table, error) {
	return alone(ctx, t.set, t.s.Origins)
}
