package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
	"github.com/clinkctl/clinkctl/pipeline/internal/tableset"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// asCopy returns a database whose rows have the form of a copy, outside any window.
func asCopy(db sqldb.Database, m *sqldb.Member) *changeTable {
	whole := &followed{Member: m, needs: changes.NeedsOf(m.Plan), leaves: make([]relationInfo, 1), copied: make([]string, 1)}
	return &changeTable{Database: db, table: whole, copyAt: position{Time: time.Now()}}
}

// Begin is called only outside a window.
func (t *changeTable) Begin(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	own, err := t.Database.Begin(ctx, r)
	if err != nil {
		return nil, err
	}
	return t.previewFields(ctx, own)
}

// previewFields is fieldsFor outside a window, where the omitted columns are not known yet.
func (t *changeTable) previewFields(ctx context.Context, own []sqldb.Field) ([]sqldb.Field, error) {
	if !t.table.Plan.Follow || len(own) == 0 {
		return t.fieldsFor(own), nil
	}
	rows, err := t.Query(ctx, "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = $1 AND "+unloggedColumn, fmt.Sprint(own[0].Own.(wire).described.TableOID))
	t.table.omitted = slices.DeleteFunc(slices.Concat(rows...), func(name string) bool { return !t.table.mayOmit(name) })
	return t.fieldsFor(own), err
}

// previewCatalog reads all tables with asCopy.
type previewCatalog struct{ *catalog }

func (c previewCatalog) Share(ctx context.Context, members []*sqldb.Member) error {
	if err := c.catalog.Share(ctx, members); err != nil {
		return err
	}
	for _, m := range members {
		rows := asCopy(m.DB, m)
		fields, err := rows.previewFields(ctx, m.Fields)
		if err != nil {
			return err
		}
		m.DB, m.Fields, m.Granted = rows, fields, true
	}
	return nil
}

// logSource adds changes.Source to a snapshot.
type logSource struct {
	ctx context.Context
	url string
}

func (s logSource) Log() changes.Log { return &changeLog{ctx: s.ctx, url: s.url} }

func openChanges(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
	log := logSource{ctx, p.Source.URL}
	if p.ManyTables() {
		readers := max(1, p.Subtasks)
		c := newCatalog(p.Source.URL, readers)
		c.captures = true
		tables, err := sqldb.OpenTables(ctx, p, sqldb.Postgres, previewCatalog{c}, readers)
		if err != nil {
			return nil, err
		}
		return struct {
			tableset.Source
			source.Locator
			logSource
		}{tables.(tableset.Source), tables.(source.Locator), log}, nil
	}
	db := &database{url: p.Source.URL, idle: make(chan *pgconn.PgConn, max(1, p.Subtasks)), security: rowSecurityFor(p)}
	table, err := sqldb.Open(ctx, p, sqldb.Postgres, asCopy(db, &sqldb.Member{Request: tableset.Request{Plan: p}}))
	return struct {
		source.Snapshot
		source.Locator
		logSource
	}{table, db, log}, err
}
