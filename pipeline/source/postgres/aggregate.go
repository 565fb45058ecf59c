package postgres

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

var _ changerows.Aggregator = (*table)(nil)

// Aggregate implements changerows.Aggregator on the leader, whose next user returns to a savepoint
// and so undoes a failure.
func (t *table) Aggregate(ctx context.Context, r sqldb.Relation, query string) (dbconn.Result, error) {
	const leaderOnly = true
	conn, err := t.catalog.pool.acquire(ctx, leaderOnly)
	if err != nil {
		return dbconn.Result{}, err
	}
	defer t.catalog.pool.release(conn)

	if err := t.prepare(ctx, conn, r); err != nil {
		return dbconn.Result{}, err
	}
	return dbconn.Query(ctx, conn, query)
}
