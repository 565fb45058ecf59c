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
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
)

// memberLoad implements sqlsink.Load. It loads one table of a set from its spool file.
type memberLoad struct {
	load
	tx     *jointTx
	handle runstate.Handle

	// receipt is the value that proves the commit. It is kept here because load.payload has it only
	// in a replay, or once the rows are sent.
	receipt string
}

// newMemberLoad returns the load of a member's staged file, still without a transaction.
func newMemberLoad(t features.TableLoad) (*memberLoad, error) {
	m := features.Of(t.Table).Sink.(*member)
	if len(t.Handles) > 1 {
		return nil, fmt.Errorf("%s has %d artifacts, but a load takes one", m.table.name, len(t.Handles))
	}

	a, p, err := m.table.decode(t.Handles[0])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", m.table.name, err)
	}
	return &memberLoad{
		load:    load{sink: m.table, artifact: a, payload: p, resumed: m.staged.Load() != p.Receipt},
		handle:  t.Handles[0],
		receipt: p.Receipt,
	}, nil
}

// Reserve implements sqlsink.Load. A superseded replace only records that it has changed nothing.
func (l *memberLoad) Reserve(ctx context.Context) (writes bool, _ error) {
	if err := l.reserve(ctx); err != nil || l.committed {
		return false, err
	}
	if !l.superseded {
		return true, nil
	}

	if err := l.clear(ctx); err != nil {
		return false, err
	}
	return false, l.fillReceipt(ctx)
}

// Clear implements sqlsink.Load.
func (l *memberLoad) Clear(ctx context.Context) error { return l.clear(ctx) }

// Fill implements sqlsink.Load.
func (l *memberLoad) Fill(ctx context.Context) error {
	l.tx.keepAlive() // a large file takes long to verify
	file, err := l.spool.Open(ctx, l.handle)
	l.tx.stopKeepAlive()
	if err != nil {
		return fmt.Errorf("load %s: %w", l.name, err)
	}
	defer file.Close()

	if err := l.sendFile(ctx, file); err != nil {
		return err
	}
	l.payload.Receipt = l.receipt
	return l.fillReceipt(ctx)
}

// begin is the root's sqlsink.Joint.Begin.
func (r *root) begin(ctx context.Context, members []features.TableLoad, decided bool) (sqlsink.JointTx, []sqlsink.Load, error) {
	tx := &jointTx{root: r.notes, decided: decided}
	for _, m := range members {
		l, err := newMemberLoad(m)
		if err != nil {
			return nil, nil, err
		}
		tx.loads = append(tx.loads, l)
	}

	if len(tx.loads) == 0 {
		return nil, nil, nil
	}
	if decided {
		if committed, err := haveReceipts(ctx, tx.loads); err != nil || committed {
			return nil, nil, err
		}
		if err := tx.restorePositions(ctx); err != nil {
			return nil, nil, err
		}
	}
	if err := tx.begin(ctx); err != nil {
		return nil, nil, tx.Fail(ctx, err, nil)
	}

	var loads []sqlsink.Load
	for _, l := range tx.loads {
		l.tx, l.conn = tx, tx.conn
		if !decided {
			l.payload.Receipt = "" // a load that begins with a receipt counts as a replay
		}
		loads = append(loads, l)
	}
	return tx, loads, nil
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
func (tx *jointTx) savePositions(ctx context.Context) error {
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
	_, err := tx.root.query(ctx, tx.root.insertNote("UPDATE SET data = excluded.data"),
		tx.root.bareName, positionsNote(tx.loads[0].artifact.Run), hex.EncodeToString(data))
	return err
}

// restorePositions gives the loads of a replay their stored positions. Without one, every other commit
// counts as later.
func (tx *jointTx) restorePositions(ctx context.Context) error {
	data, err := tx.root.Note(ctx, positionsNote(tx.loads[0].artifact.Run))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	positions := map[string]position{}
	if err == nil {
		err = json.Unmarshal(data, &positions)
	}
	for _, l := range tx.loads {
		l.payload.Seq = positions[l.id].Seq
		l.payload.Deleted = positions[l.id].Deleted
	}
	return err
}
