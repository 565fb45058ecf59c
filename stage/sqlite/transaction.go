package sqlite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"modernc.org/sqlite"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// insertParameters limits one INSERT.
const insertParameters = 2048

// transaction implements upsert.Tx. Its statements say OR ABORT, because a table's own ON CONFLICT clause
// could drop rows.
type transaction struct {
	*session
	t *table
}

func (t *table) Begin(ctx context.Context, trial bool) (upsert.Tx, error) {
	if trial {
		x, err := t.db.beginTrial(ctx, t.lockTimeout)
		return transaction{x, t}, err
	}

	x, err := t.db.begin(ctx, t.lockTimeout, enforceKeys, beginWrite)
	return transaction{x, t}, err
}

func (x transaction) Exec(ctx context.Context, statement string) error {
	_, err := x.exec(ctx, statement)
	return err
}

func (x transaction) Swap(ctx context.Context, s upsert.Swap) error {
	return x.t.swapIn(ctx, x.session, s)
}

func (x transaction) Commit(ctx context.Context, _ []upsert.File) error { return x.commit(ctx) }

// Check fails if a foreign key that its table declares as deferred is violated.
func (x transaction) Check(context.Context) error {
	return x.conn.Raw(func(conn any) error {
		violated, _, err := conn.(sqlite.DBStatus).Status(sqlite.DBStatusDeferredFKs, false)
		if violated != 0 {
			return &stage.Violation{Err: fmt.Errorf("%w: a deferred foreign key is violated", stage.ErrRejected)}
		}
		return err
	})
}

// Clear implements upsert.Clearer.
func (x transaction) Clear(ctx context.Context) (int64, error) {
	s := x.t.store
	ctx = withSession(ctx, x.session)
	old, err := s.Replaced(ctx)
	if err == nil {
		err = sqlsink.CheckReplace(ctx, s)
	}
	if err != nil {
		return 0, err
	}

	// The DELETE would not count the rows that a foreign key of the table to itself removes first.
	from := " FROM " + s.name + " WHERE " + old.Condition
	removed, err := s.QueryInt(ctx, "SELECT count(*)"+from, old.Args...)
	if err == nil {
		_, err = x.exec(ctx, "DELETE"+from, old.Args...)
	}
	return removed, err
}

func (x transaction) Upsert(ctx context.Context, ops []upsert.Op, form upsert.Form) error {
	t := x.t
	if len(t.key) == 0 {
		return x.insert(ctx, ops, "")
	}

	// A conflict clause builds a whole new row even if the key exists.
	if form != upsert.Separately && len(t.omitted) == 0 {
		target := upsert.Join(t.key, ", ", func(_ int, c *column) string { return c.collated() })
		return x.insert(ctx, ops, " ON CONFLICT ("+target+") DO UPDATE SET "+
			upsert.Join(t.assigned(), ", ", func(_ int, c *column) string { return quote(c.name) + " = excluded." + quote(c.name) }))
	}

	absent, err := x.update(ctx, ops, t.assigned(), func(op upsert.Op) upsert.Tuple { return op.Key })
	if err != nil {
		return err
	}
	if len(absent) > 0 && len(t.omitted) > 0 {
		return &stage.Violation{Err: fmt.Errorf("%w: %s", stage.ErrRejected, upsert.Omitted(t.omitted[0]))}
	}
	return x.insert(ctx, absent, "")
}

// assigned returns the columns that an upsert updates: the key too if it has several spellings, or if there is no other.
func (t *table) assigned() []*column {
	if len(t.values) == 0 || !t.ExactKeys() {
		return t.all
	}
	return t.values
}

func (x transaction) insert(ctx context.Context, ops []upsert.Op, onConflict string) error {
	if len(ops) == 0 {
		return nil
	}

	t := x.t
	row := placeholders(len(t.all))
	statement := func(rows int) string {
		return "INSERT OR ABORT INTO " + t.name + " (" + list(t.all, "") + ") VALUES " + row + strings.Repeat(", "+row, rows-1) + onConflict
	}

	size := max(1, insertParameters/len(t.all))
	full := statement(min(size, len(ops)))

	// One core converts the values while another writes the rows.
	group, ctx := errgroup.WithContext(ctx)
	converted := make(chan []any, 4)
	group.Go(func() error {
		defer close(converted)
		for chunk := range slices.Chunk(ops, size) {
			args := make([]any, 0, len(chunk)*len(t.all))
			for _, op := range chunk {
				args = arguments(arguments(args, t.key, op.Key), t.values, op.Values)
			}

			select {
			case converted <- args:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})

	group.Go(func() error {
		for args := range converted {
			text := full
			if rows := len(args) / len(t.all); rows < min(size, len(ops)) {
				text = statement(rows)
			}
			if _, err := x.exec(ctx, text, args...); err != nil {
				return err
			}
		}
		return nil
	})
	return group.Wait()
}

// update sets the last columns of the rows with some keys, and returns the operations that have no row.
func (x transaction) update(ctx context.Context, ops []upsert.Op, columns []*column, keyOf func(upsert.Op) upsert.Tuple) (absent []upsert.Op, _ error) {
	t := x.t
	statement := "UPDATE OR ABORT " + t.name + " SET " + upsert.Join(columns, ", ", func(_ int, c *column) string { return quote(c.name) + " = ?" }) + " WHERE " + t.hasKey
	for _, op := range ops {
		args := arguments(arguments(nil, t.key, op.Key), t.values, op.Values)[len(t.all)-len(columns):]
		changed, err := x.exec(ctx, statement, arguments(args, t.key, keyOf(op))...)
		if err != nil {
			return nil, err
		}
		if changed == 0 {
			absent = append(absent, op)
		}
	}
	return absent, nil
}

func (x transaction) Move(ctx context.Context, ops []upsert.Op) ([]upsert.Op, error) {
	return x.update(ctx, ops, x.t.all, func(op upsert.Op) upsert.Tuple { return op.From })
}

func (x transaction) Delete(ctx context.Context, ops []upsert.Op) (deleted int64, _ error) {
	statement := "DELETE FROM " + x.t.name + " WHERE " + x.t.hasKey
	for _, op := range ops {
		changed, err := x.exec(ctx, statement, arguments(nil, x.t.key, op.Key)...)
		if err != nil {
			return deleted, err
		}
		deleted += changed
	}
	return deleted, nil
}

// Outdated compares the text of a time in its canonical form, because the table may spell it in another way.
func (x transaction) Outdated(ctx context.Context, ops []upsert.Op, _ bool) (outdated []bool, err error) {
	t, version := x.t, x.t.version()
	query := fmt.Sprintf("SELECT +%[1]s, coalesce(%[1]s > ?, %[1]s IS NOT NULL) FROM %s WHERE %s", quote(version.name), t.name, t.hasKey)

	outdated = make([]bool, len(ops))
	for i := 0; i < len(ops) && err == nil; i++ {
		wanted := ops[i].Values.Field(t.traits.Version - 1)
		err = x.query(ctx, query, arguments([]any{version.argument(wanted)}, t.key, ops[i].Key), func(row []any) error {
			outdated[i] = row[1] == int64(1)
			if text, isText := row[0].(string); isText && version.kind.Temporal() {
				stored, err := version.canonical(nil, []byte(text), columnar.String)
				outdated[i] = err == nil && bytes.Compare(stored, wanted) > 0
			}
			return nil
		})
	}
	return outdated, err
}

// Identify applies SQLite's built-in collations.
func (x transaction) Identify(_ context.Context, ops []upsert.Op) (ids [][]byte, _ error) {
	for _, op := range ops {
		var id upsert.Tuple
		for i, value := range op.Key.All() {
			switch c := x.t.key[i]; {
			case c.folds() && c.collation == "NOCASE":
				value = []byte(fold(string(value)))
			case c.folds():
				value = value[:len(bytes.TrimRight(value, " "))]
			}
			id = id.Append(value)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// jointTx implements upsert.JointTx.
type jointTx struct{ *session }

// BeginJoint also gives the transaction to the reads that have ctx, which must come from withJointLoad.
func (s *store) BeginJoint(ctx context.Context) (upsert.JointTx, error) {
	shared, ok := ctx.Value(sessionKey{}).(**session)
	if !ok {
		return nil, errors.New("a joint load must begin at its root")
	}

	x, err := s.db.begin(ctx, s.lockTimeout, enforceKeys, beginWrite)
	*shared = x
	return jointTx{x}, err
}

func (x jointTx) Commit(ctx context.Context) error {
	defer x.Rollback()
	return x.commit(ctx)
}

func (x jointTx) Records(s upsert.Store) upsert.Tx {
	return transaction{x.session, &table{store: s.(*store)}}
}

func (x jointTx) Rows(t upsert.SQLTable) upsert.Tx {
	x.unprepare() // those of the previous table
	return transaction{x.session, t.(*table)}
}

type sessionKey struct{}

// withSession returns a context whose reads use a transaction.
func withSession(ctx context.Context, x *session) context.Context {
	return context.WithValue(ctx, sessionKey{}, &x)
}

// withJointLoad returns a context whose reads use the transaction of BeginJoint, while that is open.
func withJointLoad(ctx context.Context) context.Context { return withSession(ctx, nil) }

// jointSession returns the open transaction of a context, or nil.
func jointSession(ctx context.Context) *session {
	if shared, ok := ctx.Value(sessionKey{}).(**session); ok && *shared != nil && (*shared).conn != nil {
		return *shared
	}
	return nil
}
