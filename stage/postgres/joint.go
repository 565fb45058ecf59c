package postgres

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
)

// memberLoad is one table's share of a joint transaction, which loads all appended and replaced
// tables of a set (its members) from their spool files.
type memberLoad struct {
	load
	handle runstate.Handle

	// receipt is the value that proves the commit. It is kept here because load.payload has it only
	// in a replay, or once the rows are sent.
	receipt string
}

// memberLoads returns a load, still without a connection, for each table that has a staged file.
// The sink of every table must be a *member.
func memberLoads(tables []features.TableLoad) (loads []*memberLoad, _ error) {
	for _, t := range tables {
		if len(t.Handles) == 0 {
			continue
		}

		m := features.Of(t.Table).Sink.(*member)
		if len(t.Handles) > 1 {
			return nil, fmt.Errorf("%s has %d artifacts, but a load takes one", m.table.name, len(t.Handles))
		}
		a, p, err := m.table.decode(t.Handles[0])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.table.name, err)
		}

		loads = append(loads, &memberLoad{
			load:    load{sink: m.table, artifact: a, payload: p, resumed: m.staged.Load() != p.Receipt},
			handle:  t.Handles[0],
			receipt: p.Receipt,
		})
	}
	return loads, nil
}

// LoadAll implements features.JointLoader. It loads the members before the run's commit decision,
// and leaves the transaction open.
func (r *root) LoadAll(ctx context.Context, tables []features.TableLoad) error {
	return r.open.Load(ctx, opentx.TablesOfType[*member](tables), r.load)
}

// CommitAll implements features.JointLoader. It commits the transaction of LoadAll, or replays it
// if it was lost, and then advances the tables' sequences.
func (r *root) CommitAll(ctx context.Context, tables []features.TableLoad) error {
	if err := r.open.Commit(ctx, opentx.TablesOfType[*member](tables), r.replay); err != nil {
		return err
	}
	return r.advanceSequences(ctx, tables)
}

// load is the opentx.LoadFunc that runs before the commit decision. It loads the tables and keeps
// the idle transaction alive.
func (r *root) load(ctx context.Context, tables []features.TableLoad) (opentx.Tx, error) {
	// A load that begins with a receipt would count as a replay.
	tx, err := r.transaction(ctx, tables, func(l *memberLoad) { l.payload.Receipt = "" })
	if err != nil || tx == nil {
		return nil, err
	}

	tx.keepAlive()
	if err := r.savePositions(ctx, tx); err != nil {
		tx.Rollback()
		return nil, err
	}
	return tx, nil
}

// replay is the opentx.LoadFunc that repeats a lost transaction after the commit decision. It
// returns nil if the receipts show that the transaction has committed after all.
func (r *root) replay(ctx context.Context, tables []features.TableLoad) (opentx.Tx, error) {
	loads, err := memberLoads(tables)
	if err != nil || len(loads) == 0 {
		return nil, err
	}
	if committed, err := haveReceipts(ctx, loads); err != nil || committed {
		return nil, err
	}

	positions := map[string]position{}
	data, err := r.Note(ctx, positionsNote(loads[0].artifact.Run))
	if err == nil {
		err = json.Unmarshal(data, &positions)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // without a position, every other commit counts as later
		return nil, err
	}

	tx, err := r.transaction(ctx, tables, func(l *memberLoad) {
		l.payload.Seq = positions[l.id].Seq
		l.payload.Deleted = positions[l.id].Deleted
	})
	if err != nil {
		return nil, afterDecision(err)
	}
	return tx, nil
}

// haveReceipts reports whether all of the loads have already been committed.
func haveReceipts(ctx context.Context, loads []*memberLoad) (bool, error) {
	for _, l := range loads {
		if found, err := l.hasReceipt(ctx, l.handle); !found {
			return false, err
		}
	}
	return true, nil
}

// position holds payload.Seq and payload.Deleted of a table's original replace, by which a replay
// detects what others have written since. A single table has both in its handle, but a member's
// handle is journaled before the load.
type position struct {
	Seq     int64  `json:"seq"`
	Deleted string `json:"deleted,omitempty"`
}

// positionsNote names the root's metadata row with a run's positions, by table ID.
func positionsNote(run runstate.Token) string { return "positions/" + string(run) }

// savePositions stores the position of each replace in tx. It commits them on another connection,
// so that they survive if tx is lost.
func (r *root) savePositions(ctx context.Context, tx *jointTx) error {
	positions := map[string]position{}
	for _, l := range tx.loads {
		if l.payload.Mode == "replace" && !l.committed {
			positions[l.id] = position{l.payload.Seq, l.payload.Deleted}
		}
	}
	if len(positions) == 0 {
		return nil
	}

	data, _ := json.Marshal(positions) // it has only strings and integers
	_, err := r.notes.query(ctx, r.notes.insertNote("UPDATE SET data = excluded.data"),
		r.notes.bareName, positionsNote(tx.run), hex.EncodeToString(data))
	return err
}

// transaction loads the tables in a new transaction, and leaves it open. It calls adjust on each
// load first. It returns nil if there is nothing to load.
func (r *root) transaction(ctx context.Context, tables []features.TableLoad, adjust func(*memberLoad)) (*jointTx, error) {
	evicted := false
	for {
		loads, err := memberLoads(tables)
		if err != nil || len(loads) == 0 {
			return nil, err
		}

		conn, err := r.notes.acquireForLoad(ctx)
		if err != nil {
			return nil, err
		}
		for _, l := range loads {
			l.conn = conn
			adjust(l)
		}

		tx := &jointTx{root: r.notes, conn: conn, run: loads[0].artifact.Run, loads: loads}
		if err = tx.write(ctx); err == nil {
			return tx, nil
		}

		// If a stalled joint transaction has locked the table, end that transaction and retry once.
		err = tx.fail(ctx, err)
		isTableLocked := errors.Is(err, stage.ErrBusy) && tx.current != nil
		if evicted || !isTableLocked {
			return nil, err
		}
		evicted = tx.current.evictStalled(ctx)
		if !evicted {
			return nil, err
		}
	}
}
