package upsert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
)

// A joint load writes the appended and replaced tables of a run in one transaction, which also
// inserts their receipts: the metadata records that prove the commit. It does not hold the claims by
// which other runs lock a table. Instead it updates the claim record of each replaced table, and
// that row's lock keeps other runs out until the transaction ends.

// Member is the part of a Sink that a table of a joint load exposes.
type Member interface {
	stage.Table
	stage.Replacer
	stage.RowComparer
	features.Screener
	features.NoteReplacer
	features.Revoker
}

// JointTx is the transaction of a joint load.
type JointTx interface {
	opentx.Tx
	// Records returns a Tx that can only swap the records of a store and clear its table.
	Records(store Store) Tx
	// Rows returns a Tx on a table, which is valid until the next call.
	Rows(table SQLTable) Tx
	// CheckDeletes returns stage.ErrRefused if clearing these stores would affect the rows of others.
	CheckDeletes(ctx context.Context, cleared []Store) error
}

// TableError is an error at one table of a joint load.
type TableError struct {
	Table string
	Err   error
}

func (e *TableError) Error() string { return fmt.Sprintf("table %s: %v", e.Table, e.Err) }

func (e *TableError) Unwrap() error { return e.Err }

// blame attributes an error to the sink's table, unless it is nil or has a table already.
func (s *Sink) blame(err error) error {
	if _, named := errors.AsType[*TableError](err); err == nil || named {
		return err
	}
	return &TableError{s.cfg.Table, tablename.Blame(s.cfg.Place.To, err)}
}

// jointTable is one table's part of a joint load, with its uncommitted receipt. Its store must accept
// a nil Swap.Old in a transaction.
type jointTable struct {
	sink    *Sink
	handles []runstate.Handle
	receipt
}

// loadJointly writes tables that have no receipt, given parents first, and leaves the transaction
// open. After ErrConflict, the caller rolls back and starts over.
//
// decided says whether the run has already decided to commit. Before the decision, a newer replace
// of a table causes stage.ErrSuperseded. After it, that table keeps the newer rows.
func loadJointly(ctx context.Context, tx JointTx, tables []*jointTable, decided bool) error {
	// Runs lock their tables in one order, so they cannot deadlock.
	byIdentity := slices.SortedFunc(slices.Values(tables), func(a, b *jointTable) int {
		return cmp.Compare(a.sink.Identity(), b.sink.Identity())
	})
	lock := func(t *jointTable) error { return t.lock(ctx, tx.Records(t.sink.store), decided) }
	if err := eachTable(byIdentity, lock); err != nil {
		return err
	}

	// A table whose receipt is complete already has given way to a newer replace.
	tables = slices.DeleteFunc(tables, func(t *jointTable) bool { return t.File == len(t.files) })

	// Clear the replaced tables, children first.
	var replaced []*jointTable
	var stores []Store
	for _, t := range slices.Backward(tables) {
		if t.sink.replaces() {
			replaced = append(replaced, t)
			stores = append(stores, t.sink.store)
		}
	}
	if err := tx.CheckDeletes(ctx, stores); err != nil {
		return err
	}
	if err := eachTable(replaced, func(t *jointTable) error { return t.clear(ctx, tx.Records(t.sink.store)) }); err != nil {
		return err
	}

	return eachTable(tables, func(t *jointTable) error {
		return t.sink.guarded(ctx, func() error { return t.load(ctx, tx) })
	})
}

// eachTable calls do for each table in order. It stops at the first error, and attributes it to its
// table.
func eachTable(tables []*jointTable, do func(*jointTable) error) error {
	for _, t := range tables {
		if err := do(t); err != nil {
			return t.sink.blame(err)
		}
	}
	return nil
}

// lock inserts the table's receipt, which makes other processes that load the same run wait, and its
// list of files. For a replace, it also locks out other runs.
func (t *jointTable) lock(ctx context.Context, tx Tx, decided bool) (err error) {
	t.run, _, err = t.sink.decode(t.handles[0])
	if err != nil {
		return err
	}
	for _, h := range t.handles {
		t.files = append(t.files, fileOf(h))
	}

	t.Base = t.sink.cfg.Now().UnixMicro()
	if err := tx.Swap(ctx, t.advance()); err != nil {
		return err
	}

	err = tx.Swap(ctx, Swap{Name: filesRecord(t.run), New: marshal(t.files)})
	if errors.Is(err, ErrConflict) {
		return missingReceipt(t.run)
	}
	if err != nil || !t.sink.replaces() {
		return err
	}

	return t.takeTurn(ctx, tx, decided)
}

// takeTurn orders a replace among the table's other runs. It locks the claim record by recording the
// run as the last writer, and then looks for newer runs. If the run has decided to commit and a
// newer replace covers its rows, takeTurn completes the receipt, so that the table is not loaded.
func (t *jointTable) takeTurn(ctx context.Context, tx Tx, decided bool) error {
	var c claim
	old, err := t.sink.load(ctx, ClaimRecord, &c)
	if err != nil {
		return err
	}
	if c.Holder.Run != "" {
		return fmt.Errorf("%w: run %s has not finished its changes; wait for it, or rerun its job if it has died",
			stage.ErrBusy, c.Holder.Run)
	}

	c.Version++
	c.record(claimant{Run: t.run, Export: t.run}, t.Base+totalRows(t.files)+1, true)
	if err := tx.Swap(ctx, Swap{ClaimRecord, old, marshal(c)}); err != nil {
		return err
	}

	if !decided {
		return t.sink.checkReplace(ctx, t.run)
	}
	if dropped, err := t.sink.yieldToNewer(ctx, &t.receipt, 0); !dropped {
		return err
	}
	return tx.Swap(ctx, t.advance())
}

// clear deletes the rows that the run replaces, and notes their number in the receipt.
func (t *jointTable) clear(ctx context.Context, tx Tx) (err error) {
	t.Replaced = &replaced{Scope: t.sink.cfg.ReplaceWhere}
	t.Replaced.Removed, err = tx.(Clearer).Clear(ctx)
	return err
}

// load inserts the table's rows, if it has any, and completes its receipt.
func (t *jointTable) load(ctx context.Context, joint JointTx) error {
	t.Upserts = totalRows(t.files)
	if t.Upserts > 0 {
		opened, err := t.sink.table(ctx, t.handles)
		if err != nil {
			return err
		}
		defer release(opened)

		table := opened.(SQLTable)
		if err := t.sink.insertAll(ctx, table, joint.Rows(table), t.handles); err != nil {
			return err
		}
	}

	t.File = len(t.files)
	return joint.Records(t.sink.store).Swap(ctx, t.advance())
}
