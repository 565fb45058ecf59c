package mysql

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Opening a relation means running a query that has its columns and no rows. That also locks its
// definition until the transaction ends, if there is one.

// open opens a job's only relation, and returns its columns.
func (db *database) open(ctx context.Context, r sqldb.Relation) ([]sqldb.Field, error) {
	if r.Table != "" {
		m := &sqldb.Member{DB: db, Relation: r}
		err := openTables(ctx, db.Conn, []*sqldb.Member{m}, func(_ *sqldb.Member, err error) error { return err })
		return m.Fields, err
	}

	result, err := db.Start(ctx, r.Select("*")+" LIMIT 0", r.Args...)
	if err != nil {
		return nil, err
	}
	defer result.Close()

	fields := describe(result)
	db.noteLocalTimes(fields)
	return fields, nil
}

// openTables opens tables and views on conn, which becomes their connection, and sets their Fields. It
// calls failed for each that cannot be opened, and stops if that returns an error.
func openTables(ctx context.Context, conn *sqldb.Conn, members []*sqldb.Member, failed func(*sqldb.Member, error) error) error {
	var pending []*opening
	for _, m := range members {
		db := m.DB.(*database)
		db.Conn = conn
		pending = append(pending, &opening{Member: m, db: db, list: []string{"*"}})
	}

	// Most tables need one round. The others learn from it which columns to select.
	for len(pending) > 0 {
		var statements []string
		for _, o := range pending {
			statements = append(statements, "SHOW FULL COLUMNS FROM "+o.Relation.Table, o.Relation.Select(o.list...)+" LIMIT 0")
		}

		err := runScript(ctx, conn, statements, func(i int, r reply) (err error) {
			o := pending[i/2]
			switch {
			case o.done:
			case i%2 == 0:
				o.columns, err = o.db.groupColumns(r)
			default:
				err = o.acceptFields(r)
			}
			if err == nil {
				return nil
			}

			o.done = true
			return failed(o.Member, err)
		})
		if err != nil {
			return err
		}
		pending = slices.DeleteFunc(pending, func(o *opening) bool { return o.done })
	}
	return findJSON(ctx, conn, members)
}

// opening is a table that is being opened. SELECT * is not always enough for that: it leaves out
// invisible columns, and needs the privilege on all the others.
type opening struct {
	*sqldb.Member
	db      *database
	columns tableColumns
	list    []string // the select list to try
	done    bool     // the table is open, or has failed
}

// acceptFields takes the reply to the query with o.list. It either finishes the table, or chooses
// another list.
func (o *opening) acceptFields(r reply) (err error) {
	selectsAll := o.list[0] == "*"
	complete := append([]string{"*"}, o.columns.invisible...)

	switch {
	case selectsAll && isDenied(r.err):
		o.list, err = o.columns.granted(o.db.wanted, r.err)
		return err
	case r.err != nil:
		return r.err
	case selectsAll && !slices.Equal(o.list, complete):
		o.list = complete
		return nil
	}

	o.Fields = r.fields
	o.db.omitted = o.columns.omitted
	o.db.noteLocalTimes(r.fields)
	o.db.nameDeclaredTypes(r.fields)
	o.done = true
	return nil
}

// lockMembers opens tables in the connection's transaction. It stops at the first that fails, and
// returns its relation.
func lockMembers(ctx context.Context, conn *sqldb.Conn, members []*sqldb.Member) (failed sqldb.Relation, _ error) {
	err := openTables(ctx, conn, members, func(m *sqldb.Member, err error) error {
		failed = m.Relation
		return tablename.Wrap(m.Table.Ref, err)
	})
	return failed, err
}

// checkUnchanged reads a row of each table, which fails if the table was truncated or rebuilt after
// the snapshot began.
func checkUnchanged(ctx context.Context, conn *sqldb.Conn, members []*sqldb.Member) error {
	var statements []string
	for _, m := range members {
		statements = append(statements, m.Relation.Select("1")+" LIMIT 1")
	}

	return runScript(ctx, conn, statements, func(i int, r reply) error {
		if r.err != nil {
			return tablename.Wrap(members[i].Table.Ref, r.err)
		}
		return nil
	})
}
