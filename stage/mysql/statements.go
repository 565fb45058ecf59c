package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

type operation int

const (
	upsertRows   operation = iota // an append, if there is no key
	insertRows                    // without a conflict clause
	updateRows                    // a key takes its last spelling
	updateValues                  // a key keeps its spelling
	moveRows
	deleteRows
	lookUpRows
	probeRows // returns the position of each existing key, and whether its row is newer
	lockRows  // the same, and locks the rows
	identifyRows
)

// maxRows limits the rows of a statement. With many more keys, the optimizer may scan the table, and
// the cost of an update grows with the square of its rows.
var maxRows = [...]int{upsertRows: 1024, insertRows: 1024, updateRows: 64, updateValues: 64, moveRows: 64, deleteRows: 256,
	lookUpRows: 32, probeRows: 64, lockRows: 64, identifyRows: 256}

const maxParameters = 65535

func nameList(names []string) string {
	return upsert.Join(names, ", ", func(_ int, name string) string { return quoteName(name) })
}

func columnList(columns []*column) string {
	return upsert.Join(columns, ", ", func(_ int, c *column) string { return quoteName(c.name) })
}

func outputList(columns []*column) string {
	return upsert.Join(columns, ", ", func(_ int, c *column) string { return c.output() })
}

func repeat(text, separator string, n int) string { return strings.Repeat(text+separator, n-1) + text }

// assigned returns the columns that an update sets. The key comes last, because each assignment sees
// the earlier ones.
func (t *table) assigned(op operation) []*column {
	if op == moveRows {
		return slices.Concat(t.values, t.key)
	}
	if op != updateValues && !t.ExactKeys() { // the key takes its latest spelling
		return slices.Concat(t.values, t.key)
	}
	return t.values
}

func (t *table) statement(op operation, rows int) string {
	all := slices.Concat(t.key, t.values)
	sameKey := upsert.Join(t.key, " AND ", func(_ int, c *column) string { return quoteName(c.name) + " = " + c.operand() })
	anyKey := repeat(sameKey, " OR ", rows)
	// MySQL compares a TIME with a list as text, and casting the parameters misses some values too.
	if len(t.key) == 1 && t.key[0].kind != columnar.Time {
		anyKey = columnList(t.key) + " IN (" + repeat(t.key[0].operand(), ",", rows) + ")"
	}
	each := func(format string, args ...any) string {
		return upsert.Join(make([]bool, rows), " UNION ALL ", func(i int, _ bool) string {
			return fmt.Sprintf(format, append([]any{i}, args...)...)
		})
	}
	switch op {
	case lookUpRows:
		return each("SELECT %d, %s FROM %s WHERE %s", outputList(all), t.name, sameKey)
	case probeRows, lockRows:
		lock := ""
		if op == lockRows {
			lock = " FOR UPDATE"
		}
		newer := "0"
		if v := t.traits.Version; v != 0 {
			version := t.values[v-1]
			newer = fmt.Sprintf("%s IS NOT NULL AND coalesce(%[1]s > %s, 1)", quoteName(version.name), version.operand())
		}
		return each("(SELECT %d, %s FROM %s WHERE %s%s)", newer, t.name, sameKey, lock)
	case identifyRows:
		return "SELECT " + repeat(upsert.Join(t.key, ", ", func(_ int, c *column) string { return c.identity() }), ", ", rows)
	case deleteRows:
		return "DELETE FROM " + t.name + " WHERE " + anyKey
	case updateRows, updateValues, moveRows:
		assignments := upsert.Join(t.assigned(op), ", ", func(_ int, c *column) string {
			if rows == 1 {
				return quoteName(c.name) + " = ?"
			}
			return quoteName(c.name) + " = CASE " + repeat("WHEN "+sameKey+" THEN ?", " ", rows) + " END"
		})
		return "UPDATE " + t.name + " SET " + assignments + " WHERE " + anyKey
	}
	row := "(" + strings.TrimSuffix(strings.Repeat("?,", len(all)), ",") + ")"
	insert := "INSERT INTO " + t.name + " (" + columnList(all) + ") VALUES " + repeat(row, ",", rows)
	if len(t.key) == 0 || op == insertRows {
		return insert
	}
	if t.ExactKeys() && len(t.values) > 0 { // otherwise a key takes its last spelling
		all = t.values
	}
	// MariaDB lacks the row alias that replaces VALUES() in MySQL.
	return insert + " ON DUPLICATE KEY UPDATE " + upsert.Join(all, ", ", func(_ int, c *column) string {
		return quoteName(c.name) + " = VALUES(" + quoteName(c.name) + ")"
	})
}

// identity returns an expression that is the same for equal values of a key column. It has two
// parameters if the column has a collation.
func (c *column) identity() string {
	if c.collation == "" {
		return "CAST(? AS binary)"
	}
	text := func(value string) string {
		return "CONVERT(" + value + " USING " + quoteName(c.charset) + ") COLLATE " + quoteName(c.collation)
	}
	return fmt.Sprintf("WEIGHT_STRING(IF(%s = ' ', RTRIM(%s), %[2]s))", text("''"), text("?"))
}

// fit returns how many of ops the next statement takes. It is a power of two, so that few are prepared.
func (t *table) statementRows(op operation, ops []upsert.Op) (n int) {
	keyCopies := 1 // at most how often each row's key is sent
	limit := maxRows[op]
	switch op {
	case identifyRows:
		keyCopies = 2
		limit = max(1, limit/len(t.key))
	case updateRows, updateValues, moveRows:
		keyCopies = len(t.assigned(op)) + 2
		if op == moveRows && len(t.key) > 1 {
			limit = 1
		}
	}
	parameters := max(1, keyCopies*len(t.key)+len(t.values)) // per row
	limit = min(len(ops), limit, max(1, maxParameters/parameters))
	const parameterOverhead = 12 // bytes
	size := packetOverhead
	for ; n < limit; n++ {
		size += keyCopies*(len(ops[n].Key)+len(ops[n].From)) + len(ops[n].Values) + parameterOverhead*parameters
		if size > t.maxPacket && n > 0 {
			break
		}
	}
	return 1 << (bits.Len(uint(n)) - 1)
}

func (t *table) addArguments(columns []*column, values upsert.Tuple) {
	for i, value := range values.All() {
		t.args = append(t.args, columns[i].argument(value))
	}
}

func (t *table) addUpdateArguments(op operation, ops []upsert.Op) {
	keys := make([]upsert.Tuple, len(ops)) // the key under which each row is stored
	rest := make([]upsert.Tuple, len(ops)) // its fields that are not yet bound
	for i, row := range ops {
		keys[i] = row.Key
		rest[i] = slices.Concat(row.Values, row.Key)
		if op == moveRows {
			keys[i] = row.From
		}
	}
	for _, c := range t.assigned(op) {
		for i := range ops {
			if len(ops) > 1 {
				t.addArguments(t.key, keys[i])
			}
			var value []byte
			value, rest[i] = rest[i].Next()
			t.args = append(t.args, c.argument(value))
		}
	}
	for _, key := range keys {
		t.addArguments(t.key, key)
	}
}

func (t *table) addRowArguments(op operation, row upsert.Op) {
	if v := t.traits.Version; v != 0 && (op == probeRows || op == lockRows) {
		t.args = append(t.args, t.values[v-1].argument(row.Values.Field(v-1)))
	}
	for i, value := range row.Key.All() {
		t.args = append(t.args, t.key[i].argument(value))
		if op == identifyRows && t.key[i].collation != "" {
			t.args = append(t.args, value)
		}
	}
	if op == upsertRows || op == insertRows {
		t.addArguments(t.values, row.Values)
	}
}

// bind returns the statement for the first n of ops, and puts their arguments in t.args.
func (t *table) bind(ctx context.Context, op operation, ops []upsert.Op) (statement *sql.Stmt, n int, err error) {
	n = t.statementRows(op, ops)
	t.args = t.args[:0]
	if op == updateRows || op == updateValues || op == moveRows {
		t.addUpdateArguments(op, ops[:n])
	} else {
		for _, row := range ops[:n] {
			t.addRowArguments(op, row)
		}
	}
	shape := [2]int{int(op), n}
	statement = t.prepared[shape]
	if statement == nil {
		if statement, err = t.preparer.PrepareContext(ctx, t.statement(op, n)); err == nil {
			t.prepared[shape] = statement
		}
	}
	return statement, n, err
}
