package upsert

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/loadorder"
)

// The changes of all tables are merged into the source's order, and cut into batches. A batch is
// written table by table, parents first, with only the last operation of each key. That gives the
// result of the source's order unless a foreign key acts, so a change that could trigger an action
// shares its batch only with other such changes of its table. A batch that the server refuses is
// halved, down to single changes.

// applyAll applies the tables' spool files. It empties the tables that are copied again, applies the
// changes from the source's log, and then inserts the rows of the copies.
func (x *mirrorTx) applyAll(ctx context.Context) error {
	x.sortTables()
	if err := x.clearCopied(ctx); err != nil {
		return err
	}

	if err := x.applyChanges(ctx); err != nil {
		return err
	}

	// Fail if a foreign key has changed a row that the source's changes left alone; see actionGuard.
	for _, t := range x.tables {
		if err := t.marks.check(); err != nil {
			return err
		}
	}

	for _, t := range x.tables {
		if !t.copies {
			continue
		}
		if err := x.insertCopy(ctx, t); err != nil {
			return t.blame(err)
		}
		_ = x.do(t.close) // the spool file was only read, so no data can be lost
	}
	return nil
}

// sortTables puts referenced tables before those that refer to them, and sets each table's rank to
// its position.
func (x *mirrorTx) sortTables() {
	numbers := map[string]int{}
	for i, t := range x.tables {
		numbers[t.applier.Name] = i
	}

	var references []loadorder.Reference
	for parent, t := range x.tables {
		for _, fk := range t.applier.Referrers {
			if child, ok := numbers[fk.Child]; ok {
				references = append(references, loadorder.Reference{Child: child, Parent: parent, Deferrable: fk.Deferrable})
			}
		}
	}

	order, _ := loadorder.Sort(len(x.tables), references) // with a cycle, the server decides
	for rank, i := range order {
		x.tables[i].rank = rank
	}
	slices.SortStableFunc(x.tables, func(a, b *mirrorTable) int { return a.rank - b.rank })
	for rank, t := range x.tables {
		t.rank = rank
	}
}

// clearCopied empties the tables that are copied again, and moves past the truncates that start
// their spool files. It fails if a foreign key would then change a table that is not emptied too.
func (x *mirrorTx) clearCopied(ctx context.Context) error {
	cleared := slices.DeleteFunc(slices.Clone(x.tables), func(t *mirrorTable) bool {
		return t.file == nil || t.next.sequence != changecolumn.BeforeCopy
	})

	for _, t := range cleared {
		for _, fk := range t.applier.Referrers {
			isChild := func(other *mirrorTable) bool { return other.applier.Name == fk.Root.Qualified }
			if fk.OnDelete >= Cascade && !slices.ContainsFunc(cleared, isChild) {
				return t.blame(&stage.Violation{Err: fmt.Errorf(
					"%w: copying it again would change %s through a foreign key; copy that table too, or have its owner run: %s",
					stage.ErrRejected, fk.Child, fk.Drop)})
			}
		}
		if err := t.advance(); err != nil {
			return t.blame(err)
		}
	}

	return x.childrenFirst(cleared, func(t *mirrorTable) error {
		_, err := t.tx.Clear(ctx)
		return err
	})
}

// truncate empties tables that were truncated at the source.
func (x *mirrorTx) truncate(ctx context.Context, tables []*mirrorTable) error {
	return x.childrenFirst(tables, func(t *mirrorTable) error {
		if err := x.guard.beforeClear(ctx, t); err != nil {
			return err
		}

		// What foreign keys have done to this table's rows no longer matters.
		t.marks.reset()
		_, err := t.tx.Clear(ctx)
		return err
	})
}

// childrenFirst runs statements on some tables, in an order in which they can be emptied.
func (x *mirrorTx) childrenFirst(tables []*mirrorTable, statements func(*mirrorTable) error) error {
	slices.SortFunc(tables, func(a, b *mirrorTable) int { return b.rank - a.rank })
	for _, t := range tables {
		if err := x.do(func() error { return statements(t) }); err != nil {
			return t.blame(err)
		}
	}
	return nil
}

// byNextChange is a heap of the tables that have changes left. The table whose next change is the
// earliest in the source's log is on top.
type byNextChange []*mirrorTable

func (h byNextChange) Len() int           { return len(h) }
func (h byNextChange) Less(i, j int) bool { return h[i].next.compare(&h[j].next) < 0 }
func (h byNextChange) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *byNextChange) Push(t any)        { *h = append(*h, t.(*mirrorTable)) }

// Pop removes the last table. It returns nil, because no caller needs the table.
func (h *byNextChange) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}

// changeBatch holds consecutive changes of any tables: either operations or truncates, never both.
type changeBatch struct {
	buffer
	tables    []*mirrorTable // the table of each operation
	unchanged []string       // for each operation, which values it leaves alone; see columnGroup
	acting    *mirrorTable   // the operations' table, if they could trigger foreign keys that refer to it
	truncated []*mirrorTable
}

// applyChanges merges the changes of all tables into the order of the source's log, and applies them
// in batches.
func (x *mirrorTx) applyChanges(ctx context.Context) error {
	left := byNextChange(slices.DeleteFunc(slices.Clone(x.tables), func(t *mirrorTable) bool { return t.file == nil }))
	heap.Init(&left)

	var b changeBatch
	for len(left) > 0 {
		t := left[0]
		if err := x.add(ctx, &b, t); err != nil {
			return err
		}

		if err := t.advance(); err != nil {
			return t.blame(err)
		}
		if t.file == nil {
			heap.Pop(&left)
		} else {
			heap.Fix(&left, 0)
		}
	}
	return x.flush(ctx, &b)
}

// add adds a table's next change to the batch, which it first applies if the change cannot join it.
func (x *mirrorTx) add(ctx context.Context, b *changeBatch, t *mirrorTable) error {
	if t.next.kind == rangeRow {
		if err := x.flush(ctx, b); err != nil {
			return err
		}
		return t.blame(x.deleteRange(ctx, t))
	}

	c, traits := &t.next, &t.applier.Traits
	removesKey := c.Delete || changesKey(c.Op)
	isReferenced := traits.SelfReferencing || len(traits.Referrers) > 0
	mayOrphanRows := removesKey && isReferenced
	var acting *mirrorTable
	if traits.Ordered || mayOrphanRows {
		acting = t
	}

	truncates := c.kind == truncateRow
	var canJoin bool
	if truncates {
		canJoin = len(b.truncated) > 0
	} else {
		canJoin = len(b.truncated) == 0 && acting == b.acting && !t.sink.full(&b.buffer)
	}
	if !canJoin {
		if err := x.flush(ctx, b); err != nil {
			return err
		}
	}

	if truncates {
		b.truncated = append(b.truncated, t)
		return nil
	}
	b.add(c.Op)
	b.tables = append(b.tables, t)
	b.unchanged = append(b.unchanged, string(c.unchanged))
	b.acting = acting
	return nil
}

// flush applies the batch and empties it.
func (x *mirrorTx) flush(ctx context.Context, b *changeBatch) error {
	err := x.truncate(ctx, b.truncated)
	if err == nil && len(b.ops) > 0 {
		err = x.do(func() error { return x.bisect(ctx, b, 0, len(b.ops)) })
	}

	b.reset()
	b.tables = b.tables[:0]
	b.unchanged = b.unchanged[:0]
	b.truncated = b.truncated[:0]
	return err
}

// bisect writes b.ops[from:to]. If the server rejects them, it undoes them and writes each half in
// turn, which comes closer to the source's order. The rejection of a single change is final.
func (x *mirrorTx) bisect(ctx context.Context, b *changeBatch, from, to int) error {
	if to-from == 1 {
		return x.writeTables(ctx, b, from, to)
	}

	err := b.tables[from].applier.try(ctx, "batch", func() error { return x.writeTables(ctx, b, from, to) })
	if !errors.Is(err, stage.ErrRejected) {
		return err
	}

	if err := x.bisect(ctx, b, from, (from+to)/2); err != nil {
		return err
	}
	return x.bisect(ctx, b, (from+to)/2, to)
}

// writeTables writes b.ops[from:to] table by table, parents first.
func (x *mirrorTx) writeTables(ctx context.Context, b *changeBatch, from, to int) error {
	ops, unchanged := map[*mirrorTable][]Op{}, map[*mirrorTable][]string{}
	var tables []*mirrorTable
	for i := from; i < to; i++ {
		t := b.tables[i]
		if ops[t] == nil {
			tables = append(tables, t)
		}
		ops[t] = append(ops[t], b.ops[i])
		unchanged[t] = append(unchanged[t], b.unchanged[i])
	}

	slices.SortFunc(tables, func(a, b *mirrorTable) int { return a.rank - b.rank })
	for _, t := range tables {
		if err := t.write(ctx, x.guard, ops[t], unchanged[t]); err != nil {
			return t.blame(err)
		}

		// Release a table whose changes have all been read, so that the prepared statements of many
		// tables do not add up.
		if t.file == nil {
			_ = t.close()
		}
	}
	return nil
}
