package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// MariaDB's JSON is an alias for a LONGTEXT with a binary collation and a check.

func (c shownColumn) mayBeJSON() bool { return c.Type == "longtext" && c.Collation == "utf8mb4_bin" }

// findJSON gives such columns the type json, in the open tables of a job that writes JSON text.
func findJSON(ctx context.Context, conn *sqldb.Conn, members []*sqldb.Member) error {
	var tables []*sqldb.Member
	var statements []string
	for _, m := range members {
		if db := m.DB.(*database); db.wanted.JSON && slices.ContainsFunc(db.shown, shownColumn.mayBeJSON) {
			tables = append(tables, m)
			statements = append(statements, "SHOW CREATE TABLE "+m.Relation.Table)
		}
	}

	return runScript(ctx, conn, statements, func(i int, r reply) error {
		if r.err != nil { // a grant on some columns does not show the definition
			return nil
		}

		definition := r.rows.Rows[0][1]
		for k, f := range tables[i].Fields {
			if strings.Contains(definition, " CHECK (json_valid("+sqldb.MySQL.Quote(f.Name)+"))") && f.Type.Kind == columnar.String {
				tables[i].Fields[k].Type = columnar.Type{Kind: columnar.JSON}
			}
		}
		return nil
	})
}
