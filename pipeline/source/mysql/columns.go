package mysql

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// tableColumns groups a table's columns by whether they can be selected. The names are quoted.
type tableColumns struct {
	visible   []string // visible columns that the user may read
	invisible []string // invisible columns that the job names or needs
	omitted   []string // invisible columns that the job does not name
	unknown   []string // named by the job, but missing or not granted; the server can tell which
}

// granted returns the select list for a user who may not read every column, as the error denied has
// shown. That is acceptable only if the job names its columns.
func (c tableColumns) granted(wanted sqldb.Wanted, denied error) ([]string, error) {
	list := slices.Concat(c.visible, c.invisible, c.unknown)
	switch {
	case wanted.Key: // the binary log has whole rows
		return nil, sqldb.Refusef("%w; change capture needs SELECT on the whole table", denied)
	case !wanted.All && len(list) > 0:
		return list, nil
	case len(c.visible) > 0:
		return nil, sqldb.Refusef("%w; the user may read only %s, so grant the others, or list those with --columns (for one of many tables, only in its own entry under tables)",
			denied, strings.Join(c.visible, ", "))
	}
	return nil, denied
}

// shownColumn is a row of SHOW FULL COLUMNS.
type shownColumn struct {
	Name                          string `db:"Field"`
	Nullable                      bool   `db:"Null"`
	Type, Collation, Key, Default string
	Extra, Privileges             string `db:",optional"`
}

func (c shownColumn) isInvisible() bool { return strings.Contains(c.Extra, "INVISIBLE") }

// shownAs returns the definition of a table's column, or the zero value and false if db.shown lacks it.
func (db *database) shownAs(name string) (shownColumn, bool) {
	if at := slices.IndexFunc(db.shown, func(c shownColumn) bool { return c.Name == name }); at >= 0 {
		return db.shown[at], true
	}
	return shownColumn{}, false
}

// groupColumns groups the columns in a reply to SHOW FULL COLUMNS. It also stores their definitions in
// db.shown.
func (db *database) groupColumns(r reply) (c tableColumns, err error) {
	db.shown, err = dbconn.CollectSubset[shownColumn](r.rows, r.err)
	if err != nil {
		return c, err
	}

	showsPrivileges := slices.Contains(r.rows.Columns, "Privileges")
	unknown := slices.Clone(db.wanted.Names)
	for _, shown := range db.shown {
		hasName := func(name string) bool { return strings.EqualFold(name, shown.Name) }
		invisible := shown.isInvisible()
		isNamed := slices.ContainsFunc(db.wanted.Names, hasName)
		isNeededKey := db.wanted.Key && shown.Key == "PRI"
		name := sqldb.MySQL.Quote(shown.Name)

		switch {
		case invisible && (db.wanted.Invisible || isNamed || isNeededKey):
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
