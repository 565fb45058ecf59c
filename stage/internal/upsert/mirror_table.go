package upsert

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// mirrorTable is one table of a mirrorTx. Its spool file has up to three sections: a truncate if the
// table is copied again, the changes from the source's log, and the rows of a copy of the whole
// table.
type mirrorTable struct {
	sink    *Sink
	store   MirrorStore // that of sink
	handle  runstate.Handle
	receipt receipt
	rank    int // a referenced table has a lower rank than those that refer to it

	connections int // how many may load its slice, or 0; see features.JointMirror
	loaders     loaders
	skipped     *skippedRows // if not nil, an early load has inserted the other rows of its slice

	shared    SharedTx
	columns   Columns
	bulkTypes []string // set if the copied rows are encoded for a BulkInserter
	tx        MirrorTx
	applier   applier
	reduced   map[string]SQLTable // the table without some columns, by columnGroup.unchanged
	marks     rowMarks            // the rows that foreign keys have changed

	file   *spool.Reader // nil once the changes have been read
	next   change        // the next change to apply; valid while file is open
	before Tuple         // the key of the update_before that precedes next, or empty
	copies bool          // the rows of a copy follow the changes
}

// deferring is a Tx whose constraints are checked only when the whole transaction ends.
type deferring struct{ Tx }

func (deferring) Check(context.Context) error { return nil }

// open prepares the table for writing its spool file in the shared transaction.
func (t *mirrorTable) open(ctx context.Context, shared SharedTx) (err error) {
	if _, t.columns, err = t.sink.decode(t.handle); err != nil {
		return err
	}
	p, _ := decodePayload(t.handle) // cannot fail, since decode has succeeded
	t.bulkTypes = p.BulkTypes
	return t.join(ctx, shared)
}

// join prepares the table for writing t.columns in a transaction.
func (t *mirrorTable) join(ctx context.Context, shared SharedTx) error {
	opened, err := t.sink.store.Table(ctx, t.columns)
	if err != nil {
		return err
	}
	table := opened.(SQLTable)
	t.shared = shared
	t.reduced = map[string]SQLTable{}
	t.tx = shared.On(table)
	t.applier = applier{Traits: table.Traits(), table: table, tx: deferring{t.tx}}
	return nil
}

// The changes of all tables are read side by side. Only the largest spool files stay open meanwhile,
// and the others share a budget for their buffers.
const (
	maxOpenFiles      = 32
	sharedBufferBytes = 32 << 20
)

// openTables opens the tables and their spool files, and reads the first change of each.
func openTables(ctx context.Context, shared SharedTx, tables []*mirrorTable) error {
	bySize := slices.Clone(tables)
	slices.SortStableFunc(bySize, func(a, b *mirrorTable) int { return cmp.Compare(b.handle.Bytes, a.handle.Bytes) })

	return batch.UntilError(ctx, len(bySize), batch.Width, func(ctx context.Context, i int) (err error) {
		t := bySize[i]
		if err := t.open(ctx, shared); err != nil {
			return t.blame(err)
		}

		if i < maxOpenFiles {
			t.file, err = t.sink.spool.Open(ctx, t.handle)
		} else {
			t.file, err = t.sink.spool.OpenIntermittently(ctx, t.handle, sharedBufferBytes/len(tables))
		}
		if err != nil {
			return t.blame(err)
		}
		return t.blame(t.advance())
	})
}

// close frees the table's prepared statements and closes its spool file. The table can still be
// written.
func (t *mirrorTable) close() error {
	release(t.applier.table)
	for _, table := range t.reduced {
		release(table)
	}
	return t.closeFile()
}

// closeFile closes the spool file, if it is open. A nil t.file then shows that no changes are left.
func (t *mirrorTable) closeFile() error {
	file := t.file
	t.file = nil
	t.next = change{} // it refers to the file's buffer
	if file == nil {
		return nil
	}
	return file.Close()
}

// blame attributes an error to this table.
func (t *mirrorTable) blame(err error) error { return t.sink.blame(err) }

// advance reads the next change into t.next. It joins an update_before and the row after it into one
// operation. When no changes are left, it closes the file.
func (t *mirrorTable) advance() error {
	t.before = t.before[:0]
	for {
		record, err := t.file.Next()
		if err == io.EOF {
			return t.closeFile()
		}
		if err != nil {
			return err
		}

		t.next = decodeChange(record)
		if t.next.sequence == changecolumn.Copied {
			t.copies = true
			return t.closeFile()
		}

		// The update_after always follows: a filter that drops it turns the update_before into a
		// delete.
		if t.next.kind == beforeRow {
			t.before = append(t.before[:0], t.next.Key...)
			continue
		}

		if len(t.before) > 0 && !bytes.Equal(t.before, t.next.Key) {
			t.next.From = t.before
		}
		return nil
	}
}

// write applies changes in few statements. Only the changes of the same key must keep their order.
// unchanged says for each operation which values it leaves alone, as in columnGroup.
func (t *mirrorTable) write(ctx context.Context, guard *actionGuard, ops []Op, unchanged []string) error {
	a := &t.applier
	if err := a.number(ctx, ops); err != nil {
		return err
	}

	// If a foreign key has changed a row's key, the row is marked under its former key. Only an
	// operation that moves the row away from that key clears the mark.
	moved := formerKeys(ops)
	for _, group := range groupByColumns(ops, unchanged, a.Ordered) {
		for _, step := range a.quickSteps(group.ops) {
			if err := t.writeStep(ctx, guard, step, group.unchanged); err != nil {
				return err
			}
		}
	}
	return t.unmark(ctx, moved, rowMoved)
}

// writeStep applies operations of one kind that leave the same values alone. Before that, the guard
// marks the rows that foreign keys will change. Afterwards, the written rows match the source and
// lose their marks.
func (t *mirrorTable) writeStep(ctx context.Context, guard *actionGuard, step []Op, unchanged string) (err error) {
	if len(step) == 0 {
		return nil
	}
	if err := guard.beforeWrite(ctx, t, step, unchanged); err != nil {
		return err
	}

	if unchanged == "" {
		err = t.applier.write(ctx, step, Fastest)
	} else {
		err = t.update(ctx, step, unchanged)
	}
	if err != nil {
		return err
	}

	return t.unmark(ctx, step, rowChanged)
}

// columnGroup holds operations that leave the same columns unchanged, and so can share a statement.
// A log may omit large values that an update has not changed.
type columnGroup struct {
	level     int    // groups are written in ascending order of level
	unchanged string // empty, or a byte for each value: 1 if the stored value stays
	ops       []Op
}

// groupByColumns divides numbered operations into few groups. It keeps the order of each key's
// operations or, if ordered is set, of all.
func groupByColumns(ops []Op, unchanged []string, ordered bool) (groups []*columnGroup) {
	if !slices.ContainsFunc(unchanged, func(columns string) bool { return columns != "" }) {
		return []*columnGroup{{ops: ops}}
	}

	type place struct {
		level     int
		unchanged string
	}
	found := map[place]*columnGroup{}
	latest := make([]*columnGroup, idLimit(ops)) // by key ID: the group of its last operation

	for i, op := range ops {
		at := place{unchanged: unchanged[i]}
		ids := []int32{op.id}
		if ordered {
			ids[0] = 0 // treat all operations as having one key
		} else if changesKey(op) {
			ids = append(ids, op.fromID)
		}

		// An operation may join the latest group of its key if that has the same columns. Otherwise
		// it needs a higher level.
		for _, id := range ids {
			if g := latest[id]; g != nil && g.unchanged == at.unchanged {
				at.level = max(at.level, g.level)
			} else if g != nil {
				at.level = max(at.level, g.level+1)
			}
		}

		if found[at] == nil {
			found[at] = &columnGroup{level: at.level, unchanged: at.unchanged}
			groups = append(groups, found[at])
		}
		found[at].ops = append(found[at].ops, op)
		for _, id := range ids {
			latest[id] = found[at]
		}
	}

	slices.SortStableFunc(groups, func(a, b *columnGroup) int { return a.level - b.level })
	return groups
}

// update applies one step of updates that keep some stored values, and so cannot become inserts.
func (t *mirrorTable) update(ctx context.Context, step []Op, unchanged string) error {
	// Open the table with only the changed columns, once for each combination of them.
	if t.reduced[unchanged] == nil {
		columns := Columns{Key: t.columns.Key}
		for i, name := range t.columns.Values {
			if unchanged[i] == 0 {
				columns.Values = append(columns.Values, name)
			}
		}
		table, err := t.sink.store.Table(ctx, columns)
		if err != nil {
			return err
		}
		t.reduced[unchanged] = table.(SQLTable)
	}

	// Remove the unchanged values from the operations too.
	ops := slices.Clone(step)
	for i := range ops {
		ops[i].Values = nil
		for j, value := range step[i].Values.All() {
			if unchanged[j] == 0 {
				ops[i].Values = ops[i].Values.Append(value)
			}
		}
	}

	tx := t.shared.On(t.reduced[unchanged])
	write := tx.Update
	if changesKey(ops[0]) {
		write = tx.Move
	}
	absent, err := write(ctx, ops)
	if err == nil && len(absent) > 0 {
		err = &stage.Violation{Err: fmt.Errorf("%w: the row with the key %s is missing, and the log lacks its large values",
			stage.ErrRejected, absent[0].Key)}
	}
	return err
}
