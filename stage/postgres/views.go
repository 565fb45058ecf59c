package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// viewsOfColumns is the lookup of the views and materialized views that use each column of a table.
// A view depends on columns through its SELECT rule, which has the event type 1.
const viewsOfColumns = `SELECT DISTINCT attname AS column_name, ev_class::regclass::text AS view_name
	FROM pg_depend JOIN pg_rewrite r ON r.oid = objid JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
	WHERE refclassid = 'pg_class'::regclass AND refobjid = to_regclass(arg1) AND classid = 'pg_rewrite'::regclass AND ev_type = '1'
	ORDER BY 1, 2`

// FindViews implements features.ViewFinder.
func (b tables) FindViews(ctx context.Context, at stage.Place) (map[string][]string, error) {
	c, err := b.newClient(at)
	if err != nil {
		return nil, err
	}
	defer c.close()

	type use struct{ ColumnName, ViewName string }
	uses, err := dbconn.Collect[use](c.lookup(ctx, viewsOfColumns, c.Table))
	if err != nil {
		return nil, dbconn.Refuse(err)
	}

	views := map[string][]string{}
	for _, u := range uses {
		views[u.ColumnName] = append(views[u.ColumnName], u.ViewName)
	}
	return views, nil
}
