package dbconn

import (
	"context"
	"database/sql/driver"
	"fmt"
	"io"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
)

// QueryUnprepared runs a statement without parameters on a driver's connection.
func QueryUnprepared(ctx context.Context, conn driver.Conn, statement string) (Result, error) {
	rows, err := conn.(driver.QueryerContext).QueryContext(ctx, statement, nil)
	if err != nil {
		return Result{}, Classify(err)
	}
	defer rows.Close()
	return ReadRows(rows)
}

// ReadRows returns the rest of a driver's result as text.
func ReadRows(rows driver.Rows) (Result, error) {
	result := Result{Columns: rows.Columns()}
	values := make([]driver.Value, len(result.Columns))
	for {
		if err := rows.Next(values); err == io.EOF {
			return result, nil
		} else if err != nil {
			return Result{}, Classify(err)
		}
		var row []string
		for _, v := range values {
			row = append(row, string(AppendValue(nil, v)))
		}
		result.Rows = append(result.Rows, row)
	}
}

// AppendValue appends the exact text of a driver value, or nothing for NULL.
func AppendValue(text []byte, value driver.Value) []byte {
	switch v := value.(type) {
	case nil:
		return text
	case []byte:
		return append(text, v...)
	case string:
		return append(text, v...)
	case int64:
		return strconv.AppendInt(text, v, 10)
	case float32:
		return columnar.AppendFloat32(text, v)
	case float64:
		return columnar.AppendFloat64(text, v)
	}
	return fmt.Append(text, value)
}
