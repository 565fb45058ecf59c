package mysql

import (
	"context"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// After a restart, MySQL loads a table's foreign keys when a session first opens it. Meanwhile, another
// session can change a parent without any effect on the children, and the log looks the same either way.
// So from a restart until the job has opened the tables itself, each action is confirmed at the source.

// noteRestart records that the actions of foreign keys are unreliable up to the place at which the
// job had opened all tables. MariaDB does not have this problem.
func (d *decoding) noteRestart() {
	if !d.log.server.isMariaDB() {
		d.to.UnreliableUntil = d.opened
	}
}

// hasChildren implements changerows.Cascades.HasChildren. It reports whether the source now has a
// row that refers through key to one of the parents. Each parent is given as its values of the key's
// columns.
func (d *decoding) hasChildren(ctx context.Context, key changerows.ForeignKey, parents [][][]byte) (bool, error) {
	var comparisons []string
	isBinary := make([]bool, len(key.Columns))
	for i, column := range key.Columns {
		operand := "?"
		isBinary[i] = strings.HasSuffix(baseType(d.showCreate[key.Child], column), "binary")
		if isBinary[i] {
			operand = fromHex
		}
		comparisons = append(comparisons, sqldb.MySQL.Quote(column)+" = "+operand)
	}

	var conditions, args []string
	for _, values := range parents {
		conditions = append(conditions, strings.Join(comparisons, " AND "))
		for i, value := range values {
			if isBinary[i] {
				value = hex.AppendEncode(nil, value)
			}
			args = append(args, string(value))
		}
	}

	// The job may hold the locks of a copy, so it does not queue behind a migration.
	const query = "SELECT /*+ SET_VAR(lock_wait_timeout = 1) */ 1 FROM %s WHERE %s LIMIT 1"
	statement := fmt.Sprintf(query, quoteTable(key.Child), strings.Join(conditions, " OR "))
	rows, err := d.log.control.Query(ctx, statement, args...)
	if errorNumber(err) == errLockTimeout {
		return false, tablename.Wrap(d.tableAt(key.Child).Table.Ref, changes.ErrInUse)
	}
	return !rows.Empty(), err
}
