package upsert

import (
	"context"
	"errors"
	"fmt"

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

// JointLoad is one table's part of a joint load, with its uncommitted receipt; see sqlsink.Load. Its store
// must accept a nil Swap.Old in a transaction. After ErrConflict, the caller rolls back and starts over.
type JointLoad struct {
	sink    *Sink
	tx      JointTx
	handles []runstate.Handle
	decided bool
	receipt
}

// JointLoad returns the load of a run's files in tx, which need not have begun, or nil if the run has a receipt.
//
// decided says whether the run has already decided to commit. Before the decision, a newer replace
// of the table causes stage.ErrSuperseded. After it, the table keeps the newer rows.
func (s *Sink) JointLoad(ctx context.Context, tx JointTx, handles []runstate.Handle, decided bool) (*JointLoad, error) {
	r, err := s.receiptOf(ctx, handles[0])
	if err != nil || r.stored != nil {
		return nil, err
	}

	for _, h := range handles {
		r.files = append(r.files, fileOf(h))
	}
	return &JointLoad{sink: s, tx: tx, handles: handles, decided: decided, receipt: r}, nil
}

// Reserve inserts the table's receipt and its list of files. For a replace, it also locks out other runs.
func (t *JointLoad) Reserve(ctx context.Context) (writes bool, _ error) {
	tx := t.tx.Records(t.sink.store)
	t.Base = t.sink.cfg.Now().UnixMicro()
	if err := tx.Swap(ctx, t.advance()); err != nil {
		return false, err
	}

	err := tx.Swap(ctx, Swap{Name: filesRecord(t.run), New: marshal(t.files)})
	if errors.Is(err, ErrConflict) {
		return false, missingReceipt(t.run)
	}
	if err == nil && t.sink.replaces() {
		err = t.takeTurn(ctx, tx)
	}
	return t.File < len(t.files), err
}

// takeTurn orders a replace among the table's other runs. It locks the claim record by recording the
// run as the last writer, and then looks for newer runs. If the run has decided to commit and a
// newer replace covers its rows, takeTurn completes the receipt, so that the table is not loaded.
func (t *JointLoad) takeTurn(ctx context.Context, tx Tx) error {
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

	if !t.decided {
		return t.sink.checkReplace(ctx, t.run)
	}
	if dropped, err := t.sink.yieldToNewer(ctx, &t.receipt, 0); !dropped {
		return err
	}
	return tx.Swap(ctx, t.advance())
}

// Clear deletes the rows that the run replaces, and notes their number in the receipt.
func (t *JointLoad) Clear(ctx context.Context) (err error) {
	t.Replaced = &replaced{Scope: t.sink.cfg.ReplaceWhere}
	t.Replaced.Removed, err = t.tx.Records(t.sink.store).(Clearer).Clear(ctx)
	return err
}

// Fill inserts the table's rows, if it has any, and completes its receipt.
func (t *JointLoad) Fill(ctx context.Context) error {
	return t.sink.guarded(ctx, func() error { return t.fill(ctx) })
}

func (t *JointLoad) fill(ctx context.Context) error {
	t.Upserts = totalRows(t.files)
	if t.Upserts > 0 {
		opened, err := t.sink.table(ctx, t.handles)
		if err != nil {
			return err
		}
		defer release(opened)

		table := opened.(SQLTable)
		if err := t.sink.insertAll(ctx, table, t.tx.Rows(table), t.handles); err != nil {
			return err
		}
	}

	t.File = len(t.files)
	return t.tx.Records(t.sink.store).Swap(ctx, t.advance())
}
