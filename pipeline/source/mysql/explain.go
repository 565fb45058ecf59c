package mysql

import (
	"context"
	"slices"
	"strings"
)

// Sorts implements sqldb.Explainer.
func (db *database) Sorts(ctx context.Context, query string, args ...string) (bool, error) {
	steps, err := db.Query(ctx, "EXPLAIN FORMAT=TRADITIONAL "+query, args...)
	if errorNumber(err) == errViewNoExplain {
		return false, nil
	}
	return slices.ContainsFunc(steps, func(step []string) bool { return strings.Contains(step[len(step)-1], "Using filesort") }), err
}
