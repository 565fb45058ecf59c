package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

const (
	pollInterval = 50 * time.Millisecond // the pause between checks while waiting for another session
	replayBytes  = 256 << 10             // how much of a spool file is sent at a time
)

// Inspect reports the state of an artifact, which is one load of the table. It is staged while its
// prepared transaction or its spool file (a copy of the rows) exists. It is published once
// its receipt, a row that the load inserts into clinkctl_commits, is visible.
func (s *sink) Inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	a, p, err := s.decode(h)
	if err != nil {
		return stage.Evidence{}, err
	}

	prepared, err := s.prepared(ctx, s.transactionPrefix(a, p))
	if err != nil {
		return stage.Evidence{}, err
	}
	e := stage.Evidence{State: stage.Gone, NeverPublished: true, Detail: "the transaction was rolled back"}
	if len(prepared) > 0 {
		e = stage.Evidence{State: stage.Staged, Detail: "prepared transaction " + prepared[0]}
	} else if p.Spooled {
		switch err := s.spool.Verify(ctx, h); {
		case err == nil:
			e = stage.Evidence{State: stage.Staged, Detail: "spool file " + s.spool.Path(h)}
		case errors.Is(err, spool.ErrLost):
			e.Detail = err.Error()
		default:
			return stage.Evidence{}, err
		}
	}

	// Read the receipt last. In the other order, a concurrent commit would look like a loss.
	switch receipt, err := s.receipt(ctx, a); {
	case err != nil:
		return stage.Evidence{}, err
	case receipt == p.Receipt:
		e = stage.Evidence{State: stage.Published, Detail: "receipt in " + s.commits}
	case receipt == revoked:
		e = stage.Evidence{State: stage.Gone, Detail: "it was revoked by an attempt to take the run back"}
	case receipt != "":
		e = stage.Evidence{State: stage.Foreign, Detail: s.commits + " has a receipt for different rows under this name"}
	}
	return e, nil
}

// receipt returns the receipt that is committed under an artifact's name, or "" if there is none.
func (s *sink) receipt(ctx context.Context, a runstate.Artifact) (string, error) {
	found, err := s.list(ctx, "SELECT receipt FROM "+s.commits+" WHERE target = arg1 AND run = arg2 AND artifact = arg3",
		s.bareName, string(a.Run), a.Name())
	return cmp.Or(found...), err
}

// prepared lists the IDs of this database's prepared transactions that start with prefix.
func (s *sink) prepared(ctx context.Context, prefix string) ([]string, error) {
	return s.list(ctx, "SELECT gid FROM pg_prepared_xacts WHERE database = current_database() AND starts_with(gid, arg1)", prefix)
}

// Publish commits an artifact's open or prepared transaction. If the transaction was lost, it loads
// the spool file again, or returns stage.ErrRestage if there is no intact spool file.
func (s *sink) Publish(ctx context.Context, h runstate.Handle) error {
	a, p, err := s.decode(h)
	if err != nil {
		return err
	}
	prepared, err := s.prepared(ctx, s.transactionPrefix(a, p))
	if err != nil {
		return err
	}

	// A commit that reports an error may still have taken effect, so its error matters only if
	// there is no receipt afterwards.
	var failed error
	if l := s.takeOpen(s.transactionID(a, p)); l != nil {
		failed = l.finish(ctx, "COMMIT", "")
	} else if len(prepared) > 0 { // the receipt's primary key allows only one
		failed = s.finishPrepared(ctx, "COMMIT PREPARED", prepared[0])
	}

	receipt, err := s.receipt(ctx, a)
	if err == nil && receipt == "" && p.Spooled {
		failed = s.replay(ctx, h, a, p)
		receipt, err = s.receipt(ctx, a)
	}

	switch {
	case err != nil:
		return errors.Join(failed, err)
	case receipt == "":
		return cmp.Or(failed, stage.ErrRestage)
	case receipt != p.Receipt:
		return stage.ErrForeign
	}

	if err := s.advanceOwnSequences(ctx, h); err != nil {
		return err
	}
	if p.Spooled {
		return s.spool.Remove(h)
	}
	return nil
}

// replay loads and commits a spool file whose transaction was lost.
func (s *sink) replay(ctx context.Context, h runstate.Handle, a runstate.Artifact, p payload) error {
	file, err := s.spool.Open(ctx, h)
	if err != nil {
		return err
	}
	defer file.Close()

	l, err := s.beginLoad(ctx, a, p)
	if err == nil {
		if err = l.commitFile(ctx, file); err != nil {
			err = l.fail(ctx, err)
		}
	}
	return upsert.AfterDecision(err)
}

// commitFile sends the rows of a spool file, completes the receipt and commits.
func (l *load) commitFile(ctx context.Context, file *spool.Reader) error {
	if err := l.sendFile(ctx, file); err != nil {
		return err
	}
	if err := l.complete(ctx); err != nil {
		return err
	}
	return l.finish(ctx, "COMMIT", "")
}

// sendFile sends a spool file in one COPY, which the caller must end. The COPY is binary if all
// spooled values are binary and the columns still have their types. Otherwise the rows are
// converted to text. Under row-level security, INSERT statements replace the COPY.
func (l *load) sendFile(ctx context.Context, file *spool.Reader) error {
	if l.payload.Types != nil && !l.payload.HasText {
		columns, err := l.match(ctx, lookupOn(l.conn), upsert.Columns{Values: l.payload.Columns}.All())
		if err != nil {
			return err
		}
		l.binary = l.payload.Types.suit(columns)
	}

	// Free the buffer, because a table set keeps a load for each of its tables.
	defer func() { l.input = nil }()

	var records spool.Buffer
	for end := false; !end; {
		record, err := file.Next()
		end = err == io.EOF
		if err == nil {
			records.Add(record)
		} else if !end {
			return err
		}

		if end || len(records.Data) >= replayBytes {
			if err := l.send(ctx, &records); err != nil {
				return err
			}
			records.Reset()
		}
	}
	return nil
}

// Abort rolls back an artifact's transaction and removes its spool file. It returns
// stage.ErrPublished if the artifact has already been committed.
func (s *sink) Abort(ctx context.Context, h runstate.Handle) error {
	a, p, err := s.decode(h)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}

	gid := s.transactionID(a, p)
	if l := s.takeOpen(gid); l != nil {
		l.close()
	} else if !p.Spooled {
		if err := s.finishPrepared(ctx, "ROLLBACK PREPARED", gid); err != nil {
			return err
		}
	}

	switch receipt, err := s.receipt(ctx, a); {
	case err != nil:
		return err
	case receipt == p.Receipt:
		return stage.ErrPublished
	case p.Spooled:
		return s.spool.Remove(h)
	}
	return nil
}

// finishPrepared commits or rolls back a prepared transaction, unless it has already ended.
func (s *sink) finishPrepared(ctx context.Context, command, gid string) error {
	return s.request(ctx, func(ctx context.Context, conn *pgconn.PgConn) error {
		// Retry while another session is finishing the same transaction.
		err := finish(ctx, conn, command, gid)
		for sqlState(err) == wrongState && retry.Sleep(ctx, pollInterval) == nil {
			err = finish(ctx, conn, command, gid)
		}

		if err == nil || sqlState(err) == undefinedObject {
			return nil
		}
		if sqlState(err) == insufficientPrivilege {
			err = fmt.Errorf("%w; repeat the command as the user who prepared it, or as a superuser. If users are rotated, make them act as one role with ALTER ROLE ... SET role", err)
		}
		return fmt.Errorf("%s '%s': %w", command, gid, err)
	})
}

// keepOpen keeps a load's ordinary transaction open until the run decides to commit or abort.
func (s *sink) keepOpen(gid string, l *load) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.staged[gid] = l
}

// takeOpen removes and returns the load that keepOpen has stored under gid, or nil. The caller must
// end its transaction.
func (s *sink) takeOpen(gid string) *load {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.staged[gid]
	delete(s.staged, gid)
	return l
}

// rollBackOpen rolls back the transactions stored by keepOpen whose IDs are selected.
func (s *sink) rollBackOpen(selected func(gid string) bool) {
	s.mu.Lock()
	gids := slices.Collect(maps.Keys(s.staged))
	s.mu.Unlock()

	for _, gid := range gids {
		if !selected(gid) {
			continue
		}
		if l := s.takeOpen(gid); l != nil {
			l.close()
		}
	}
}
