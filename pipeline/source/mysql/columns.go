package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// startEmpty runs a query that has the relation's columns and no rows. For a table, SELECT * is not
// always enough: it leaves out invisible columns, and needs the privilege on all the others.
func (db *database) startEmpty(ctx context.Context, r sqldb.Relation) (*sqldb.Result, error) {
	start := func(list ...string) (*sqldb.Result, error) {
		return db.Start(ctx, r.Select(list...)+" LIMIT 0", r.Args...)
	}
	if r.Table == "" {
		return start("*")
	}

	c, err := db.listColumns(ctx, r.Table)
	if err != nil {
		return nil, err
	}
	db.omitted = c.omitted

	result, err := start(append([]string{"*"}, c.invisible...)...)
	if !isDenied(err) {
		return result, err
	}

	// The user may not read every column. That is acceptable only if the job names its columns.
	if db.wanted.Key { // the binary log has whole rows
		return nil, sqldb.Refusef("%w; change capture needs SELECT on the whole table", err)
	}
	list := slices.Concat(c.visible, c.invisible, c.unknown)
	if !db.wanted.All && len(list) > 0 {
		return start(list...)
	}

	if len(c.visible) > 0 {
		err = sqldb.Refusef("%w; the user may read only %s, so grant the others, or list those with --columns (for one of many tables, only in its own entry under tables)",
			err, strings.Join(c.visible, ", "))
	}
	return nil, err
}

// tableColumns groups a table's columns by whether they can be selected. The names are quoted.
type tableColumns struct {
	visible   []string // visible columns that the user may read
	invisible []string // invisible columns that the job names or needs
	omitted   []string // invisible columns that the job does not name
	unknown   []string // named by the job, but missing or not granted; the server can tell which
}

// shownColumn is a row of SHOW FULL COLUMNS.
type shownColumn struct {
	Name                          string `db:"Field"`
	Nullable                      bool   `db:"Null"`
	Type, Collation, Key, Default string
	Extra, Privileges             string `db:",optional"`
}

// listColumns groups the columns of a quoted table. It also stores their definitions in db.shown.
func (db *database) listColumns(ctx context.Context, table string) (c tableColumns, err error) {
	result, err := db.Conn.Query(ctx, "SHOW FULL COLUMNS FROM "+table)
	db.shown, err = dbconn.CollectSubset[shownColumn](result, err)
	if err != nil {
		return c, err
	}

	showsPrivileges := slices.Contains(result.Columns, "Privileges")
	unknown := slices.Clone(db.wanted.Names)
	for _, shown := range db.shown {
		hasName := func(name string) bool { return strings.EqualFold(name, shown.Name) }
		invisible := strings.Contains(shown.Extra, "INVISIBLE")
		isNamed := slices.ContainsFunc(db.wanted.Names, hasName)
		isNeededKey := db.wanted.Key && shown.Key == "PRI"
		name := sqldb.MySQL.Quote(shown.Name)

		switch {
		case invisible && (isNamed || isNeededKey):
			c.invisible = append(c.invisible, name)
		case invisible:
			c.omitted = append(c.omitted, name)
		case !showsPrivileges || strings.Contains(shown.Privileges, "select"):
			c.visible = append(c.visible, name)
		default: // not granted, so the column stays unknown if the job names it
			continue
		}
		unknown = slices.DeleteFunc(unknown, hasName)
	}

	for _, name := range unknown {
		c.unknown = append(c.unknown, sqldb.MySQL.Quote(name))
	}
	return c, nil
}
