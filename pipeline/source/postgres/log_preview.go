package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// omittedColumns returns the generated columns that the job leaves out of a table because the log
// lacks their values. It is used when the table is read without the log, so that it has the same
// columns as in a run.
func omittedColumns(ctx context.Context, t *changerows.Captured) ([]string, error) {
	if !t.Plan.Follow || len(t.Fields) == 0 {
		return nil, nil
	}

	tableOID := fmt.Sprint(t.Fields[0].Own.(wire).described.TableOID)
	rows, err := t.DB.Query(ctx, "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = $1 AND "+unloggedColumn, tableOID)
	return slices.DeleteFunc(rows.Values(), func(name string) bool { return !mayOmit(t, name) }), err
}

// openChanges opens the source of a change capture job. By itself, the source reads a snapshot and
// modifies nothing. A run reads the changes through its Log method.
func openChanges(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
	readers := max(1, p.Subtasks)
	connector := changerows.Connector{
		Dialect: sqldb.Postgres,
		Omitted: omittedColumns,
		NewLog:  func() changes.Log { return &changeLog{ctx: ctx, url: p.Source.URL, options: *p.Incremental.Changes} },
	}

	if p.ManyTables() {
		c := newCatalog(p.Source.URL, readers)
		c.captures = true
		return connector.OpenTables(ctx, p, c, readers)
	}

	db := &database{url: p.Source.URL, idle: make(chan *pgconn.PgConn, readers), security: rowSecurityFor(p)}
	return connector.Open(ctx, p, db)
}
