package changerows

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// windowCatalog is the catalog of one window, whose Share reads the log and serves the tables.
type windowCatalog interface {
	sqldb.Catalog
	Window() changes.Window
}

type batch struct {
	tableset.Source
	window windowCatalog
}

func (b batch) Window() changes.Window { return b.window.Window() }

// AsSet returns a plan whose source is a set of tables. A single table is a set of one.
func AsSet(p plan.Plan) plan.Plan {
	if !p.ManyTables() {
		p.Source.Tables = []string{tablename.Exact(p.Source.Table)}
		p.Source.Table = ""
	}
	return p
}

// OpenBatch is sqldb.OpenTables for a window.
func OpenBatch(ctx context.Context, p plan.Plan, d sqldb.Dialect, w windowCatalog, readers int) (changes.Batch, error) {
	tables, err := sqldb.OpenTables(ctx, AsSet(p), d, w, readers)
	if err != nil {
		return nil, err
	}
	return batch{tables.(tableset.Source), w}, nil
}

// Connector opens a changes.Source, whose rows have the form of a copy, outside any window.
type Connector struct {
	Dialect sqldb.Dialect
	NewLog  func() changes.Log
	// Omitted returns what a window would set Captured.Omitted to. It may be nil.
	Omitted func(context.Context, *Captured) ([]string, error)
}

// Log implements changes.Source.
func (c Connector) Log() changes.Log { return c.NewLog() }

// Open is like sqldb.Open.
func (c Connector) Open(ctx context.Context, p plan.Plan, db sqldb.Database) (source.Snapshot, error) {
	member := &sqldb.Member{Request: tableset.Request{Plan: p}, DB: db}
	table, err := sqldb.Open(ctx, p, c.Dialect, c.preview(member), nil)
	return struct {
		source.Snapshot
		locator
		logSource
	}{table, locator{db}, c}, err
}

// OpenTables is like sqldb.OpenTables.
func (c Connector) OpenTables(ctx context.Context, p plan.Plan, catalog sqldb.Catalog, readers int) (source.Snapshot, error) {
	tables, err := sqldb.OpenTables(ctx, p, c.Dialect, previewCatalog{catalog, c}, readers)
	if err != nil {
		return nil, err
	}
	return struct {
		tableset.Source
		locator
		logSource
	}{tables.(tableset.Source), locator{catalog}, c}, nil
}

type logSource = changes.Source

// locator forwards to a session that may be a source.Locator.
type locator struct{ session any }

func (l locator) Reached() string {
	if s, ok := l.session.(source.Locator); ok {
		return s.Reached()
	}
	return ""
}

// preview is a table outside a window.
type preview struct {
	*database
	connector Connector
}

func (c Connector) preview(m *sqldb.Member) preview {
	whole := Reading{Copies: true, At: Commit{Micros: time.Now().UnixMicro()}}
	return preview{&database{Database: m.DB, Reading: whole, table: Capture(m, changes.Request{})}, c}
}

func (p preview) Begin(ctx context.Context, r sqldb.Relation) (_ []sqldb.Field, err error) {
	p.table.Fields, err = p.Database.Begin(ctx, r)
	if err != nil {
		return nil, err
	}
	return p.fields(ctx)
}

func (p preview) fields(ctx context.Context) (_ []sqldb.Field, err error) {
	if p.connector.Omitted != nil {
		p.table.Omitted, err = p.connector.Omitted(ctx, p.table)
	}
	return p.fieldsFor(p.table.Fields), err
}

type previewCatalog struct {
	sqldb.Catalog
	connector Connector
}

func (c previewCatalog) Share(ctx context.Context, members []*sqldb.Member) error {
	if err := c.Catalog.Share(ctx, members); err != nil {
		return err
	}
	for _, m := range members {
		db := c.connector.preview(m)
		fields, err := db.fields(ctx)
		if err != nil {
			return err
		}
		m.DB = db
		m.Fields = fields
		m.Granted = true
	}
	return nil
}
