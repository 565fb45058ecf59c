package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// sharedQuery is a small query that one table makes in a catalog's snapshot, and its outcome.
type sharedQuery struct {
	text string
	args []string

	result dbconn.Result
	err    error
}

// queryShared runs a table's query on the leader, in one round trip with those of other tables.
func (c *catalog) queryShared(ctx context.Context, text string, args []string) (dbconn.Result, error) {
	q := &sharedQuery{text: text, args: args}
	if err := sqldb.Together(ctx, "query", q, c.sendQueries); err != nil {
		return dbconn.Result{}, err
	}
	return q.result, q.err
}

// queriesPerRequest bounds a round trip, and so the queries that one failure makes the job send again.
const queriesPerRequest = 200

// sendQueries gives each query its outcome. The server skips the queries after one that fails, so
// those are sent again.
func (c *catalog) sendQueries(ctx context.Context, queries []*sharedQuery) error {
	for len(queries) > 0 {
		answered, err := c.pipeline(ctx, queries[:min(len(queries), queriesPerRequest)])
		queries = queries[answered:]
		if err == nil {
			continue
		}
		if c.leader.IsClosed() || errorCode(err) == "" || len(queries) == 0 {
			return err
		}

		// Give way at once, instead of letting each further table wait for a lock too.
		c.locks.noteFailure(err)
		queries[0].err = err
		queries = queries[1:]
	}
	return nil
}

// queriesPerReset is how many queries may add their locks, as on indexes, to those of the leader.
const queriesPerReset = 32

// pipeline sends queries in one round trip, and returns how many of them have succeeded. It starts by
// returning to the savepoint, which undoes the failure, settings and locks of earlier statements.
func (c *catalog) pipeline(ctx context.Context, queries []*sharedQuery) (answered int, _ error) {
	var statements pgconn.Batch
	var owners []*sharedQuery // of each statement; nil for a return to the savepoint
	for group := range slices.Chunk(queries, queriesPerReset) {
		statements.ExecParams(toSavepoint, nil, nil, nil, nil)
		owners = append(owners, nil)
		for _, q := range group {
			statements.ExecParams(q.text, textParams(q.args), nil, nil, nil)
			owners = append(owners, q)
		}
	}

	results, err := dbconn.ReadUntilError(c.leader.ExecBatch(ctx, &statements))
	for i, result := range results {
		if q := owners[i]; q != nil {
			q.result = result
			answered++
		}
	}
	return answered, err
}
