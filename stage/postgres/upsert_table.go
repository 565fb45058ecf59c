package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// keyedTable implements upsert.Table. A batch is bound as one array per column, which needs no
// temporary table and no session state.
type keyedTable struct {
	store
	key             []keyColumn
	written         []column // the key, then the values
	selfReferencing bool
	arrays          []array
}

func (s store) Table(ctx context.Context, names upsert.Columns) (t upsert.Table, err error) {
	err = s.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		t, err = s.keyedTable(ctx, conn, names)
		return err
	})
	return t, refuse(err)
}

func (s store) keyedTable(ctx context.Context, conn *pgconn.PgConn, names upsert.Columns) (*keyedTable, error) {
	self, err := dbconn.Query(ctx, conn, "SELECT 1 FROM pg_constraint WHERE conrelid = $1::regclass AND confrelid = conrelid", s.name)
	if err != nil {
		return nil, err
	}
	written, err := s.match(ctx, conn, names.All())
	if err != nil {
		return nil, err
	}
	key, err := s.uniqueKey(ctx, conn, written[:len(names.Key)])
	var arrays []array
	for _, c := range written {
		arrays = append(arrays, newArray(c))
	}
	return &keyedTable{s, key, written, len(self) > 0, arrays}, err
}

func (t *keyedTable) ExactKeys() bool {
	return !slices.ContainsFunc(t.key, func(k keyColumn) bool { return !k.exact })
}

// bind fills the first width arrays. It reports false if it has to be repeated.
func (t *keyedTable) bind(ops []upsert.Op, width int) bool {
	for i := range width {
		t.arrays[i].start(len(ops))
	}
	for _, op := range ops {
		var value []byte
		for i, rest := 0, op.Key; i < width; i++ {
			if i == len(t.key) {
				rest = op.Values
			}
			if value, rest = rest.Next(); !t.arrays[i].add(value) {
				return false
			}
		}
	}
	return true
}

// execute runs a statement on the first width columns of ops, and visits its rows unless visit is nil.
func (t *keyedTable) execute(ctx context.Context, conn *pgconn.PgConn, sql string, ops []upsert.Op, width int, visit func(row [][]byte) error) (err error) {
	for !t.bind(ops, width) { // each failure turns one array into text
	}
	params, oids := make([][]byte, width), make([]uint32, width)
	for i := range width {
		params[i], oids[i] = t.arrays[i].data, arrayTypes[t.arrays[i].kind].array
	}
	result := conn.ExecParams(ctx, sql, params, oids, []int16{1}, nil)
	for visit != nil && err == nil && result.NextRow() {
		err = visit(result.Values())
	}
	_, closed := result.Close()
	return cmp.Or(err, closed)
}

// batch returns a FROM item with the columns c0, c1, ... and, if numbered, the position n.
func (t *keyedTable) batch(width int, numbered bool) string {
	list := upsert.Join(t.written[:width], ", ", func(i int, _ column) string { return fmt.Sprintf("unnest($%d) c%d", i+1, i) })
	if numbered {
		list += ", generate_series(0, cardinality($1) - 1) n"
	}
	return "(SELECT " + list + ") b"
}

// typed leaves the modifier to the assignment, because a cast would truncate silently.
func typed(i int, c column) string { return fmt.Sprintf("b.c%d::%s", i, c.unmodified) }

func typedKey(i int, k keyColumn) string { return typed(i, k.column) + k.collate }

func storedKey(_ int, k keyColumn) string { return "t." + dbconn.QuotePostgres(k.name) }

func (t *keyedTable) sameKey() string {
	return upsert.Join(t.key, " AND ", func(i int, k keyColumn) string { return storedKey(i, k) + " = " + typedKey(i, k) })
}

func (t *keyedTable) deleteSQL() string {
	return "DELETE FROM " + t.name + " t USING " + t.batch(len(t.key), false) + " WHERE " + t.sameKey()
}

func (t *keyedTable) upsertSQL() string {
	var updates []string
	for i, c := range t.written {
		if !c.alwaysIdentity && (i >= len(t.key) || !t.key[i].exact) { // a key takes its last spelling
			updates = append(updates, dbconn.QuotePostgres(c.name)+" = excluded."+dbconn.QuotePostgres(c.name))
		}
	}
	action := "NOTHING"
	if len(updates) > 0 {
		action = "UPDATE SET " + strings.Join(updates, ", ")
	}
	return fmt.Sprintf("INSERT INTO %s AS t (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s ON CONFLICT (%s) DO %s", t.name, columnList(t.written),
		upsert.Join(t.written, ", ", typed), t.batch(len(t.written), false), columnList(t.written[:len(t.key)]), action)
}

func (t *keyedTable) Apply(ctx context.Context, b upsert.Batch) error {
	err := t.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := t.swap(ctx, conn, b.Receipt); err != nil {
			return err
		}
		if err := t.write(ctx, conn, b.Ops); err != nil {
			return err
		}
		for _, f := range b.Completed {
			a, _ := runstate.ParseName(f.Name) // its handle has been validated
			if _, err := dbconn.Query(ctx, conn, "INSERT INTO "+t.commits+" (target, run, artifact, receipt, mode, row_count) VALUES ($1, $2, $3, $4, 'upsert', $5) ON CONFLICT DO NOTHING",
				t.bareName, a.Run, f.Name, f.Digest, f.Rows); err != nil {
				return err
			}
		}
		return nil
	})
	switch e, ok := errors.AsType[*pgconn.PgError](err); {
	case ok && rejects(e):
		return fmt.Errorf("%w: %s", stage.ErrRejected, printable(strings.TrimRight(e.Message+": "+e.Detail, ":. ")))
	case ok && e.Code == lockNotAvailable:
		return fmt.Errorf("%w%s", err, t.blockers(ctx))
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w; if the table is slow to write, lower postgres.batch_rows", err)
	}
	return err
}

// rejects reports whether an error is about the rows or the table, so that a retry cannot help.
func rejects(e *pgconn.PgError) bool {
	return dbconn.Permanent(e) && !hasClass(e, "25", "28", "3D") || hasClass(e, "23", "54", "P0") || badHstore(e)
}

func hasClass(e *pgconn.PgError, classes ...string) bool {
	return slices.ContainsFunc(classes, func(class string) bool { return strings.HasPrefix(e.Code, class) })
}

func (t *keyedTable) write(ctx context.Context, conn *pgconn.PgConn, ops []upsert.Op) error {
	err := conn.Exec(ctx, "SET CONSTRAINTS ALL DEFERRED; SET LOCAL jit = off").Close()
	if err == nil && !t.ExactKeys() {
		ops, err = t.net(ctx, conn, ops)
	}
	deletes, upserts := upsert.Split(ops)
	steps := [][]upsert.Op{deletes, upserts} // deletes may free unique values
	if t.selfReferencing {
		steps = slices.Collect(upsert.Runs(ops))
	}
	for _, step := range steps {
		switch {
		case err != nil || len(step) == 0:
		case step[0].Delete:
			err = t.execute(ctx, conn, t.deleteSQL(), step, len(t.key), nil)
		default:
			err = t.execute(ctx, conn, t.upsertSQL(), step, len(t.written), nil)
		}
	}
	return err
}

// net keeps the last operation among keys that the server treats as equal.
func (t *keyedTable) net(ctx context.Context, conn *pgconn.PgConn, ops []upsert.Op) ([]upsert.Op, error) {
	last := make([]upsert.Op, 0, len(ops))
	sql := "SELECT max(n) FROM " + t.batch(len(t.key), true) + " GROUP BY " + upsert.Join(t.key, ", ", typedKey) + " ORDER BY 1"
	err := t.execute(ctx, conn, sql, ops, len(t.key), func(row [][]byte) error {
		last = append(last, ops[dbconn.Integer(string(row[0]))])
		return nil
	})
	return last, err
}

// exactOutput makes the server print keys in a form that reads back as the same value.
const exactOutput = "SET LOCAL datestyle = ISO; SET LOCAL extra_float_digits = 3; SET LOCAL jit = off"

func (t *keyedTable) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	width, same := len(t.key), "true"
	if slices.ContainsFunc(ops, func(op upsert.Op) bool { return !op.Delete }) {
		for ; width < len(t.written); width++ { // as text, because types such as json have no equality
			c := t.written[width]
			same += fmt.Sprintf(` AND CASE WHEN b.c%[2]d IS NULL THEN t.%[1]s IS NULL ELSE t.%[1]s::text = b.c%[2]d::%[3]s::text COLLATE "C" END`, dbconn.QuotePostgres(c.name), width, c.declared)
		}
	}
	sql := "SELECT b.n, " + same + ", " + upsert.Join(t.key, ", ", storedKey) + " FROM " + t.batch(width, true) + " JOIN " + t.name + " t ON " + t.sameKey()
	var key upsert.Tuple
	return t.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		if err := conn.Exec(ctx, exactOutput).Close(); err != nil {
			return err
		}
		return t.execute(ctx, conn, sql, ops, width, func(row [][]byte) error {
			key = key[:0].Append(row[2:]...)
			found(int(dbconn.Integer(string(row[0]))), key, string(row[1]) == "t")
			return nil
		})
	})
}

func (t *keyedTable) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	columns := upsert.Join(t.key, ", ", storedKey)
	conn, err := t.acquire(ctx) // not through request, whose deadline a large table would exceed
	if err != nil {
		return err
	}
	defer t.release(conn)
	if err := errors.Join(t.begin(ctx, conn), conn.Exec(ctx, exactOutput).Close()); err != nil {
		return err
	}
	var key upsert.Tuple
	return t.execute(ctx, conn, "SELECT "+columns+" FROM "+t.name+" t WHERE ROW("+columns+") IS NOT NULL", nil, 0, func(row [][]byte) error {
		key = key[:0].Append(row...)
		return visit(key)
	})
}
