package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

var _ changerows.Aggregator = (*database)(nil)

// Aggregate implements changerows.Aggregator. It fails if the server warns that it has cut a value short.
func (db *database) Aggregate(ctx context.Context, _ sqldb.Relation, query string) (dbconn.Result, error) {
	result, err := db.Unprepared(ctx, query)
	if err != nil {
		return dbconn.Result{}, err
	}

	_, err = db.checkComplete(ctx)
	return result, err
}
