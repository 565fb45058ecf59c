package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// omitColumns finds the generated columns that the job leaves out of each table because the log lacks
// their values. It is used when the tables are read without the log, so that they have the same
// columns as in a run.
func omitColumns(ctx context.Context, tables []*changerows.Captured) error {
	byOID := map[string]*changerows.Captured{}
	for _, t := range tables {
		t.Omitted = nil
		if t.Plan.Follow && len(t.Fields) > 0 {
			byOID[fmt.Sprint(t.Fields[0].Own.(wire).described.TableOID)] = t
		}
	}
	if len(byOID) == 0 {
		return nil
	}

	const query = "SELECT attrelid AS oid, attname AS name FROM pg_catalog.pg_attribute WHERE attrelid = ANY ($1::oid[]) AND " + unloggedColumn
	type column struct{ OID, Name string }
	publication := tables[0].Plan.Incremental.Changes.Publication
	columns, err := dbconn.Collect[column](tables[0].DB.Query(ctx, query, arrayOf(slices.Collect(maps.Keys(byOID))), publication))
	for _, c := range columns {
		if t := byOID[c.OID]; mayOmit(t, c.Name) {
			t.Omitted = append(t.Omitted, c.Name)
		}
	}
	return err
}

// openChanges opens the source of a change capture job. By itself, the source reads a snapshot and
// modifies nothing. A run reads the changes through its Log method.
func openChanges(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
	readers := max(1, p.Subtasks)
	connector := changerows.Connector{
		Dialect: sqldb.Postgres,
		Omit:    omitColumns,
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
