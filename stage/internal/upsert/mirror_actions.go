package upsert

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/stage"
)

// A mirror may have foreign keys that cascade, as when it was created from a schema dump. A restricted role
// cannot turn them off. Their actions are harmless only if the source's keys have done the same, in which case
// the run's later changes include every affected row. So before each statement, actionGuard marks the rows
// that it will change through foreign keys, and afterwards clears the marks of the statement's own rows.
// A mark that remains at the end is a row that would differ from the source, and the transaction fails.

// DependentFinder is the part of a MirrorTx that follows foreign keys with actions.
type DependentFinder interface {
	// FindDependents visits the keys of the rows that q asks for, in the form of Table.Scan. It sees
	// the transaction's changes so far.
	FindDependents(ctx context.Context, q Dependents, visit func(key Tuple) error) error
	// IdentityOf returns the identity that another table has as a sink, or "" if it has none.
	IdentityOf(ctx context.Context, table TableName) (string, error)
}

// Dependents asks for the rows of a chain's last table that refer to some rows of its first.
type Dependents struct {
	Chain Chain
	// Ops has the rows of the first table, by From if they change their keys. If it is nil, all rows count.
	Ops []Op
	// Changing, unless it is "", names one of Traits.Columns. Only the rows of Ops that get a new
	// value in that column count.
	Changing string
	// Child is the last table. If it is nil, it is enough to visit any one row, with an empty key.
	Child SQLTable
}

// wholeRow takes the place of a changed column's name if the whole row is deleted.
const wholeRow = ""

// effects returns the columns that the foreign key changes in its child table when the given column
// of its parent changes. Both the argument and a result may be wholeRow, for a delete.
func (fk ForeignKey) effects(column string) []string {
	referenced := slices.Index(fk.Referenced, column)
	switch {
	case column == wholeRow && fk.OnDelete == Cascade:
		return []string{wholeRow}
	case column == wholeRow && fk.OnDelete == Overwrite:
		return slices.DeleteFunc(slices.Clone(fk.Columns), func(name string) bool { return slices.Contains(fk.KeptOnDelete, name) })
	case referenced >= 0 && fk.OnUpdate == Cascade:
		return []string{fk.Columns[referenced]}
	case referenced >= 0 && fk.OnUpdate == Overwrite:
		return fk.Columns
	}
	return nil
}

// actionGuard checks the actions of foreign keys in one transaction. Without such keys, it sends nothing.
type actionGuard struct {
	written   map[string]*mirrorTable // the transaction's tables, by Traits.Name
	protected map[string]bool         // the identities of all of the job's mirrors
	isMirror  map[string]bool         // by name, whether a table that is not written is one of those mirrors

	statement int64        // counts the statements
	cause     *mirrorTable // the table that the current statement writes
}

func newActionGuard(tables []*mirrorTable, protected map[string]bool) *actionGuard {
	g := &actionGuard{written: map[string]*mirrorTable{}, protected: protected, isMirror: map[string]bool{}}
	for _, t := range tables {
		g.written[t.applier.Name] = t
	}
	return g
}

// beforeClear marks the rows that deleting all rows of a table will change.
func (g *actionGuard) beforeClear(ctx context.Context, t *mirrorTable) error {
	g.statement++
	g.cause = t
	return g.follow(ctx, t, Dependents{}, wholeRow)
}

// beforeWrite marks the rows that a statement will change through foreign keys. Its operations are
// all of one kind. unchanged is empty, or has a byte for each value: 1 if the statement leaves it
// alone.
func (g *actionGuard) beforeWrite(ctx context.Context, t *mirrorTable, ops []Op, unchanged string) error {
	g.statement++
	g.cause = t
	if len(t.columns.Key) == 0 { // a table without a key only gets inserts
		return nil
	}
	if ops[0].Delete {
		return g.follow(ctx, t, Dependents{Ops: ops}, wholeRow)
	}

	// Key columns change only if the operations change keys, and values unless they are left alone.
	for i, column := range t.applier.Columns {
		mayChange := changesKey(ops[0])
		if value := i - len(t.columns.Key); value >= 0 {
			mayChange = unchanged == "" || unchanged[value] == 0
		}
		if !mayChange {
			continue
		}

		if err := g.follow(ctx, t, Dependents{Ops: ops, Changing: column}, column); err != nil {
			return err
		}
	}
	return nil
}

// follow marks the rows that change if a column changes in the rows that q finds from the table t. With an
// empty chain, those are rows of t itself.
func (g *actionGuard) follow(ctx context.Context, t *mirrorTable, q Dependents, column string) error {
	chain := q.Chain
	parent := t.applier.Name
	if len(chain) > 0 {
		parent = chain[len(chain)-1].Child
	}

	for _, fk := range t.applier.Keys {
		isInChain := slices.ContainsFunc(chain, func(earlier ForeignKey) bool { return earlier.Drop == fk.Drop })
		if fk.Parent != parent || fk.Inherited || isInChain {
			continue
		}

		q.Chain = append(slices.Clip(chain), fk)
		for _, effect := range fk.effects(column) {
			if err := g.reach(ctx, t, q, effect); err != nil {
				return err
			}
		}
	}
	return nil
}

// reach handles a foreign key's change of a column in the rows at the end of q's chain. If the run
// may still write those rows, it marks them. In any other mirror, such a row is an error. In a table
// that is not a mirror, it only follows the foreign keys further.
func (g *actionGuard) reach(ctx context.Context, t *mirrorTable, q Dependents, column string) error {
	finder := t.tx
	fk := q.Chain[len(q.Chain)-1]

	child := g.written[fk.Root.Qualified]
	if child != nil && len(child.columns.Key) > 0 {
		return g.markDependents(ctx, finder, q, child, column)
	}

	isMirror, err := g.belongsToJob(ctx, finder, fk.Root)
	if err != nil {
		return err
	}

	// The owner of another table may want the action, but it can lead on to a mirror.
	if !isMirror {
		return g.follow(ctx, t, q, column)
	}

	// The run neither updates nor deletes any row of this mirror.
	return finder.FindDependents(ctx, q, func(Tuple) error { return unrepeatedAction(fk) })
}

// belongsToJob reports whether a table is one of the job's mirrors.
func (g *actionGuard) belongsToJob(ctx context.Context, finder DependentFinder, table TableName) (bool, error) {
	if g.written[table.Qualified] != nil {
		return true, nil
	}

	if _, known := g.isMirror[table.Qualified]; !known {
		identity, err := finder.IdentityOf(ctx, table)
		if err != nil {
			return false, err
		}
		g.isMirror[table.Qualified] = g.protected[identity]
	}
	return g.isMirror[table.Qualified], nil
}

// markDependents marks the rows of child that q finds, and follows the keys that refer to them in turn.
func (g *actionGuard) markDependents(
	ctx context.Context, finder DependentFinder, q Dependents, child *mirrorTable, column string,
) error {
	// Collect the keys first, on disk if necessary: the connection is busy until the last row has
	// arrived, and one row can have any number of dependents.
	found := child.sink.newNetter()
	defer found.close()

	q.Child = child.applier.table
	if err := finder.FindDependents(ctx, q, func(key Tuple) error { return found.put(Op{Delete: true, Key: key}) }); err != nil {
		return err
	}

	action := keyAction{statement: g.statement, cause: g.cause, key: q.Chain[len(q.Chain)-1], column: column}
	rows := func(visit func(Op) error) error { return found.drain(ctx, visit) }
	return child.sink.inBatches(rows, func(ops []Op) error {
		marked, err := child.mark(ctx, ops, action)
		if err != nil || len(marked) == 0 {
			return err
		}
		return g.follow(ctx, child, Dependents{Ops: marked}, column)
	})
}

// unrepeatedAction returns the error for a foreign key that changes rows of a mirror which the
// source's changes leave alone.
func unrepeatedAction(fk ForeignKey) error {
	return &stage.Violation{Err: fmt.Errorf("%w: a foreign key at the destination would delete or change rows of %s that the source keeps. "+
		"A mirror does not need that key; to drop it, have its owner run: %s", stage.ErrRejected, fk.Root.Qualified, fk.Drop)}
}
