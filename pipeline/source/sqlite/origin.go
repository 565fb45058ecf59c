package sqlite

import (
	"context"
	"regexp"

	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Origins implements sqldb.OriginFinder. It identifies a table by its root page, so that a later
// run can tell whether the table was replaced. A migration that converts a column builds a new
// table beside the old one, and so on another page. Queries and views have no origin.
func (db *database) Origins(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) ([]origin.Table, error) {
	if r.Table == "" {
		return nil, nil
	}

	_, name := r.Name()
	page, err := db.Query(ctx, "SELECT rootpage FROM sqlite_schema WHERE type = 'table' AND name = ? COLLATE NOCASE", name)
	if page.Empty() {
		return nil, err
	}

	t := origin.Table{ID: page.Value()}
	for _, f := range fields {
		t.Columns = append(t.Columns, origin.Column{Name: f.Name})
	}
	return []origin.Table{t}, nil
}

var autoIncrement = regexp.MustCompile(`(?i)\bAUTOINCREMENT\b`)

// ReusesIDs implements sqldb.IDReuser. In an INTEGER PRIMARY KEY without AUTOINCREMENT, a new row gets the ID
// after the highest one that the table has at that time.
func (db *database) ReusesIDs(ctx context.Context, table sqldb.Relation, column string) (bool, error) {
	const ofRowID = `SELECT s.sql FROM sqlite_schema s, pragma_table_info(s.name) c
		WHERE s.type = 'table' AND s.name = ? COLLATE NOCASE AND c.pk > 0
		GROUP BY s.sql HAVING count(*) = 1 AND upper(min(c.type)) = 'INTEGER' AND min(c.name) = ? COLLATE NOCASE`

	_, name := table.Name()
	definition, err := db.Query(ctx, ofRowID, name, column)
	return !definition.Empty() && !autoIncrement.MatchString(definition.Value()), err
}
