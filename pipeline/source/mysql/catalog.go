package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// catalog implements sqldb.Catalog. All tables use its connection.
type catalog struct {
	*database
	engines map[tablename.Name]string // of the selected tables; "" for a view
}

func (c *catalog) Attach(m *sqldb.Member) {
	m.DB = &database{Conn: c.Conn, locks: c.locks, zone: c.zone, wanted: sqldb.WantedBy(m.Plan), packs: c.packs}
}

func (c *catalog) Share(ctx context.Context, members []*sqldb.Member) error {
	for range sqldb.SnapshotAttempts {
		switch err := c.takeSnapshot(ctx, members); errorNumber(err) {
		case errTableChanged, errDeadlock:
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

// takeSnapshot opens every table, and then reads a row of each. That fails for a table which was truncated
// or rebuilt after the snapshot began. InnoDB begins it at the first such read, when all tables are locked,
// but several engines agree on a moment only at the start of the transaction.
func (c *catalog) takeSnapshot(ctx context.Context, members []*sqldb.Member) error {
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
	open := func(i int) (err error) {
		m := members[i]
		m.Fields, err = m.DB.(*database).open(ctx, m.Relation)
		if err != nil {
			return tablename.Wrap(m.Table.Ref, err)
		}
		return nil
	}
	if err := c.beginLocked(ctx, relations, begin, open); err != nil {
		return err
	}
	for _, m := range members {
		if c.engines[m.Table.Name] == "" { // a view's first row may cost as much as all
			continue
		}
		if _, err := c.Unprepared(ctx, m.Relation.Select("1")+" LIMIT 1"); err != nil {
			return tablename.Wrap(m.Table.Ref, err)
		}
	}
	return nil
}
