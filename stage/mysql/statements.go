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

// operation is a kind of statement on several rows.
//
// Under a collation that is not exact, one key has several spellings, such as "a" and "A". An
// update can then either keep the stored spelling or write the new one.
type operation int

const (
	upsertRows   operation = iota // inserts or updates in one statement; only inserts if there is no key
	insertRows                    // inserts without a conflict clause
	updateRows                    // updates the values, and gives the key its latest spelling
	updateValues                  // updates the values, and keeps the key's stored spelling
	moveRows                      // updates the values, and changes the key from Op.From to Op.Key
	deleteRows                    // deletes by key
	readRows                      // returns the row of each existing key
	lookUpRows                    // returns the position of each existing key, and its row
	probeRows                     // returns the position of each existing key, and whether its row is newer
	lockRows                      // returns the same as probeRows, and locks the rows
	identifyRows                  // returns, for each key, bytes that are the same for all its spellings
)

// keysPerCondition limits the keys of a WHERE clause. With many more, the optimizer may scan the table.
const keysPerCondition = 256

// maxRows limits the rows of a statement. The cost of an update grows with the square of its rows.
var maxRows = [...]int{upsertRows: 1024, insertRows: 1024, updateRows: 64, updateValues: 64, moveRows: 64, deleteRows: keysPerCondition,
	readRows: 8 * keysPerCondition, lookUpRows: 32, probeRows: 64, lockRows: 64, identifyRows: 256}

// maxParameters is the protocol's limit on the placeholders of a prepared statement.
const maxParameters = 65535

// nameList returns the names quoted, and separated by commas.
func nameList(names []string) string {
	return upsert.Join(names, ", ", func(_ int, name string) string { return quoteName(name) })
}

// columnList returns the quoted names of the columns, separated by commas.
func columnList(columns []*column) string {
	return upsert.Join(columns, ", ", func(_ int, c *column) string { return quoteName(c.name) })
}

// outputList returns the select list that reads the columns in full precision.
func outputList(columns []*column) string {
	return upsert.Join(columns, ", ", func(_ int, c *column) string { return c.output() })
}

// repeat joins n copies of text with a separator. n must be at least 1.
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

// statement returns the SQL of an operation on the given number of rows. addRowArguments and
// addUpdateArguments supply its parameters, and must agree with it on their order.
func (t *table) statement(op operation, rows int) string {
	all := slices.Concat(t.key, t.values)
	sameKey := upsert.Join(t.key, " AND ", func(_ int, c *column) string { return quoteName(c.name) + " = " + c.operand() })

	// anyKey selects the rows of n keys. A key of one column uses IN, unless it is a TIME: MySQL compares
	// a TIME with a list as text, and casting the parameters misses some values too.
	anyKey := func(n int) string {
		if len(t.key) == 1 && t.key[0].kind != columnar.Time {
			return columnList(t.key) + " IN (" + repeat(t.key[0].operand(), ",", n) + ")"
		}
		return repeat(sameKey, " OR ", n)
	}

	// each joins one SELECT per row. The first verb of format receives the row's position, so that a
	// result can be matched with its row.
	each := func(format string, args ...any) string {
		return upsert.Join(make([]bool, rows), " UNION ALL ", func(i int, _ bool) string {
			return fmt.Sprintf(format, append([]any{i}, args...)...)
		})
	}

	switch op {
	case readRows:
		var selects []string
		for left := rows; left > 0; left -= keysPerCondition {
			selects = append(selects, "SELECT "+outputList(all)+" FROM "+t.name+" WHERE "+anyKey(min(left, keysPerCondition)))
		}
		return strings.Join(selects, " UNION ALL ")
	case lookUpRows:
		return each("SELECT %d, %s FROM %s WHERE %s", outputList(all), t.name, sameKey)
	case probeRows, lockRows:
		lock := ""
		if op == lockRows {
			lock = " FOR UPDATE"
		}

		// A stored row is newer if its version column has a higher value. NULL is the lowest.
		newer := "0"
		if v := t.traits.Version; v != 0 {
			version := t.values[v-1]
			newer = fmt.Sprintf("%s IS NOT NULL AND coalesce(%[1]s > %s, 1)", quoteName(version.name), version.operand())
		}
		return each("(SELECT %d, %s FROM %s WHERE %s%s)", newer, t.name, sameKey, lock)
	case identifyRows:
		return "SELECT " + repeat(upsert.Join(t.key, ", ", func(_ int, c *column) string { return c.identity() }), ", ", rows)
	case deleteRows:
		return "DELETE FROM " + t.name + " WHERE " + anyKey(rows)
	case updateRows, updateValues, moveRows:
		assignments := upsert.Join(t.assigned(op), ", ", func(_ int, c *column) string {
			if rows == 1 {
				return quoteName(c.name) + " = ?"
			}
			return quoteName(c.name) + " = CASE " + repeat("WHEN "+sameKey+" THEN ?", " ", rows) + " END"
		})
		return "UPDATE " + t.name + " SET " + assignments + " WHERE " + anyKey(rows)
	}

	// The remaining operations are insertRows and upsertRows.
	row := "(" + strings.TrimSuffix(strings.Repeat("?,", len(all)), ",") + ")"
	insert := "INSERT INTO " + t.name + " (" + columnList(all) + ") VALUES " + repeat(row, ",", rows)
	if len(t.key) == 0 || op == insertRows {
		return insert
	}

	// On a conflict, assign the key too if it has several spellings, or if there is no other column.
	if t.ExactKeys() && len(t.values) > 0 {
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

	// WEIGHT_STRING returns the bytes by which a collation compares. Trailing spaces are trimmed
	// first if the collation ignores them, which shows in an empty string being equal to a space.
	return fmt.Sprintf("WEIGHT_STRING(IF(%s = ' ', RTRIM(%s), %[2]s))", text("''"), text("?"))
}

// statementRows returns how many of ops the next statement takes, within the limits on rows,
// parameters and bytes. ops must not be empty.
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
			// Once the first key column is assigned, the CASE of the next would not find the row.
			limit = 1
		}
	}

	parameters := max(1, keyCopies*len(t.key)+len(t.values)) // per row
	limit = min(len(ops), limit, max(1, maxParameters/parameters))

	// Take rows while the request fits into a packet, but always take the first.
	const parameterOverhead = 12 // bytes
	size := packetOverhead
	for ; n < limit; n++ {
		size += keyCopies*(len(ops[n].Key)+len(ops[n].From)) + len(ops[n].Values) + parameterOverhead*parameters
		if size > t.maxPacket && n > 0 {
			break
		}
	}

	// A table's first statements fit exactly, so that a small write takes only one. Later ones have a
	// power of two, so that a long run prepares few different statements.
	const exactStatements = 4
	if n == len(ops) && t.prepared.count(t) < exactStatements {
		return n
	}
	return 1 << (bits.Len(uint(n)) - 1)
}

// addArguments appends to t.args one value for each of the columns.
func (t *table) addArguments(columns []*column, values upsert.Tuple) {
	for i, value := range values.All() {
		t.args = append(t.args, columns[i].argument(value))
	}
}

// addUpdateArguments appends the parameters of an UPDATE to t.args. They go column by column, with
// a key and a value for each row's "WHEN key THEN value", and end with the keys of the WHERE
// clause. The statement for a single row has no CASE.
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

// addRowArguments appends one row's parameters to t.args, for any operation but an UPDATE.
func (t *table) addRowArguments(op operation, row upsert.Op) {
	// A probe compares the version in its select list, which precedes the key.
	if v := t.traits.Version; v != 0 && (op == probeRows || op == lockRows) {
		t.args = append(t.args, t.values[v-1].argument(row.Values.Field(v-1)))
	}

	for i, value := range row.Key.All() {
		t.args = append(t.args, t.key[i].argument(value))
		if op == identifyRows && t.key[i].collation != "" {
			t.args = append(t.args, value) // column.identity uses the value twice
		}
	}

	if op == upsertRows || op == insertRows {
		t.addArguments(t.values, row.Values)
	}
}

// bindArguments puts the arguments of the next statement in t.args, and returns how many of ops it takes.
func (t *table) bindArguments(op operation, ops []upsert.Op) int {
	n := t.statementRows(op, ops)
	t.args = t.args[:0]
	if op == updateRows || op == updateValues || op == moveRows {
		t.addUpdateArguments(op, ops[:n])
	} else {
		for _, row := range ops[:n] {
			t.addRowArguments(op, row)
		}
	}
	return n
}

// bind returns the prepared statement for the first n of ops, and puts their arguments in t.args.
// It caches the statements, so the caller must not close them.
func (t *table) bind(ctx context.Context, op operation, ops []upsert.Op) (statement *sql.Stmt, n int, err error) {
	n = t.bindArguments(op, ops)
	statement, err = t.prepared.get(ctx, t, shape{op, n})
	return statement, n, err
}
