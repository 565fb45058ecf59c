package mysql

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// catalog implements sqldb.Catalog, for a job that reads many tables. All tables share its
// connection.
type catalog struct {
	*database
	engines map[tablename.Name]string // the storage engine of each selected table; "" for a view

	innodbTables innodbTables
}

// Attach implements sqldb.Catalog. It gives a selected table its own database value on the shared
// connection.
func (c *catalog) Attach(m *sqldb.Member) {
	m.DB = &database{
		Conn:          c.Conn,
		locks:         c.locks,
		innodb:        &c.innodbTables,
		zone:          c.zone,
		wanted:        sqldb.WantedBy(m.Plan),
		packs:         c.packs,
		keepsWarnings: c.keepsWarnings,
	}
}

// Share implements sqldb.Catalog. It takes one snapshot of all tables, and starts over if a
// concurrent migration gets in the way.
func (c *catalog) Share(ctx context.Context, members []*sqldb.Member) error {
	for range sqldb.SnapshotAttempts {
		switch err := c.takeSnapshot(ctx, members); errorNumber(err) {
		case errTableChanged, errDeadlock: // roll back and try again
		case errNoSuchTable:
			return sqldb.Vanished(err)
		default:
			return err
		}

		if err := c.End(ctx); err != nil {
			return err
		}
	}

	return sqldb.ErrRewritten
}

// takeSnapshot starts a transaction, locks every table and sets its Fields. It fails if a table was
// truncated or rebuilt after the snapshot began.
func (c *catalog) takeSnapshot(ctx context.Context, members []*sqldb.Member) error {
	// InnoDB begins its snapshot at the first read of a row, when all tables are already locked. But
	// several storage engines agree on a moment only at the start of the transaction.
	start := "START TRANSACTION READ ONLY"
	var relations []sqldb.Relation
	for _, m := range members {
		relations = append(relations, m.Relation)
		c.postpones = m.Plan.PostponeTables
		if c.engines[m.Table.Name] != "InnoDB" {
			start = startSnapshot
		}
	}

	begin := func() error { return c.Exec(ctx, repeatableRead, start) }
	lock := func() (sqldb.Relation, error) { return lockMembers(ctx, c.Conn, members) }
	if err := c.beginLocked(ctx, relations, begin, lock); err != nil {
		return err
	}

	// A view's first row may cost as much as all of its rows.
	isView := func(m *sqldb.Member) bool { return c.engines[m.Table.Name] == "" }
	return checkUnchanged(ctx, c.Conn, slices.DeleteFunc(slices.Clone(members), isView))
}
