package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

const explainPrefix = "EXPLAIN FORMAT=TRADITIONAL "

// planStep is a row of EXPLAIN. Its fields are optional, because MySQL-compatible servers have other
// columns.
type planStep struct {
	Rows  string `db:",optional"` // an estimate, which may be NULL or exceed an int64
	Extra string `db:",optional"`
}

// Sorts implements sqldb.Explainer. It reports whether the query's plan sorts rows, and returns
// false for a view that the user may not explain.
func (db *database) Sorts(ctx context.Context, query string, args ...string) (bool, error) {
	steps, err := dbconn.CollectSubset[planStep](db.Query(ctx, explainPrefix+query, args...))
	if errorNumber(err) == errViewNoExplain {
		return false, nil
	}
	return slices.ContainsFunc(steps, func(step planStep) bool { return strings.Contains(step.Extra, "Using filesort") }), err
}

func explainRead(r sqldb.Relation) string { return explainPrefix + r.Select("1") }

// plannedRows returns the estimated number of rows in the reply to explainRead.
func plannedRows(plan dbconn.Result, err error) (int64, error) {
	steps, err := dbconn.CollectSubset[planStep](plan, err)
	if len(steps) == 0 {
		return 0, err
	}
	return dbconn.Integer(steps[0].Rows), err
}

// explain returns the server's plan for reading a relation.
func (db *database) explain(ctx context.Context, r sqldb.Relation) (dbconn.Result, error) {
	statement := explainRead(r)
	if r.Table != "" && r.Filter == "" {
		return db.queryInScript(ctx, statement)
	}
	return db.Conn.Query(ctx, statement, r.Args...)
}
