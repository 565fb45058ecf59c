package sqldb

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
)

// NativeTyper is a Database that can report the server's own types of its fields, which say more
// than their columnar types.
type NativeTyper interface {
	// NativeTypes returns the Type and Family of each of the fields that Begin returned.
	NativeTypes(ctx context.Context, r Relation, fields []Field) ([]columnar.Native, error)
}

// NativeTypes returns the server's types by column name, or nil if the database cannot report them.
func (s *snapshot) NativeTypes(ctx context.Context) (map[string]columnar.Native, error) {
	db, ok := s.db.(NativeTyper)
	if !ok {
		return nil, nil
	}

	types, err := db.NativeTypes(ctx, s.relation, s.fields)
	byName := map[string]columnar.Native{}
	for i, t := range types {
		byName[s.fields[i].Name] = t
	}
	return byName, s.failed(err)
}

// formatsLocally reports whether a field is exported as text (it is verbatim) but is still read and
// decoded as its own type, so that the server need not format it. The cast to string produces the
// text, and unfitValues supplies it for values that cannot be decoded. Nested types, strings, binary
// and JSON do not qualify.
func (s *snapshot) formatsLocally(f Field) bool {
	return slices.Contains(s.plan.Resolved.Verbatim, f.Name) && !f.Type.Kind.Nested() && !f.Type.Kind.Spans()
}
