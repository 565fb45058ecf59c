package mysql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Besides its labels, an ENUM has an empty value, which a lenient session stores in place of an
// invalid label. A strict session cannot write that value. A statement that copies it therefore
// runs in lenient mode, and any other warning counts as the error that it would have been.
const (
	lenientMode = "NO_AUTO_VALUE_ON_ZERO,NO_ENGINE_SUBSTITUTION,ALLOW_INVALID_DATES"
	strictMode  = "STRICT_ALL_TABLES," + lenientMode

	// The server's numbers for warnings.
	dataTruncated    = 1265
	deprecatedSyntax = 1287
)

// lacksEmptyLabel reports whether the column is an ENUM in which an empty string can only mean the
// empty value. It is false if the catalog shows ? in a label, as it does for an emoji. Only the
// server can validate such labels, and in lenient mode it would store invalid ones as the empty
// value too.
func (c *column) lacksEmptyLabel() bool {
	return c.base == "enum" && !slices.Contains(c.labels, "") && !strings.Contains(c.declared, "?")
}

// emptyEnums returns the names of the ENUM columns to which any of ops gives the empty value.
func (t *table) emptyEnums(ops []upsert.Op) (names []string) {
	find := func(columns []*column, tuple func(upsert.Op) upsert.Tuple) {
		for i, c := range columns {
			isEmpty := func(op upsert.Op) bool {
				value := tuple(op).Field(i)
				return value != nil && len(value) == 0
			}
			if c.lacksEmptyLabel() && slices.ContainsFunc(ops, isEmpty) {
				names = append(names, c.name)
			}
		}
	}

	find(t.key, func(op upsert.Op) upsert.Tuple { return op.Key })
	find(t.values, func(op upsert.Op) upsert.Tuple { return op.Values })
	return names
}

// leniently calls execute, which runs one statement of a transaction, and lets that statement write
// the empty value to the columns named in enums. It restores strict mode afterwards.
func leniently(ctx context.Context, on session, enums []string, execute func() error) (err error) {
	if len(enums) == 0 {
		return execute()
	}

	defer func() {
		_, restoreErr := on.ExecContext(context.WithoutCancel(ctx), "SET sql_mode = '"+strictMode+"'")
		err = errors.Join(err, restoreErr)
	}()
	if _, err := on.ExecContext(ctx, "SET sql_mode = '"+lenientMode+"', max_error_count = 65535"); err != nil {
		return err
	}
	if err := execute(); err != nil {
		return err
	}

	// Turn the first unexpected warning into a data error (SQLSTATE 22000).
	warnings, err := on.QueryContext(ctx, "SHOW WARNINGS")
	if err != nil {
		return err
	}
	return visitRows(warnings, func(row [][]byte) error {
		level := string(row[0])
		code := integer(string(row[1]))
		message := string(row[2])

		isNamed := func(column string) bool { return strings.Contains(message, "'"+column+"'") }
		isEmptyValue := code == dataTruncated && slices.ContainsFunc(enums, isNamed)
		if isEmptyValue || level == "Note" || code == deprecatedSyntax {
			return nil
		}
		return &mysql.MySQLError{Number: uint16(code), SQLState: [5]byte([]byte("22000")), Message: message}
	})
}
