package postgres

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// missedBeats is the number of intervals without a heartbeat after which a run counts as dead.
const missedBeats = 8

// ownerNote names the metadata row that holds a run's owner record and heartbeat. It outlives the
// run, because a stalled process can still prepare a transaction after the sweep.
func ownerNote(run runstate.Token) string { return "owner/" + string(run) }

// Register implements stage.Reconciler. It records a run's owner and starts a heartbeat, by which
// other runs can tell whether the run's prepared transactions are abandoned. It then rolls back the
// transactions of earlier attempts, except those of the live handles.
func (s *sink) Register(ctx context.Context, run runstate.Token, attempt int, owner []byte, live []runstate.Handle) error {
	beat := func(ctx context.Context) error {
		_, err := s.query(ctx, s.insertNote("UPDATE SET updated_at = now()"), s.bareName, ownerNote(run), hex.EncodeToString(owner))
		return err
	}
	if err := beat(ctx); err != nil {
		return err
	}

	s.setHeartbeat(run, retry.Every(context.WithoutCancel(ctx), s.env.Heartbeat, func(ctx context.Context) {
		_ = beat(ctx) // at worst, another run fences this one, which then aborts
	}))

	return s.rollBack(ctx, run, attempt, live)
}

// setHeartbeat stops a run's current heartbeat, if any, and records stop as the way to end the next
// one. A nil stop leaves the run without a heartbeat.
func (s *sink) setHeartbeat(run runstate.Token, stop func()) {
	s.mu.Lock()
	previous := s.heartbeats[run]
	s.heartbeats[run] = stop
	if stop == nil {
		delete(s.heartbeats, run)
	}
	s.mu.Unlock()

	if previous != nil {
		previous()
	}
}

// Sweep stops a run's heartbeat and removes its transactions and spool files, except those of the
// live handles.
func (s *sink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	s.setHeartbeat(run, nil)
	if err := s.rollBack(ctx, run, math.MaxInt, live); err != nil {
		return err
	}
	return s.spool.Sweep(run, live)
}

// rollBack rolls back the open and prepared transactions that a run began at this table before the
// given attempt. It keeps those of the live handles, including rebuilt copies.
func (s *sink) rollBack(ctx context.Context, run runstate.Token, attempt int, live []runstate.Handle) error {
	var keep []string
	for _, h := range live {
		a, p, err := s.decode(h)
		if err != nil {
			return err
		}
		keep = append(keep, s.transactionPrefix(a, p))
	}

	stale := func(gid string) bool {
		a, ours := s.parseTransactionID(gid)
		isEarlierAttempt := ours && a.Run == run && a.Attempt < attempt
		isLive := slices.ContainsFunc(keep, func(prefix string) bool { return strings.HasPrefix(gid, prefix) })
		return isEarlierAttempt && !isLive
	}

	s.rollBackOpen(stale)
	gids, err := s.prepared(ctx, "clinkctl:")
	for _, gid := range gids {
		if stale(gid) {
			err = errors.Join(err, s.finishPrepared(ctx, "ROLLBACK PREPARED", gid))
		}
	}
	return err
}

// Transactions lists the prepared transactions of the whole database. Only those of this table get
// an Owner and can be Dead. With watch, it waits as long as is needed to determine Dead.
func (s *sink) Transactions(ctx context.Context, watch bool) ([]stage.Transaction, error) {
	type preparedTransaction struct {
		GID    string
		Micros int64
	}
	rows, err := dbconn.Collect[preparedTransaction](s.query(ctx, `SELECT gid, (extract(epoch FROM prepared) * 1e6)::bigint AS micros
		FROM pg_prepared_xacts WHERE database = current_database() ORDER BY prepared`))
	if err != nil {
		return nil, err
	}

	var transactions []stage.Transaction
	for _, row := range rows {
		a, ours := s.parseTransactionID(row.GID)
		tx := stage.Transaction{ID: row.GID, Since: time.UnixMicro(row.Micros).UTC(), Run: a.Run}
		if ours {
			if err := s.observe(ctx, &tx, watch); err != nil {
				return nil, err
			}
		}
		transactions = append(transactions, tx)
	}
	return transactions, nil
}

// observe sets tx.Owner and tx.Dead from the heartbeat of the transaction's run. With watch, it
// waits until the heartbeat advances or expires, or the transaction ends. It uses the server's
// clock, and does not count the server's downtime.
func (s *sink) observe(ctx context.Context, tx *stage.Transaction, watch bool) error {
	type heartbeat struct {
		Owner, UpdatedAt string
		Expired          bool
	}

	limit := missedBeats * s.env.Heartbeat
	first := "" // the time of the first heartbeat that was read
	start := time.Now()
	for {
		beats, err := dbconn.Collect[heartbeat](s.read(ctx, `SELECT encode(data, 'hex') AS owner, updated_at,
				extract(epoch FROM now() - greatest(updated_at, pg_postmaster_start_time())) > arg4::float8 AS expired
			FROM `+s.metadata+`, pg_prepared_xacts WHERE target = arg1 AND name = arg2 AND gid = arg3`,
			s.bareName, ownerNote(tx.Run), tx.ID, fmt.Sprint(limit.Seconds())))
		if err != nil || len(beats) == 0 {
			return err
		}

		beat := beats[0]
		first = cmp.Or(first, beat.UpdatedAt)
		advanced := beat.UpdatedAt != first
		tx.Dead = !advanced && (beat.Expired || time.Since(start) > 2*limit) // the server's clock may step back
		tx.Owner, err = hex.DecodeString(beat.Owner)
		if err != nil || tx.Dead || advanced || !watch {
			return err
		}

		_ = retry.Sleep(ctx, pollInterval) // the next read reports a cancelled context
	}
}

// Found implements stage.Finder. It lists the artifacts that this table has in prepared
// transactions.
func (s *sink) Found(ctx context.Context) (found []stage.Found, err error) {
	transactions, err := s.Transactions(ctx, false)
	for _, tx := range transactions {
		if a, ours := s.parseTransactionID(tx.ID); ours {
			found = append(found, stage.Found{Run: a.Run, Name: a.Name(), Since: tx.Since})
		}
	}
	return found, err
}
