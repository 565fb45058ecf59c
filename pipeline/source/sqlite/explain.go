package sqlite

import (
	"context"
	"slices"
)

// Sorts implements sqldb.Explainer.
func (db *database) Sorts(ctx context.Context, query string, args ...string) (bool, error) {
	steps, err := db.Query(ctx, "EXPLAIN QUERY PLAN "+query, args...)
	return slices.ContainsFunc(steps, func(step []string) bool { return step[len(step)-1] == "USE TEMP B-TREE FOR ORDER BY" }), classify(err)
}
