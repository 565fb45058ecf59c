package changerows

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// windowCatalog is a connector's catalog for one window. Its Share reads the log, and gives each
// table its rows through Builder.Serve.
type windowCatalog interface {
	sqldb.Catalog
	Window() changes.Window
}

// batch implements changes.Batch: a set of tables, and the window that their rows come from.
type batch struct {
	tableset.Source
	window windowCatalog
}

// Window describes the part of the log that Begin has read.
func (b batch) Window() changes.Window { return b.window.Window() }

// AsSet returns a plan whose source is a set of tables. A single table is a set of one.
func AsSet(p plan.Plan) plan.Plan {
	if !p.ManyTables() {
		p.Source.Tables = []string{tablename.Exact(p.Source.Table)}
		p.Source.Table = ""
	}
	return p
}

// OpenBatch returns the plan's tables as a batch whose Begin reads the window w. It allows the given
// number of open readers, and does not connect.
func OpenBatch(ctx context.Context, p plan.Plan, d sqldb.Dialect, w windowCatalog, readers int) (changes.Batch, error) {
	tables, err := sqldb.OpenTables(ctx, AsSet(p), d, w, readers)
	if err != nil {
		return nil, err
	}
	return batch{tables.(tableset.Source), w}, nil
}

// Connector opens the changes.Source of a change capture job. That source gives access to the log.
// By itself it is a preview: it reads the current rows in the form of a copy, with the columns that
// change capture adds, and does not read the log.
type Connector struct {
	Dialect sqldb.Dialect
	NewLog  func() changes.Log

	// Omit sets Omitted to the columns that the log lacks, for tables of one snapshot, so that a preview
	// leaves out the same columns as a window. It may be nil.
	Omit func(context.Context, []*Captured) error
}

// Log implements changes.Source.
func (c Connector) Log() changes.Log { return c.NewLog() }

// Open returns a preview of the plan's single table, which is also a source.Locator and a
// changes.Source. It does not connect.
func (c Connector) Open(ctx context.Context, p plan.Plan, db sqldb.Database) (source.Snapshot, error) {
	member := &sqldb.Member{Request: tableset.Request{Plan: p}, DB: db}
	table, err := sqldb.Open(ctx, p, c.Dialect, c.preview(member))
	return struct {
		source.Snapshot
		locator
		logSource
	}{table, locator{db}, c}, err
}

// OpenTables returns a tableset.Source with previews of the plan's tables, which is also a
// source.Locator and a changes.Source. It does not connect.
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

// logSource lets a struct embed changes.Source beside tableset.Source, which has the same name.
type logSource = changes.Source

// locator forwards to a session that may be a source.Locator.
type locator struct{ session any }

// Reached names the database that the session reads, or returns "" if the session cannot tell.
func (l locator) Reached() string {
	if s, ok := l.session.(source.Locator); ok {
		return s.Reached()
	}
	return ""
}

// preview is the sqldb.Database of a table outside any window. It has a copy of the table's rows,
// and no changes.
type preview struct {
	*database
	connector Connector
}

// preview wraps a table's database so that all its rows appear as a copy made now.
func (c Connector) preview(m *sqldb.Member) preview {
	whole := Reading{Copies: true, At: Commit{Micros: time.Now().UnixMicro()}}
	return preview{&database{Database: m.DB, Reading: whole, table: Capture(m, changes.Request{})}, c}
}

// Begin implements sqldb.Database. It takes a snapshot, and returns the fields that the table's rows
// would have in a window.
func (p preview) Begin(ctx context.Context, r sqldb.Relation) (_ []sqldb.Field, err error) {
	p.table.Fields, err = p.Database.Begin(ctx, r)
	if err != nil {
		return nil, err
	}
	err = p.connector.omit(ctx, []*Captured{p.table})
	return p.fieldsFor(p.table.Fields), err
}

// omit finds out which columns of some tables the log lacks.
func (c Connector) omit(ctx context.Context, tables []*Captured) error {
	if c.Omit == nil {
		return nil
	}
	return c.Omit(ctx, tables)
}

// previewCatalog is a catalog whose tables are previews.
type previewCatalog struct {
	sqldb.Catalog
	connector Connector
}

// Share implements sqldb.Catalog. It takes the shared snapshot, and then wraps each table's database
// in a preview.
func (c previewCatalog) Share(ctx context.Context, members []*sqldb.Member) error {
	if err := c.Catalog.Share(ctx, members); err != nil {
		return err
	}

	previews := make([]preview, len(members))
	tables := make([]*Captured, len(members))
	for i, m := range members {
		previews[i] = c.connector.preview(m)
		tables[i] = previews[i].table
	}
	if err := c.connector.omit(ctx, tables); err != nil {
		return err
	}

	for i, m := range members {
		m.DB = previews[i]
		m.Fields = previews[i].fieldsFor(m.Fields)
		m.Granted = true
	}
	return nil
}
