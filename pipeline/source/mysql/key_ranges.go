package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// keyPart is a row of SHOW KEYS.
type keyPart struct {
	Index     string `db:"Key_name"`
	Column    string `db:"Column_name"`
	Direction string `db:"Collation"` // A or D; empty if the index has no order
	Prefix    string `db:"Sub_part"`  // empty if the index has the whole value
}

// Define implements sqldb.Keyed.
func (db *database) Define(ctx context.Context, r sqldb.Relation) (sqldb.Definition, error) {
	shown, err := db.queryInScript(ctx, showKeys(r))
	return db.defineBy(r, reply{rows: shown, err: err})
}

func showKeys(r sqldb.Relation) string { return "SHOW KEYS FROM " + r.Table }

// defineBy is Define, given the reply to showKeys.
func (db *database) defineBy(r sqldb.Relation, keys reply) (sqldb.Definition, error) {
	// A user with privileges on single columns may be unable to see the key.
	parts, err := dbconn.CollectSubset[keyPart](keys.rows, keys.err)
	if err != nil && !isDenied(err) {
		return sqldb.Definition{}, err
	}
	parts = slices.DeleteFunc(parts, func(p keyPart) bool { return p.Index != "PRIMARY" })

	defined := sqldb.Definition{Scope: r, Facts: fmt.Sprintf("%q", parts)}
	defined.Storage = func(ctx context.Context) ([]string, error) { return db.storage(ctx, r) }
	for _, c := range db.shown {
		defined.Facts += fmt.Sprintf(" %q %q %q", c.Name, c.Type, c.Collation)
	}

	for _, part := range parts {
		// Without the index's order, finding each boundary would sort the table.
		isOrdered := part.Prefix == "" && part.Direction != "" && part.Direction == parts[0].Direction
		shown, exists := db.shownAs(part.Column)
		if !isOrdered || !exists {
			break
		}

		column, usable := db.keyColumn(shown)
		if !usable || db.local[part.Column] { // local time repeats an hour each year
			break
		}
		defined.Key = append(defined.Key, column)
	}
	return defined, nil
}

// fromHex is a parameter whose bytes are given in hexadecimal.
const fromHex = "UNHEX(?)"

// keyColumn returns the expressions that make a column's values boundaries. A parameter needs the
// column's own type: the server compares a number with text as two floats, and two texts by the
// session's character set. ENUM is among the unusable types, since it sorts by number and compares by
// label.
func (db *database) keyColumn(c shownColumn) (_ sqldb.KeyColumn, usable bool) {
	name := sqldb.MySQL.Quote(c.Name)
	column := sqldb.KeyColumn{Name: c.Name, Text: "CAST(" + name + " AS CHAR)", Value: "?"}

	// Without CONCAT, MySQL would first convert the parameter to a type of its choice, such as a
	// signed integer.
	sized, modifiers, _ := strings.Cut(c.Type, " ") // such as "decimal(9,2)" and "unsigned"
	base, _, _ := strings.Cut(sized, "(")
	switch base {
	case "tinyint", "smallint", "mediumint", "int", "bigint":
		column.Value = "CAST(CONCAT(?) AS SIGNED)"
		if strings.Contains(modifiers, "unsigned") {
			column.Value = "CAST(CONCAT(?) AS UNSIGNED)"
		}
	case "decimal":
		column.Value = "CAST(CONCAT(?) AS " + sized + ")"
	case "binary", "varbinary":
		column.Text = "HEX(" + name + ")"
		column.Value = fromHex
	case "char", "varchar":
		charset, _, _ := strings.Cut(c.Collation, "_")
		column.Text = "HEX(" + name + ")"
		column.Value = fmt.Sprintf("CONVERT(%s USING %s) COLLATE %s", fromHex, sqldb.MySQL.Quote(charset), sqldb.MySQL.Quote(c.Collation))
	case "date", "datetime", "timestamp":
		// A table can hold dates such as 0000-00-00 and 2026-02-30, which a comparison may not accept.
		column.Valid = fmt.Sprintf("YEAR(%[1]s) > 0 AND DAY(%[1]s) BETWEEN 1 AND DAY(LAST_DAY(%[1]s))", name)
	case "uuid":
	default:
		return column, false
	}
	return column, true
}

// NewSession implements sqldb.Keyed.
func (db *database) NewSession() sqldb.Keyed {
	newConn := func() *sqldb.Conn { return &sqldb.Conn{Connect: db.Connect} }
	return &database{Conn: newConn(), locks: newSnapshotLocks(newConn), zone: db.zone, packs: db.packs}
}

// UsePlan implements sqldb.Keyed.
func (db *database) UsePlan(p plan.Plan) { db.wanted = sqldb.WantedBy(p) }
