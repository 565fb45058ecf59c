package memtable

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// openTable reads and writes some columns of a table.
type openTable struct {
	store   *store
	columns upsert.Columns
	traits  upsert.Traits
}

var _ interface {
	upsert.SQLTable
	upsert.Digester
} = (*openTable)(nil)

func (t *openTable) Traits() upsert.Traits { return t.traits }

func (t *openTable) ExactKeys() bool { return true }

func (t *openTable) Apply(ctx context.Context, b upsert.Batch) error { return upsert.Apply(ctx, t, b) }

func (t *openTable) Begin(context.Context, bool) (upsert.Tx, error) {
	return t.store.begin().On(t), nil
}

func (t *openTable) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	stored, err := t.store.load(ctx, "look up")
	if err != nil {
		return err
	}
	for i, op := range ops {
		if at := stored.find(t.columns.Key, op.Key); at >= 0 {
			found(i, op.Key, slices.Equal(tupleOf(stored.Rows[at], t.columns.Values), op.Values))
		}
	}
	return nil
}

func (t *openTable) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	stored, err := t.store.load(ctx, "scan")
	if err != nil {
		return err
	}
	for _, row := range stored.Rows {
		if err := visit(tupleOf(row, t.columns.Key)); err != nil {
			return err
		}
	}
	return nil
}

func (t *openTable) ScanReferences(context.Context, upsert.Chain, func(child, parent upsert.Tuple) error) error {
	return errors.New("memtable does not support foreign keys that lead back to their table")
}

func (t *openTable) Digests(_ context.Context, ops []upsert.Op, visit func([]byte)) error {
	for _, op := range ops {
		visit(op.Values)
	}
	return nil
}

func (t *openTable) ScanDigests(ctx context.Context, visit func([]byte)) error {
	stored, err := t.store.load(ctx, "scan")
	if err != nil {
		return err
	}
	for _, row := range stored.Rows {
		visit(tupleOf(row, t.columns.Values))
	}
	return nil
}

// tableTx is a transaction's view of one table. It implements upsert.MirrorTx.
type tableTx struct {
	*transaction
	name    string
	columns upsert.Columns
}

// errNoActions is the answer to the questions that only a foreign key with an action raises.
var errNoActions = errors.New("memtable's foreign keys have no actions")

func (tableTx) FindDependents(context.Context, upsert.Dependents, func(upsert.Tuple) error) error {
	return errNoActions
}

func (tableTx) IdentityOf(context.Context, upsert.TableName) (string, error) { return "", errNoActions }

func (x tableTx) Swap(ctx context.Context, swap upsert.Swap) error {
	return x.request(ctx, Call{Name: "swap " + swap.Name, Table: x.name}, func() error { return x.swap(ctx, x.name, swap) })
}

// write executes a statement on the table's rows.
func (x tableTx) write(ctx context.Context, name string, change func(*table) error) error {
	return x.request(ctx, Call{Name: name, Table: x.name}, func() error {
		return x.execute(func(s *state) error { return s.edit(x.name, change) })
	})
}

// writeRows calls visit for each operation, now and whenever the statement is replayed.
func (x tableTx) writeRows(ctx context.Context, name string, ops []upsert.Op, visit func(*table, upsert.Op)) error {
	kept := make([]upsert.Op, len(ops)) // the caller reuses its buffers
	for i, op := range ops {
		kept[i] = upsert.Op{Key: slices.Clone(op.Key), Values: slices.Clone(op.Values), From: slices.Clone(op.From)}
	}
	rejects := !ops[0].Delete && x.client.db.hasFault(x.name, RejectsRows)
	return x.write(ctx, name, func(t *table) error {
		if rejects {
			return violation("a row violates a check constraint of %s", x.name)
		}
		for _, op := range kept {
			visit(t, op)
		}
		return nil
	})
}

func (x tableTx) set(row Row, op upsert.Op) {
	assign(row, x.columns.Key, op.Key)
	assign(row, x.columns.Values, op.Values)
}

func (x tableTx) Upsert(ctx context.Context, ops []upsert.Op, _ upsert.Form) error {
	return x.writeRows(ctx, "upsert", ops, func(t *table, op upsert.Op) {
		at := t.find(x.columns.Key, op.Key)
		if at < 0 || len(x.columns.Key) == 0 {
			at = len(t.Rows)
			t.Rows = append(t.Rows, Row{})
		}
		x.set(t.Rows[at], op)
	})
}

func (x tableTx) Delete(ctx context.Context, ops []upsert.Op) (deleted int64, _ error) {
	before, err := x.table(x.name)
	if err != nil {
		return 0, err
	}
	for _, op := range ops {
		if before.find(x.columns.Key, op.Key) >= 0 {
			deleted++
		}
	}

	return deleted, x.writeRows(ctx, "delete", ops, func(t *table, op upsert.Op) {
		if at := t.find(x.columns.Key, op.Key); at >= 0 {
			t.Rows = slices.Delete(t.Rows, at, at+1)
		}
	})
}

func (x tableTx) Move(ctx context.Context, ops []upsert.Op) ([]upsert.Op, error) {
	return x.update(ctx, ops, func(op upsert.Op) upsert.Tuple { return op.From })
}

func (x tableTx) Update(ctx context.Context, ops []upsert.Op) ([]upsert.Op, error) {
	return x.update(ctx, ops, func(op upsert.Op) upsert.Tuple { return op.Key })
}

// update changes the rows that have some keys, and returns the operations without one.
func (x tableTx) update(ctx context.Context, ops []upsert.Op, keyOf func(upsert.Op) upsert.Tuple) (absent []upsert.Op, _ error) {
	before, err := x.table(x.name)
	if err != nil {
		return nil, err
	}
	for _, op := range ops {
		if before.find(x.columns.Key, keyOf(op)) < 0 {
			absent = append(absent, op)
		}
	}
	return absent, x.writeRows(ctx, "update", ops, func(t *table, op upsert.Op) {
		if at := t.find(x.columns.Key, keyOf(op)); at >= 0 {
			x.set(t.Rows[at], op)
		}
	})
}

func (x tableTx) Clear(ctx context.Context) (int64, error) {
	before, err := x.table(x.name)
	if err != nil {
		return 0, err
	}
	return int64(len(before.Rows)), x.write(ctx, "clear", func(t *table) error {
		t.Rows = nil
		return nil
	})
}

func (x tableTx) Identify(_ context.Context, ops []upsert.Op) (keys [][]byte, _ error) {
	for _, op := range ops {
		keys = append(keys, op.Key)
	}
	return keys, nil
}

// Outdated finds nothing, because no table has a version column.
func (x tableTx) Outdated(_ context.Context, ops []upsert.Op, _ bool) ([]bool, error) {
	return make([]bool, len(ops)), nil
}

// Lock has nothing to do, because tables have no locks.
func (x tableTx) Lock(context.Context) error { return nil }

// Check has nothing to do, because no constraint is deferred.
func (x tableTx) Check(context.Context) error { return nil }

func (x tableTx) Commit(ctx context.Context, _ []upsert.File) error { return x.End(ctx, true) }

func (x tableTx) Rollback() { x.rollback() }
