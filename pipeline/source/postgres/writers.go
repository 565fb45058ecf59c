package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// lockedTables lists the user tables that planning the relation has locked, which include its
// partitions and the tables behind views. Lower OIDs belong to the system.
const lockedTables = `SELECT DISTINCT c.oid FROM pg_catalog.pg_locks l
	JOIN pg_catalog.pg_class c ON c.oid = l.relation
	WHERE l.pid = pg_backend_pid() AND l.locktype = 'relation' AND c.oid >= 16384 AND c.relkind IN ('r', 'p', 'm', 'f')`

// writeLocks lists the transactions that hold or await the lock of INSERT, UPDATE, MERGE and COPY
// on the tables $1. Every role can read pg_locks. A prepared transaction keeps its virtual ID and
// has no process.
const writeLocks = `SELECT DISTINCT relation, virtualtransaction, pid FROM pg_catalog.pg_locks
	WHERE locktype = 'relation' AND mode = 'RowExclusiveLock' AND relation = ANY ($1::oid[])
	AND database = (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())`

// starts lists when the open transaction of each process began. It omits the sessions of other
// roles unless the user is in pg_read_all_stats.
const starts = `SELECT pid, (1000000 * extract(epoch FROM xact_start))::int8 AS micros
	FROM pg_catalog.pg_stat_activity WHERE xact_start IS NOT NULL`

var _ interface {
	sqldb.Server
	sqldb.WriterLister
	sqldb.Limited
} = (*database)(nil)

// WatchWriters implements sqldb.WriterLister. It notes which tables the current snapshot has
// locked, and returns a function that lists the open transactions which write to them. An
// incremental job must not move its cursor past rows that these transactions have yet to commit.
func (db *database) WatchWriters(ctx context.Context) (func(context.Context) ([]sqldb.Writer, error), error) {
	tables, err := db.Query(ctx, lockedTables)
	return func(ctx context.Context) ([]sqldb.Writer, error) { return db.writers(ctx, tables.Values()) }, err
}

// WatchWriters implements sqldb.WriterLister for one of many tables.
func (t *table) WatchWriters(context.Context) (func(context.Context) ([]sqldb.Writer, error), error) {
	var oids []string
	known := false
	return func(ctx context.Context) (_ []sqldb.Writer, err error) {
		if !known {
			oids, err = t.underlyingTables(ctx)
			if err != nil {
				return nil, err
			}
			known = true
		}
		return t.attached.writers(ctx, oids)
	}, nil
}

// underlyingTables returns the OIDs of the tables that reading t involves. It is called outside a
// snapshot. Only the locks of a separate snapshot show the tables behind a view or a policy.
func (t *table) underlyingTables(ctx context.Context) ([]string, error) {
	if t.relation.kind != plainView && !t.relation.secured {
		return t.relation.oids(), nil
	}

	if _, err := t.attached.Begin(ctx, t.relation.scope()); err != nil {
		return nil, err
	}
	locked, err := t.attached.Query(ctx, lockedTables)
	if err != nil {
		return nil, err
	}
	return locked.Values(), t.attached.End(ctx)
}

// writers returns the open transactions that write to the tables with the given OIDs.
func (db *database) writers(ctx context.Context, oids []string) ([]sqldb.Writer, error) {
	type request struct {
		oids  []string
		byOID map[string][]sqldb.Writer
	}
	own := &request{oids: oids}
	err := sqldb.Together(ctx, "writers", own, func(ctx context.Context, all []*request) error {
		var wanted []string
		for _, r := range all {
			wanted = append(wanted, r.oids...)
		}
		byOID, err := db.writersByOID(ctx, wanted)
		for _, r := range all {
			r.byOID = byOID
		}
		return err
	})

	var writers []sqldb.Writer
	for _, oid := range oids {
		for _, w := range own.byOID[oid] {
			if !slices.Contains(writers, w) {
				writers = append(writers, w)
			}
		}
	}
	return writers, err
}

// writersByOID returns the open transactions that write to each of some tables. A writer's Start is
// zero if the role cannot see it.
func (db *database) writersByOID(ctx context.Context, oids []string) (map[string][]sqldb.Writer, error) {
	type writeLock struct{ Relation, VirtualTransaction, PID string }
	type transactionStart struct {
		PID    string
		Micros int64
	}

	locks, err := dbconn.Collect[writeLock](db.Query(ctx, writeLocks, arrayOf(oids)))
	if err != nil || len(locks) == 0 {
		return nil, err
	}

	// A process may have begun another transaction since the first query. The later start does no
	// harm, because the transaction that had the lock has then ended.
	sessions, err := dbconn.Collect[transactionStart](db.Query(ctx, starts))
	if err != nil && !denied(err) {
		return nil, err
	}

	writers := map[string][]sqldb.Writer{}
	for _, lock := range locks {
		pid := lock.PID
		w := sqldb.Writer{ID: lock.VirtualTransaction, Name: "the transaction of process " + pid}
		if pid == "" {
			w.Name = "a prepared transaction (see pg_prepared_xacts)"
		} else if i := slices.IndexFunc(sessions, func(s transactionStart) bool { return s.PID == pid }); i >= 0 {
			w.Start = time.UnixMicro(sessions[i].Micros)
		}
		writers[lock.Relation] = append(writers[lock.Relation], w)
	}
	return writers, nil
}

// denied reports whether a statement has failed for lack of a privilege, as when an administrator
// has revoked the access to a system view.
func denied(err error) bool { return errorCode(err) == insufficientPrivilege }

// CursorLimit implements sqldb.Limited. It tells the user what this session cannot see of the
// transactions that may commit rows late, or returns "" if it sees everything.
func (db *database) CursorLimit(ctx context.Context, _ sqldb.Relation, _ bool) (string, error) {
	return sqldb.AskOnce(ctx, "cursor limit", db.sessionLimit)
}

// sessionLimit returns the result of CursorLimit, which is the same for all tables.
func (db *database) sessionLimit(ctx context.Context) (string, error) {
	type serverFacts struct {
		Standby, SeesStarts bool
		Role                string
	}
	server, err := dbconn.CollectOne[serverFacts](db.Query(ctx, `SELECT pg_is_in_recovery() AS standby,
		pg_has_role('pg_read_all_stats', 'USAGE') AS sees_starts, quote_ident(current_user) AS role`))

	switch {
	case err != nil:
		return "", err
	case server.Standby:
		return sqldb.ReplicaLimit, nil
	case server.SeesStarts:
		return "", nil
	}
	return "this role sees which transactions write to the source but not when they began, so a run waits for them to end; " +
		"to show it their start, run: GRANT pg_read_all_stats TO " + server.Role, nil
}
