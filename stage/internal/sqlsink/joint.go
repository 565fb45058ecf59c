package sqlsink

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Load is one table's part of a joint transaction. Its methods are called in this order, and none after a
// Reserve that has returned false.
type Load interface {
	Info() Info
	// Reserve locks the table against other replaces and inserts its receipt, which makes any other process
	// that loads the same run wait. It returns false if the table is not to be written after all, because it has
	// a committed receipt, or because the run has decided to commit and a newer replace covers its rows.
	Reserve(ctx context.Context) (writes bool, err error)
	// Clear deletes the rows that a replace removes. It is called only for a replace.
	Clear(ctx context.Context) error
	// Fill inserts the staged rows, and completes the receipt.
	Fill(ctx context.Context) error
}

// JointTx is the transaction that loads the appended and replaced tables of a table set.
type JointTx interface {
	opentx.Tx
	// Graph reads the foreign keys that refer to the tables of some of its loads.
	Graph(ctx context.Context, loads []Load) (Graph, error)
	// Complete checks what the server has deferred, so that only the commit remains.
	Complete(ctx context.Context) error
	// Fail rolls back, and returns err as features.JointLoader reports it. at is the load that has failed, or
	// nil. After upsert.ErrConflict, the tables are loaded in a new transaction.
	Fail(ctx context.Context, err error, at Load) error
}

// Joint has the methods of a features.JointLoader that load its members.
type Joint struct {
	// Members selects the tables that are appended or replaced.
	Members func(all []features.TableLoad) []features.TableLoad
	// Begin starts a transaction for members that have staged files. It may leave out those with a receipt,
	// and begins none if that leaves no load. decided means that the run has decided to commit.
	Begin func(ctx context.Context, members []features.TableLoad, decided bool) (JointTx, []Load, error)

	open opentx.Holder
}

// LoadAll loads the tables before the commit decision, and leaves the transaction open.
func (j *Joint) LoadAll(ctx context.Context, all []features.TableLoad) error {
	return j.open.Load(ctx, j.Members(all), func(ctx context.Context, members []features.TableLoad) (opentx.Tx, error) {
		return j.load(ctx, members, false)
	})
}

// CommitAll commits the transaction of LoadAll, or replays it if it was lost.
func (j *Joint) CommitAll(ctx context.Context, all []features.TableLoad) error {
	return j.open.Commit(ctx, j.Members(all), func(ctx context.Context, members []features.TableLoad) (opentx.Tx, error) {
		tx, err := j.load(ctx, members, true)
		return tx, upsert.AfterDecision(err)
	})
}

// Rollback discards the transaction of LoadAll, so that CommitAll loads the tables again.
func (j *Joint) Rollback() { j.open.Rollback() }

// Sweep rolls back the open transaction if it belongs to the run. A root has no staged files.
func (j *Joint) Sweep(_ context.Context, run runstate.Token, _ []runstate.Handle) error {
	j.open.RollbackRun(run)
	return nil
}

// load returns an open transaction that has loaded the uncommitted tables, or nil if there are none.
func (j *Joint) load(ctx context.Context, members []features.TableLoad, decided bool) (opentx.Tx, error) {
	members = slices.DeleteFunc(slices.Clone(members), func(t features.TableLoad) bool { return len(t.Handles) == 0 })
	for {
		tx, loads, err := j.Begin(ctx, members, decided)
		if err != nil || len(loads) == 0 {
			return nil, err
		}

		failed, err := write(ctx, tx, loads)
		if err == nil {
			return tx, nil
		}

		err = tx.Fail(ctx, err, failed)
		switch {
		case errors.Is(err, upsert.ErrConflict):
			continue
		case errors.Is(err, stage.ErrRefused): // the table has changed since the run checked it
			return nil, cause.Tag(err, stage.ErrUnpublishable)
		}
		return nil, err
	}
}

// write does everything but commit. With an error, it returns the load that has failed, if it is one's.
func write(ctx context.Context, tx JointTx, loads []Load) (failed Load, _ error) {
	// A table that is listed twice would conflict with its own receipt.
	var listed Graph
	for _, l := range loads {
		listed.Tables = append(listed.Tables, Node{Info: l.Info()})
	}
	if err := errors.Join(listed.tableProblems()...); err != nil {
		return nil, stage.Refuse(err)
	}

	// All runs lock their tables in one order, so they cannot deadlock.
	byName := func(a, b Load) int { return strings.Compare(a.Info().Catalog, b.Info().Catalog) }
	isWritten := map[Load]bool{}
	for _, l := range slices.SortedFunc(slices.Values(loads), byName) {
		writes, err := l.Reserve(ctx)
		if err != nil {
			return l, err
		}
		isWritten[l] = writes
	}

	// The foreign keys are checked again under the locks. A table that is not written counts as outside the
	// load, so that no delete cascades into it.
	written := slices.DeleteFunc(slices.Clone(loads), func(l Load) bool { return !isWritten[l] })
	g, err := tx.Graph(ctx, written)
	if err != nil {
		return nil, err
	}
	parentsFirst, err := g.Order(ctx)
	if err != nil {
		return nil, err
	}

	for _, i := range slices.Backward(parentsFirst) {
		if g.Tables[i].Mode != "replace" {
			continue
		}
		if err := written[i].Clear(ctx); err != nil {
			return written[i], err
		}
	}

	for _, i := range parentsFirst {
		if err := written[i].Fill(ctx); err != nil {
			return written[i], err
		}
	}
	return nil, tx.Complete(ctx)
}
