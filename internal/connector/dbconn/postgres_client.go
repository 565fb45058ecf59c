package dbconn

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// Exec runs PostgreSQL statements, separated by semicolons, and discards their rows.
func Exec(ctx context.Context, conn *pgconn.PgConn, sql string) error {
	return Classify(conn.Exec(ctx, sql).Close())
}

// Query runs a PostgreSQL statement.
func Query(ctx context.Context, conn *pgconn.PgConn, sql string, args ...any) (Result, error) {
	return readResult(conn.ExecParams(ctx, sql, textParams(args), nil, nil, nil))
}

// QueryWith is Query after a statement that makes local settings, in the same transaction and round trip.
func QueryWith(ctx context.Context, conn *pgconn.PgConn, settings, sql string, args ...any) (Result, error) {
	var batch pgconn.Batch
	batch.ExecParams(settings, nil, nil, nil, nil)
	batch.ExecParams(sql, textParams(args), nil, nil, nil)
	return lastResult(conn.ExecBatch(ctx, &batch))
}

// QueryLast is Exec, but returns the result of the last statement.
func QueryLast(ctx context.Context, conn *pgconn.PgConn, sql string) (Result, error) {
	return lastResult(conn.Exec(ctx, sql))
}

func lastResult(reader *pgconn.MultiResultReader) (Result, error) {
	results, err := ReadUntilError(reader)
	if err != nil || len(results) == 0 {
		return Result{}, err
	}
	return results[len(results)-1], nil
}

// ReadUntilError returns the result of each statement before the first that fails, and closes the reader.
func ReadUntilError(reader *pgconn.MultiResultReader) ([]Result, error) {
	var results []Result
	for reader.NextResult() {
		result, err := readResult(reader.ResultReader())
		if err != nil {
			break // Close repeats it
		}
		results = append(results, result)
	}
	return results, Classify(reader.Close())
}

func textParams(args []any) [][]byte {
	params := make([][]byte, len(args))
	for i, arg := range args {
		params[i] = fmt.Append([]byte{}, arg)
	}
	return params
}

// readResult does not use the reader's Read, which omits the columns of a result without rows.
func readResult(reader *pgconn.ResultReader) (Result, error) {
	var result Result
	for _, field := range reader.FieldDescriptions() {
		result.Columns = append(result.Columns, field.Name)
	}
	for reader.NextRow() {
		row := make([]string, len(reader.Values()))
		for i, value := range reader.Values() {
			row[i] = string(value)
		}
		result.Rows = append(result.Rows, row)
	}
	if _, err := reader.Close(); err != nil {
		return Result{}, Classify(err)
	}
	return result, nil
}

// Integer converts an integer in a result of Query; NULL is 0.
func Integer(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// QuotePostgres quotes a PostgreSQL identifier.
func QuotePostgres(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// NumericModifier decodes the type modifier of PostgreSQL's numeric(precision, scale). The scale is
// an 11-bit signed integer, and may exceed the precision. The modifier of an unconstrained numeric,
// -1, gives a negative precision.
func NumericModifier(modifier int) (precision, scale int) {
	m := modifier - 4
	return m >> 16, (m&0x7ff ^ 0x400) - 0x400
}
