package upsert

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
)

// AtomicOption is the name of the option that sets Settings.AtomicAppend.
const AtomicOption = "atomic_append"

// appendsAtomically reports whether an append takes one transaction. If batches have already written
// some of its rows, or some were declared lost, batches add the rest from the same receipt.
func (s *Sink) appendsAtomically(r receipt, handles []runstate.Handle) bool {
	whole := len(r.Fenced) == 0 && len(handles) == len(r.files)
	return s.cfg.AtomicAppend && s.cfg.Mode == "append" && whole && r.rows() == 0
}

// adviseBatches adds the option that appends in batches to the error of a transaction that is too large.
func (s *Sink) adviseBatches(err error) error {
	if !errors.As(err, new(*TooLargeError)) {
		return err
	}
	return advice.Errorf("%w, or %s, which appends in batches, at least once", err, advice.SetOption(s.cfg.Backend, AtomicOption, "false"))
}

// loadAtomically applies a whole append or replace in one transaction. It writes the receipt, the
// record of the run's progress, twice: first to lock it, which makes other publishers of the run
// wait, and last to complete it.
func (s *Sink) loadAtomically(ctx context.Context, r receipt, handles []runstate.Handle) error {
	opened, err := s.table(ctx, handles)
	if err != nil {
		return err
	}
	defer release(opened)
	table := opened.(SQLTable)

	tx, err := table.Begin(ctx, false)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := tx.Swap(ctx, r.advance()); err != nil {
		return err
	}

	if s.replaces() {
		removed, err := tx.(Clearer).Clear(ctx)
		if err != nil {
			return err
		}
		r.Replaced = &replaced{Scope: s.cfg.ReplaceWhere, Removed: removed}
	}
	if err := s.insertAll(ctx, table, tx, handles); err != nil {
		return err
	}

	r.File = len(r.files)
	r.Upserts = totalRows(r.files)
	if err := tx.Swap(ctx, r.advance()); err != nil {
		return err
	}
	return tx.Commit(ctx, r.files)
}
