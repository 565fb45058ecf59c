package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// keyedTable implements upsert.SQLTable: it builds and runs the statements that read and write rows
// by key. A batch of operations is bound as one array per column, which needs no temporary table
// and no session state.
//
// In the statements, t is the table and b is the batch. A statement's width is the number of
// leading arrays that it takes as parameters.
type keyedTable struct {
	store
	key             []keyColumn
	written         []column // the key, then the values
	arrays          []array  // one for each written column, and then for the old key in Op.From
	traits          upsert.Traits
	avoidsConflicts bool // update first, since ON CONFLICT would fail or use up a sequence value
	rowSecurity     bool // row-level security applies to this role
	keepsIdentical  bool // do not update a row that already has the values; see KeepIdenticalRows

	scanLimit string // see LimitScans
}

// Table implements upsert.Store. It prepares for operations on the named key and value columns.
func (s store) Table(ctx context.Context, names upsert.Columns) (upsert.Table, error) {
	written, err := s.match(ctx, s.lookup, names.All())
	if err != nil {
		return nil, dbconn.Refuse(err)
	}
	t, err := s.keyedTable(ctx, names, written)
	if err != nil {
		return nil, dbconn.Refuse(err)
	}
	return t, dbconn.Refuse(t.examine(ctx))
}

// keyedTable looks up the key's unique index. written has the table's column for each of the names.
// The result can build statements, but must be examined before it writes.
func (s store) keyedTable(ctx context.Context, names upsert.Columns, written []column) (*keyedTable, error) {
	key, err := s.uniqueKey(ctx, s.lookup, written[:len(names.Key)])
	if err != nil {
		return nil, err
	}

	t := &keyedTable{store: s, key: key, written: written}
	for _, c := range slices.Concat(written, written[:len(key)]) {
		t.arrays = append(t.arrays, newArray(c))
	}
	t.traits.Version, err = t.Version(names)
	return t, err
}

// Release implements upsert.Releaser. It frees the buffers, which would add up over many tables.
func (t *keyedTable) Release() {
	for i := range t.arrays {
		t.arrays[i].data = nil
	}
}

// ExactKeys reports whether keys are equal only if their texts are, so that the client can compare
// them.
func (t *keyedTable) ExactKeys() bool {
	return !slices.ContainsFunc(t.key, func(k keyColumn) bool { return !k.exact })
}

// bind fills the first width arrays with the values of ops. It reports false if an array had to
// change to text for a value that only the server can parse. The call must then be repeated.
func (t *keyedTable) bind(ops []upsert.Op, width int) bool {
	for i := range width {
		t.arrays[i].start(len(ops))
	}

	for _, op := range ops {
		var value []byte
		rest := op.Key
		for i := range width {
			if i == len(t.written) {
				rest = op.From
			} else if i == len(t.key) {
				rest = op.Values
			}

			value, rest = rest.Next()
			if ok := t.arrays[i].add(value); !ok {
				return false
			}
		}
	}
	return true
}

// statement returns a statement whose parameters are the first width columns of ops. It is valid
// until other operations are bound.
func (t *keyedTable) statement(sql string, ops []upsert.Op, width int) statement {
	for !t.bind(ops, width) { // each failure turns one array into text
	}
	return statement{sql, t.arrays[:width]}
}

// start sends such a statement. The caller must close the result.
func (t *keyedTable) start(ctx context.Context, conn *pgconn.PgConn, sql string, ops []upsert.Op, width int) *pgconn.ResultReader {
	values, types := parameters(t.statement(sql, ops, width).arrays)
	return conn.ExecParams(ctx, sql, values, types, []int16{binaryFormat}, nil)
}

// askAbout runs such a statement, which must modify nothing, in a transaction of its own. It does
// not wait for other tables, because ops can be large.
func (t *keyedTable) askAbout(ctx context.Context, sql string, ops []upsert.Op, width int) (dbconn.Result, error) {
	return t.ask(batch.Alone(ctx), statement{sql: standardInput}, statement{sql: exactOutput}, t.statement(sql, ops, width))
}

// execute runs a statement on the first width columns of ops, and visits the resulting rows unless
// visit is nil.
func (t *keyedTable) execute(ctx context.Context, conn *pgconn.PgConn, sql string, ops []upsert.Op, width int, visit func(row [][]byte) error) (err error) {
	result := t.start(ctx, conn, sql, ops, width)
	for visit != nil && err == nil && result.NextRow() {
		err = visit(result.Values())
	}

	_, closed := result.Close()
	return cmp.Or(err, dbconn.Classify(closed))
}

// batch returns the FROM item b, which turns the array parameters into rows with the columns c0,
// c1, ... and, if numbered, the position n from 0. The subqueries hide its size from the planner,
// which would otherwise scan the table for every batch.
func (t *keyedTable) batch(width int, numbered bool) string {
	list := upsert.Join(t.arrays[:width], ", ", func(i int, _ array) string {
		return fmt.Sprintf("unnest((SELECT $%d)) c%d", i+1, i)
	})
	if numbered {
		list += ", generate_series(0, cardinality((SELECT $1)) - 1) n"
	}
	return "(SELECT " + list + ") b"
}

// typed returns the batch's ith column, cast to the type of c. It leaves a modifier such as a
// length to the assignment, because a cast would truncate silently.
func typed(i int, c column) string { return fmt.Sprintf("b.c%d::%s", i, c.unmodified) }

// typedKey returns the batch's ith column with the type and collation of a key column.
func typedKey(i int, k keyColumn) string { return typed(i, k.column) + k.collate }

// storedKey returns a key column of the table t. The unused index lets upsert.Join call it.
func storedKey(_ int, k keyColumn) string { return "t." + dbconn.QuotePostgres(k.name) }

// sameKey returns the condition that joins the table and the batch by their keys.
func (t *keyedTable) sameKey() string {
	return upsert.Join(t.key, " AND ", func(i int, k keyColumn) string { return storedKey(i, k) + " = " + typedKey(i, k) })
}

// deleteSQL returns the statement that deletes the batch's keys, or all rows if the table has no
// key.
func (t *keyedTable) deleteSQL() string {
	if len(t.key) == 0 {
		return "DELETE FROM " + t.name
	}
	return "DELETE FROM " + t.name + " t USING " + t.batch(len(t.key), false) + " WHERE " + t.sameKey()
}

// updated returns the indexes in t.written of the columns that an update sets. They include key
// columns whose equal values can be spelled differently, such as 1.0 and 1.00, so that the last
// spelling is stored. They exclude columns that are GENERATED ALWAYS AS IDENTITY.
func (t *keyedTable) updated() (indexes []int) {
	for i, c := range t.written {
		if !c.alwaysIdentity && (i >= len(t.key) || !t.key[i].exact) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// assignments returns a SET list for the written columns with the given indexes. value supplies
// each expression.
func (t *keyedTable) assignments(indexes []int, value func(int, column) string) string {
	return upsert.Join(indexes, ", ", func(_, i int) string {
		return dbconn.QuotePostgres(t.written[i].name) + " = " + value(i, t.written[i])
	})
}

// notNewer returns the condition that the stored row's version column is not above the expression
// version. NULL is the lowest version.
func (t *keyedTable) notNewer(version string) string {
	stored := "t." + dbconn.QuotePostgres(t.written[len(t.key)+t.traits.Version-1].name)
	return "coalesce(" + stored + " <= " + version + ", " + stored + " IS NULL)"
}

// updateGuard returns keyword and the condition under which an existing row is updated, or "" if it
// always is.
func (t *keyedTable) updateGuard(keyword string, value func(int, column) string) string {
	var conditions []string
	if t.keepsIdentical {
		conditions = append(conditions, t.differs(value))
	}

	// Protect a newer row that another writer has inserted since the versions were compared.
	if t.traits.Version != 0 {
		i := len(t.key) + t.traits.Version - 1
		conditions = append(conditions, t.notNewer(value(i, t.written[i])))
	}

	if conditions == nil {
		return ""
	}
	return keyword + strings.Join(conditions, " AND ")
}

// upsertSQL returns the statement that inserts the batch's rows, and updates those whose keys
// exist. Without a key, it only inserts.
func (t *keyedTable) upsertSQL() string {
	insert := fmt.Sprintf("INSERT INTO %s AS t (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s", t.name, columnList(t.written),
		upsert.Join(t.written, ", ", typed), t.batch(len(t.written), false))
	if len(t.key) == 0 {
		return insert
	}

	excluded := func(_ int, c column) string { return "excluded." + dbconn.QuotePostgres(c.name) }
	action := "NOTHING"
	if updated := t.updated(); len(updated) > 0 {
		action = "UPDATE SET " + t.assignments(updated, excluded) + t.updateGuard(" WHERE ", excluded)
	}
	return fmt.Sprintf("%s ON CONFLICT (%s) DO %s", insert, columnList(t.written[:len(t.key)]), action)
}

// updateSQL returns a statement that updates the existing rows and yields their positions in the
// batch. If there is no column to set, the statement only selects the positions.
func (t *keyedTable) updateSQL() string {
	rows := t.batch(len(t.written), true) + " WHERE " + t.sameKey()
	existing := "SELECT b.n FROM " + t.name + " t, " + rows
	if len(t.updated()) == 0 {
		return existing
	}

	update := "UPDATE " + t.name + " t SET " + t.assignments(t.updated(), typed) + " FROM " + rows + t.updateGuard(" AND ", typed)
	if t.keepsIdentical { // RETURNING would omit the identical rows
		return "WITH updated AS (" + update + ") " + existing
	}
	return update + " RETURNING b.n"
}

// moveSQL returns a statement for rows whose key changes. It finds each row by its old key, sets
// the new key and values, and yields the row's position in the batch.
func (t *keyedTable) moveSQL() string {
	indexes := t.updated()
	for i := range t.key {
		if !slices.Contains(indexes, i) {
			indexes = append(indexes, i)
		}
	}

	hasOldKey := upsert.Join(t.key, " AND ", func(i int, k keyColumn) string {
		return storedKey(i, k) + " = " + typedKey(len(t.written)+i, k)
	})
	return "UPDATE " + t.name + " t SET " + t.assignments(indexes, typed) + " FROM " + t.batch(len(t.arrays), true) +
		" WHERE " + hasOldKey + " RETURNING b.n"
}

// Apply writes a batch in one transaction, and adds a hint to the error of a timeout.
func (t *keyedTable) Apply(ctx context.Context, b upsert.Batch) error {
	switch err := upsert.Apply(ctx, t, b); {
	case sqlState(err) == lockNotAvailable:
		return fmt.Errorf("%w%s", err, t.blockers(ctx))
	case errors.Is(err, context.DeadlineExceeded):
		return advice.Errorf("%w; if the table is slow to write, lower %s", err, advice.ConnectorKey("postgres", "batch_rows"))
	default:
		return err
	}
}

// isRejection reports whether an error is about the rows or the table, so that a retry cannot help.
func isRejection(e *pgconn.PgError) bool {
	// These classes are the transaction's state (such as read-only), the login and a missing
	// database.
	isAboutSession := hasClass(e, "25", "28", "3D")
	if dbconn.Permanent(e) && !isAboutSession {
		return true
	}

	// These are violated constraints, exceeded limits and exceptions in triggers.
	return hasClass(e, "23", "54", "P0") || badHstore(e)
}

// hasClass reports whether an error's SQLSTATE is in one of the classes, which are its first two
// characters.
func hasClass(e *pgconn.PgError, classes ...string) bool {
	return slices.ContainsFunc(classes, func(class string) bool { return strings.HasPrefix(e.Code, class) })
}

// exactOutput makes the server print keys in a form that reads back as the same value.
const exactOutput = "SELECT set_config('datestyle', 'ISO', true), set_config('extra_float_digits', '3', true), set_config('jit', 'off', true)"

// asText returns SQL for the text of a value of the column's type. A cast would drop the trailing spaces of a bpchar.
func (c column) asText(value string) string {
	if c.base == "bpchar" && !c.array {
		return "textin(bpcharout(" + value + "))"
	}
	return value + "::text"
}

// Lookup calls found for each operation whose key exists, with its index in ops, the key as it is
// stored, and whether the row already has the operation's values.
func (t *keyedTable) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	// Deletes need only the key. Values are compared as text, because types such as json have no
	// equality.
	width := len(t.key)
	same := "true"
	if slices.ContainsFunc(ops, func(op upsert.Op) bool { return !op.Delete }) {
		for ; width < len(t.written); width++ {
			c := t.written[width]
			stored, wanted := "t."+dbconn.QuotePostgres(c.name), fmt.Sprintf("b.c%d", width)
			same += fmt.Sprintf(` AND CASE WHEN %s IS NULL THEN %s IS NULL ELSE %s = %s COLLATE "C" END`,
				wanted, stored, c.asText(stored), c.asText(wanted+"::"+c.declared))
		}
	}
	sql := "SELECT b.n, " + same + ", " + upsert.Join(t.key, ", ", storedKey) +
		" FROM " + t.batch(width, true) + " JOIN " + t.name + " t ON " + t.sameKey()

	result, err := t.askAbout(ctx, sql, ops, width)
	var key upsert.Tuple
	for _, row := range result.Rows {
		position, isSame, stored := row[0], row[1], row[2:]
		key = key[:0]
		for _, value := range stored {
			key = key.Append([]byte(value))
		}
		found(int(dbconn.Integer(position)), key, isSame == "t")
	}
	return err
}

// Scan visits every key of the table that contains no NULL. A key is valid only during its visit.
func (t *keyedTable) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	columns := upsert.Join(t.key, ", ", storedKey)
	var key upsert.Tuple
	return t.scan(ctx, "SELECT "+columns+t.scannedRows(), func(row [][]byte) error {
		key = key[:0].Append(row...)
		return visit(key)
	})
}

// ScanReferences visits the keys of each pair of the table's rows that a chain of foreign keys
// connects.
func (t *keyedTable) ScanReferences(ctx context.Context, chain upsert.Chain, visit func(child, parent upsert.Tuple) error) error {
	columns := upsert.Join(t.key, ", ", func(_ int, k keyColumn) string { return "c." + dbconn.QuotePostgres(k.name) })
	var child, parent upsert.Tuple
	sql := "SELECT " + columns + ", " + upsert.Join(t.key, ", ", storedKey) + chain.From()
	return dbconn.Refuse(t.scan(ctx, sql, func(row [][]byte) error {
		child = child[:0].Append(row[:len(t.key)]...)
		parent = parent[:0].Append(row[len(t.key):]...)
		return visit(child, parent)
	}))
}

// scan runs a query without parameters in a transaction of its own, and visits its rows.
func (t *keyedTable) scan(ctx context.Context, sql string, visit func(row [][]byte) error) error {
	// A scan lasts too long to count against the pool's limit on short requests.
	conn, err := t.acquire(ctx)
	if err != nil {
		return err
	}
	defer t.release(conn)

	if err := t.begin(ctx, conn, exactOutput); err != nil {
		return err
	}
	return t.noteLockTimeout(ctx, t.execute(ctx, conn, sql, nil, 0, visit))
}
