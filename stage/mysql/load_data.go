package mysql

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// MariaDB reads rows from LOAD DATA LOCAL in little more than half the time of INSERT. But that statement
// only warns about a row that it skips or changes. After any warning it is therefore undone, and INSERT
// stores the rows or names the fault.
//
// MySQL disables the statement by default, and some servers that pass for MySQL commit in the middle of it.
const (
	minLoadedRows = 256  // fewer do not repay the additional round trips
	maxLoadedRows = 8192 // Galera may commit after every 10,000 rows of one statement
)

// loadedTypes are those that read a value from a line of UTF-8 just as they read its parameter.
var loadedTypes = []string{"tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "double", "date", "time", "datetime", "timestamp",
	"char", "varchar", "tinytext", "text", "mediumtext", "longtext", "enum", "set", "uuid"}

// mayLoadData reports whether loadData is worth trying for some rows.
func (t *table) mayLoadData(ops []upsert.Op) bool {
	if !t.mariaDB || len(t.key) > 0 || len(ops) < minLoadedRows || t.loadDataFailed.Load() {
		return false
	}

	needsParameter := func(c *column) bool { return !slices.Contains(loadedTypes, c.base) }
	return !slices.ContainsFunc(t.values, needsParameter) && t.emptyEnums(ops) == nil
}

// loadData inserts rows that have no key. Once LOAD DATA has failed, as where the server has local_infile
// off, the pool does not try it again.
func (x transaction) loadData(ctx context.Context, ops []upsert.Op) error {
	if err := x.Exec(ctx, "SAVEPOINT load_data"); err != nil {
		return err
	}

	for rows := range slices.Chunk(ops, maxLoadedRows) {
		err := x.loadLines(ctx, rows)
		if err == nil {
			continue
		}

		x.loadDataFailed.Store(true)
		if !errors.Is(err, stage.ErrRejected) || x.Exec(ctx, "ROLLBACK TO SAVEPOINT load_data") != nil {
			return err
		}
		return classify(x.send(ctx, x.tx, insertRows, ops, nil))
	}
	return nil
}

// loadLines runs one LOAD DATA, and fails unless it has stored all rows without a warning.
func (x transaction) loadLines(ctx context.Context, ops []upsert.Op) error {
	defer x.supervise(ctx)()

	x.lines = appendLines(x.lines[:0], ops)
	name := rand.Text() // so that no other server can ask for these rows
	mysql.RegisterReaderHandler(name, func() io.Reader { return bytes.NewReader(x.lines) })
	defer mysql.DeregisterReaderHandler(name)

	var stored, warnings int
	statement := "LOAD DATA LOCAL INFILE 'Reader::" + name + "' INTO TABLE " + x.name + " CHARACTER SET utf8mb4 (" + columnList(x.values) + ")"
	err := x.tx.QueryRowContext(ctx, statement+"; SELECT ROW_COUNT(), @@warning_count").Scan(&stored, &warnings)
	if err == nil && (stored != len(ops) || warnings > 0) {
		return fmt.Errorf("%w: LOAD DATA stored %d of %d rows, with %d warnings", stage.ErrRejected, stored, len(ops), warnings)
	}
	return classify(err)
}

// lineEscapes has the letter that follows a backslash for each byte that needs one.
var lineEscapes = [256]byte{'\\': '\\', '\t': 't', '\n': 'n', 0: '0'}

// appendLines appends rows in the default format of LOAD DATA.
func appendLines(dst []byte, ops []upsert.Op) []byte {
	for _, op := range ops {
		for _, value := range op.Values.All() {
			if value == nil {
				dst = append(dst, `\N`...)
			}
			dst = append(upsert.AppendEscaped(dst, value, &lineEscapes), '\t')
		}
		dst[len(dst)-1] = '\n'
	}
	return dst
}
