package upsert

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
)

// JointLoader loads the appended and replaced tables of a run in one transaction. A connector fills
// in its fields, and passes its methods to an opentx.Holder.
type JointLoader struct {
	// SinkOf returns the Sink inside a table that the connector has opened.
	SinkOf func(table stage.Sink) *Sink
	// Order returns the indexes of the tables, each referenced table before those that refer to it.
	Order func(ctx context.Context, tables []stage.Sink) ([]int, error)
	// Begin starts the transaction, given the store of the first table to load.
	Begin func(ctx context.Context, first Store) (JointTx, error)
}

// Load is the opentx.LoadFunc that runs before the commit decision.
func (j JointLoader) Load(ctx context.Context, tables []features.TableLoad) (opentx.Tx, error) {
	return j.load(ctx, tables, false)
}

// Replay is the opentx.LoadFunc that repeats a lost transaction after the commit decision.
func (j JointLoader) Replay(ctx context.Context, tables []features.TableLoad) (opentx.Tx, error) {
	tx, err := j.load(ctx, tables, true)
	return tx, afterDecision(err)
}

// load returns an open transaction that has loaded the uncommitted tables, or nil if there are
// none. decided says whether the run has already decided to commit.
func (j JointLoader) load(ctx context.Context, tables []features.TableLoad, decided bool) (opentx.Tx, error) {
	for {
		pending, err := j.uncommitted(ctx, tables)
		if err != nil || len(pending) == 0 {
			return nil, err
		}

		tx, err := j.Begin(ctx, pending[0].sink.store)
		if err != nil {
			return nil, err
		}
		err = loadJointly(ctx, tx, pending, decided)
		if err == nil {
			return tx, nil
		}

		// A conflict means that another process has changed a receipt or claim, so read them again.
		tx.Rollback()
		if !errors.Is(err, ErrConflict) {
			return nil, err
		}
	}
}

// uncommitted returns the tables that have staged files but no receipt, parents first.
func (j JointLoader) uncommitted(ctx context.Context, tables []features.TableLoad) ([]*jointTable, error) {
	var sinks []stage.Sink
	var pending []*jointTable
	for _, table := range tables {
		if len(table.Handles) == 0 {
			continue
		}

		s := j.SinkOf(table.Table)
		r, err := s.receiptOf(ctx, table.Handles[0])
		if err != nil {
			return nil, err
		}
		if r.stored == nil {
			sinks = append(sinks, table.Table)
			pending = append(pending, &jointTable{sink: s, handles: table.Handles})
		}
	}

	order, err := j.Order(ctx, sinks)
	if err != nil {
		return nil, err
	}

	var sorted []*jointTable
	for _, i := range order {
		sorted = append(sorted, pending[i])
	}
	return sorted, nil
}

// afterDecision turns a refusal into stage.ErrRejected. A run that has decided to commit can no
// longer be refused: it stays pending until someone repairs the table.
func afterDecision(err error) error {
	if errors.Is(err, stage.ErrRefused) {
		return advice.Errorf("%w: %v", stage.ErrRejected, err)
	}
	return err
}
