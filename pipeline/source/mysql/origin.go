package mysql

import (
	"context"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// label matches a member of an ENUM or SET in a column's type.
var label = regexp.MustCompile(`'(?:[^']|'')*'`)

// Origins implements sqldb.OriginFinder. It returns a table's identity and columns, so that a later
// run can notice if the table was replaced or altered. Without further privileges, the server shows
// no identity but the table's creation time, which most forms of ALTER TABLE set too.
func (db *database) Origins(ctx context.Context, r sqldb.Relation, _ []sqldb.Field) ([]origin.Table, error) {
	if r.Table == "" {
		return nil, nil
	}

	// The prefix tells a view, which may have no creation time, from a table that is not found.
	schema, name := r.Name()
	created, err := db.QueryValue(ctx, `SELECT concat_ws('', '@', unix_timestamp(create_time)) FROM information_schema.tables
		WHERE table_schema = coalesce(nullif(?, ''), database()) AND table_name = ? LIMIT 1`, schema, name)
	id, found := strings.CutPrefix(created, "@")
	if !found {
		return nil, err
	}

	t := origin.Table{ID: id}
	for _, column := range db.shown {
		t.Columns = append(t.Columns, origin.Column{Name: column.Name, Labels: label.FindAllString(column.Type, -1)})
	}
	return []origin.Table{t}, nil
}
