package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// keyedTx implements upsert.Tx, a transaction that writes a table's rows by key. Its statements
// take a batch of operations as one array per column; width is the number of these arrays.
type keyedTx struct {
	*keyedTable
	conn *pgconn.PgConn
}

// Begin starts a transaction with deferred constraints. The caller must call Rollback, even after
// Commit.
func (t *keyedTable) Begin(ctx context.Context, _ bool) (upsert.Tx, error) {
	conn, err := t.beginDeferred(ctx)
	if err != nil {
		return nil, err
	}
	return keyedTx{t, conn}, nil
}

// beginDeferred acquires a connection and begins a transaction with deferred constraints. The
// caller must release the connection.
func (s store) beginDeferred(ctx context.Context) (*pgconn.PgConn, error) {
	conn, err := s.acquire(ctx)
	if err != nil {
		return nil, err
	}

	if err := s.begin(ctx, conn, deferConstraints, "SET LOCAL jit = off"); err != nil {
		s.release(conn)
		return nil, err
	}
	return conn, nil
}

// Rollback releases the connection, which rolls back the transaction if it is still open.
func (x keyedTx) Rollback() { x.release(x.conn) }

const notNullViolation = "23502"

// outcome classifies the error of a statement, which may be nil, and notes if it is a lock timeout.
func (x keyedTx) outcome(ctx context.Context, err error) error {
	return x.classify(x.noteLockTimeout(ctx, err))
}

// classify turns a server's error that a retry cannot fix into stage.ErrRejected, and wraps that in
// a stage.Violation if a row is at fault. Other errors, and nil, are unchanged.
func (x keyedTx) classify(err error) error {
	e, ok := errors.AsType[*pgconn.PgError](err)
	rejected := ok && (isRejection(e) || hasClass(e, "27")) // 27: a trigger has changed the same row
	if !rejected {
		return err
	}

	reason := printable(strings.TrimRight(e.Message+": "+e.Detail, ":. "))
	isColumnWritten := slices.ContainsFunc(x.written, func(c column) bool { return c.name == e.ColumnName })
	if e.Code == notNullViolation && e.TableName == x.bareName && !isColumnWritten {
		reason = upsert.Omitted(e.ColumnName)
	}

	err = fmt.Errorf("%w: %s", stage.ErrRejected, reason)
	if isRowError(e) || hasClass(e, "21", "27") { // 21: for example, a row is affected twice
		return &stage.Violation{Err: err}
	}
	return err
}

// query runs a statement on ops, visits its rows unless visit is nil, and classifies its error.
func (x keyedTx) query(ctx context.Context, sql string, ops []upsert.Op, width int, visit func(row [][]byte) error) error {
	return x.outcome(ctx, x.execute(ctx, x.conn, sql, ops, width, visit))
}

// selects runs a statement that yields positions in ops, or NULLs. It reports for each operation
// whether its position was among them.
func (x keyedTx) selects(ctx context.Context, sql string, ops []upsert.Op, width int) ([]bool, error) {
	selected := make([]bool, len(ops))
	return selected, x.query(ctx, sql, ops, width, func(row [][]byte) error {
		if row[0] != nil {
			selected[dbconn.Integer(string(row[0]))] = true
		}
		return nil
	})
}

// update runs a statement that yields the positions of the rows that it updates, and returns the
// other operations.
func (x keyedTx) update(ctx context.Context, sql string, ops []upsert.Op, width int) (absent []upsert.Op, err error) {
	updated, err := x.selects(ctx, sql, ops, width)
	for i, op := range ops {
		if !updated[i] {
			absent = append(absent, op)
		}
	}
	return absent, err
}

// Exec runs a statement without parameters, such as a savepoint command.
func (x keyedTx) Exec(ctx context.Context, sql string) error {
	return x.outcome(ctx, dbconn.Exec(ctx, x.conn, sql))
}

// Check checks the deferred constraints, and stops deferring them.
func (x keyedTx) Check(ctx context.Context) error {
	return x.Exec(ctx, checkConstraints)
}

// Swap compares and swaps a metadata record, atomically with the transaction's rows.
func (x keyedTx) Swap(ctx context.Context, swap upsert.Swap) error {
	return x.outcome(ctx, x.swap(ctx, x.conn, swap))
}

// Upsert inserts or updates the rows of ops. Depending on form and the table, it first updates the
// existing rows, and then inserts only the rest.
func (x keyedTx) Upsert(ctx context.Context, ops []upsert.Op, form upsert.Form) (err error) {
	tablePrefersUpdate := form == upsert.Fastest && x.avoidsConflicts
	updatesFirst := form == upsert.Separately || tablePrefersUpdate
	if updatesFirst && len(x.key) > 0 {
		if ops, err = x.update(ctx, x.updateSQL(), ops, len(x.written)); err != nil || len(ops) == 0 {
			return err
		}
	}

	// If there is a key, the INSERT has a conflict clause even after an update, in case another
	// writer has just added the key.
	return x.query(ctx, x.upsertSQL(), ops, len(x.written), nil)
}

// Delete deletes the rows with the keys of ops, and returns how many there were.
func (x keyedTx) Delete(ctx context.Context, ops []upsert.Op) (int64, error) {
	tag, err := x.start(ctx, x.conn, x.deleteSQL(), ops, len(x.key)).Close()
	if err == nil && tag.RowsAffected() < int64(len(ops)) {
		return tag.RowsAffected(), x.checkKeysGone(ctx, ops)
	}
	return tag.RowsAffected(), x.outcome(ctx, dbconn.Classify(err))
}

// Move gives the row with each operation's old key, Op.From, its new key and values. It returns the
// operations that found no row.
func (x keyedTx) Move(ctx context.Context, ops []upsert.Op) ([]upsert.Op, error) {
	absent, err := x.update(ctx, x.moveSQL(), ops, len(x.arrays))
	if err != nil {
		return nil, err
	}

	var oldKeys []upsert.Op
	for _, op := range absent {
		oldKeys = append(oldKeys, upsert.Op{Delete: true, Key: op.From})
	}
	return absent, x.checkKeysGone(ctx, oldKeys)
}

// Outdated reports for each operation whether the stored row has a higher version. With lock, all
// compared rows stay locked until the transaction ends.
func (x keyedTx) Outdated(ctx context.Context, ops []upsert.Op, lock bool) ([]bool, error) {
	width := len(x.key) + x.traits.Version // the last array is the version column
	sql := "SELECT CASE WHEN NOT " + x.notNewer(typed(width-1, x.written[width-1])) + " THEN b.n END FROM " +
		x.batch(width, true) + " JOIN " + x.name + " t ON " + x.sameKey()
	if lock {
		sql += " FOR NO KEY UPDATE OF t"
	}
	return x.selects(ctx, sql, ops, width)
}

// Identify returns an ID for each operation, which is equal for keys that the server treats as
// equal. It asks the server only if a key has no canonical form on the client.
func (x keyedTx) Identify(ctx context.Context, ops []upsert.Op) ([][]byte, error) {
	ids := make([][]byte, len(ops))
	local := true
	for i := 0; local && i < len(ops); i++ {
		ids[i], local = x.canonicalKey(ops[i].Key)
	}
	if local {
		return ids, nil
	}

	// The window makes the answer exact within one call, also for types whose equal values print differently.
	firstIdentity := func(i int, k keyColumn) string { return "first_value(" + k.identity(i) + ") OVER w" }
	sql := "SELECT b.n, " + upsert.Join(x.key, ", ", firstIdentity) +
		" FROM " + x.batch(len(x.key), true) + " WINDOW w AS (PARTITION BY " + upsert.Join(x.key, ", ", typedKey) + ")"

	var key upsert.Tuple
	return ids, x.query(ctx, sql, ops, len(x.key), func(row [][]byte) error {
		position, identities := row[0], row[1:]
		key = key[:0].Append(identities...)
		ids[dbconn.Integer(string(position))], _ = x.canonicalKey(key)
		return nil
	})
}

// identity returns an expression whose text is the same for equal values of the key's ith column.
func (k keyColumn) identity(i int) string {
	switch value := typedKey(i, k); {
	case k.exact:
		return value
	case k.collate != "": // the hash follows the type and the collation
		return fmt.Sprintf("ARRAY[hash_array_extended(ARRAY[%s], 1), hash_array_extended(ARRAY[%[1]s], 2)]", value)
	case k.base == "numeric" && !k.array:
		return "regexp_replace(" + value + "::text, '[.]0*$|([.][0-9]*[1-9])0+$', E'\\\\1')"
	default:
		return "to_json(" + value + ") #>> '{}'"
	}
}

// hasCanonicalBinary reports whether equal values have one binary form, although they have several
// texts.
func (k keyColumn) hasCanonicalBinary() bool {
	return !k.array && slices.Contains([]string{"uuid", "date", "timestamp", "timestamptz", "bool"}, k.base)
}

// canonicalKey returns a key in which the values with a canonical binary form have that form.
// certain reports whether all keys that equal this one give the same id.
func (t *keyedTable) canonicalKey(key upsert.Tuple) (id upsert.Tuple, certain bool) {
	id = make(upsert.Tuple, 0, len(key)+8)
	certain = true

	var scratch [16]byte
	for i, value := range key.All() {
		f := field{kind: kinds[t.key[i].base]}
		converted := false
		if t.key[i].hasCanonicalBinary() {
			var binary []byte
			if binary, converted = f.appendBinary(scratch[:0], value); converted {
				value = binary
			}
		}

		id = id.Append(value)
		certain = certain && (converted || t.key[i].exact)
	}
	return id, certain
}

// Commit records the spool files that the transaction completes, checks the deferred constraints
// and commits.
func (x keyedTx) Commit(ctx context.Context, completed []upsert.File) error {
	err := x.outcome(ctx, insertReceipts(ctx, x.conn, x.applied(completed)))
	if err != nil {
		return err
	}
	if err := x.Check(ctx); err != nil {
		return err
	}
	return x.outcome(ctx, finish(ctx, x.conn, "COMMIT", ""))
}

// appliedFile is a spool file whose rows are all in a table.
type appliedFile struct {
	upsert.File
	table *sink
	run   runstate.Token
}

// applied returns an appliedFile for each of the table's files.
func (s *sink) applied(files []upsert.File) (all []appliedFile) {
	for _, f := range files {
		a, _ := runstate.ParseName(f.Name) // its handle has been validated
		all = append(all, appliedFile{File: f, table: s, run: a.Run})
	}
	return all
}

// insertReceipts adds a row to clinkctl_commits for each of the files, whose tables are in one schema.
func insertReceipts(ctx context.Context, conn *pgconn.PgConn, files []appliedFile) error {
	if len(files) == 0 {
		return nil
	}

	_, err := send(ctx, conn, statement{
		sql: "INSERT INTO " + files[0].table.commits + ` (target, run, artifact, receipt, row_count, mode)
			SELECT *, 'upsert' FROM unnest($1, $2, $3, $4, $5::bigint[]) ON CONFLICT DO NOTHING`,
		arrays: []array{
			textArray(files, func(f appliedFile) string { return f.table.bareName }),
			textArray(files, func(f appliedFile) string { return string(f.run) }),
			textArray(files, func(f appliedFile) string { return f.Name }),
			textArray(files, func(f appliedFile) string { return f.Digest }),
			textArray(files, func(f appliedFile) string { return fmt.Sprint(f.Rows) }),
		},
	})
	return err
}
