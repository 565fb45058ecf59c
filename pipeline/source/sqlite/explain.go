package sqlite

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// Sorts implements sqldb.Explainer. It reports whether SQLite has to sort the rows of a query for
// its ORDER BY, instead of reading them in order.
func (db *database) Sorts(ctx context.Context, query string, args ...string) (bool, error) {
	type step struct{ Detail string }
	steps, err := dbconn.CollectSubset[step](db.Query(ctx, "EXPLAIN QUERY PLAN "+query, args...))
	return slices.Contains(steps, step{Detail: "USE TEMP B-TREE FOR ORDER BY"}), classify(err)
}
