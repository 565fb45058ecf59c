package postgres

import (
	"context"
	"regexp"
	"slices"
)

// sortNode matches the line of a Sort node in the output of EXPLAIN.
var sortNode = regexp.MustCompile(`^\s*(->\s+)?Sort\s+\(cost=`)

// Sorts implements sqldb.Explainer. It reports whether the server's plan for a query sorts rows.
func (db *database) Sorts(ctx context.Context, query string, args ...string) (bool, error) {
	lines, err := db.Query(ctx, "EXPLAIN "+query, args...)
	return slices.ContainsFunc(lines.Values(), sortNode.MatchString), err
}
