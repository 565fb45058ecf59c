package upsert

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// SelfReference is a foreign key from a table to itself. Its columns are
// positions in an operation's key followed by its values.
type SelfReference struct{ Columns, Referenced []int }

// SelfReferencesOf returns a table's foreign keys to itself whose columns are all written. Names are quoted.
func SelfReferencesOf(table string, written []string, keys []ForeignKey) (references []SelfReference) {
	positions := func(names []string) (all []int) {
		for _, name := range names {
			all = append(all, slices.Index(written, name))
		}
		return all
	}

	for _, fk := range keys {
		if fk.Child != table || fk.Parent != table {
			continue
		}
		r := SelfReference{Columns: positions(fk.Columns), Referenced: positions(fk.Referenced)}
		allWritten := !slices.Contains(r.Columns, -1) && !slices.Contains(r.Referenced, -1)
		if allWritten {
			references = append(references, r)
		}
	}
	return references
}

// insertAll inserts the handles' rows in source order or, if a row precedes the one that it refers to,
// parents first.
func (s *Sink) insertAll(ctx context.Context, table SQLTable, tx Tx, handles []runstate.Handle) error {
	a := &applier{Traits: table.Traits(), table: table, tx: tx}
	return s.insertRows(ctx, a, s.rowsOf(ctx, handles), func(statements func() error) error { return statements() })
}

// insertRows inserts rows with distinct keys in batches. If the server rejects them and the table
// refers to itself, it undoes them and inserts them again, each row after the one that it refers to.
// It executes all statements through do, so that the caller can lock the connection meanwhile.
func (s *Sink) insertRows(ctx context.Context, a *applier, rows opSource, do func(statements func() error) error) error {
	insert := func(rows opSource) error {
		return s.inBatches(rows, func(ops []Op) error {
			for i := range ops {
				ops[i].id = int32(i) // distinct keys have distinct IDs
			}
			return do(func() error { return a.apply(ctx, ops) })
		})
	}
	if len(a.SelfReferences) == 0 {
		return insert(rows)
	}

	exec := func(statement string) error {
		return do(func() error { return a.tx.Exec(ctx, statement+" source_order") })
	}
	if err := exec("SAVEPOINT"); err != nil {
		return err
	}

	err := insert(rows)
	if errors.Is(err, stage.ErrRejected) {
		if err = exec("ROLLBACK TO SAVEPOINT"); err == nil {
			err = insert(parentsFirst(s.cfg.Place.Spool, a.SelfReferences, rows))
		}
	}
	if err != nil {
		return err
	}

	return exec("RELEASE SAVEPOINT")
}

// parentsFirst returns the rows sorted so that each follows the rows that it refers to. Rows on a
// cycle come last. It compares values by their encoding. It reads rows twice and uses bounded
// memory, with temporary files in dir.
func parentsFirst(dir string, references []SelfReference, rows opSource) opSource {
	return func(visit func(Op) error) error {
		g, err := newGraph(dir)
		if err != nil {
			return err
		}
		defer g.close()

		// Store each row as a node, which can be found by its number and by its referenced values.
		err = rows(func(op Op) error {
			node := g.store(Tuple(nil).Append(binary.AppendVarint(nil, op.Seq), op.Key, op.Values))
			g.nodes.set(numberKey(0, op.Seq), node)
			for i, r := range references {
				if value := op.project(i, r.Referenced); value != nil {
					g.nodes.set(value, node)
				}
			}
			return g.failure()
		})
		if err != nil {
			return err
		}

		// Link each row to the rows that it refers to.
		err = rows(func(op Op) error {
			for i, r := range references {
				node := g.nodes.get(numberKey(0, op.Seq))
				parent := g.nodes.get(op.project(i, r.Columns))
				if parent != 0 && parent != node {
					g.link(parent, node) // reversed, because peel starts with the children
				}
			}
			return g.failure()
		})
		if err != nil {
			return err
		}

		// Visit the nodes in order. Each has the three fields that were stored above.
		_, err = g.peel(func(row Tuple) error {
			seq, _ := binary.Varint(row.Field(0))
			return visit(Op{Seq: seq, Key: row.Field(1), Values: row.Field(2)})
		})
		return err
	}
}

// project returns a lookup key that consists of the index of a SelfReference and the operation's
// fields at the given positions. A child's Columns give the same key as its parent's Referenced. It
// returns nil if a field is NULL, since NULL refers to nothing.
func (op Op) project(reference int, positions []int) Tuple {
	fields := Tuple(slices.Concat(op.Key, op.Values))
	projected := Tuple(numberKey(1, int64(reference)))
	for _, position := range positions {
		value := fields.Field(position)
		if value == nil {
			return nil
		}
		projected = projected.Append(value)
	}
	return projected
}

// writeParentsFirst writes operations with distinct keys: the deletes, and then the upserts sorted by
// their references.
func (a *applier) writeParentsFirst(ctx context.Context, ops []Op) error {
	deletes, upserts := Split(ops)
	unsorted := func(visit func(Op) error) error {
		for _, op := range upserts {
			if err := visit(op); err != nil {
				return err
			}
		}
		return nil
	}

	var sorted []Op
	visitSorted := parentsFirst("", a.SelfReferences, unsorted)
	err := visitSorted(func(op Op) error {
		sorted = append(sorted, op)
		return nil
	})
	if err != nil {
		return err
	}

	// Even sorted rows may need bisection, because one statement may update before it inserts.
	for _, step := range [][]Op{deletes, sorted} {
		if len(step) == 0 {
			continue
		}
		if err := a.sift(ctx, step, a.skipOverwritten(nil)); err != nil {
			return err
		}
	}
	return nil
}
