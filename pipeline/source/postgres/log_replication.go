package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

// More SQLSTATE codes.
const (
	prerequisiteState = "55000"
	undefinedObject   = "42704"
	objectInUse       = "55006"
	lockNotAvailable  = "55P03"

	invalidColumnReference = "42P10"
)

// replication is a connection to a walsender.
type replication struct {
	conn    *pgconn.PgConn
	system  pglogrepl.IdentifySystemResult
	warning error // with which the server skips changes, or holds them back

	hasStreamed bool // it no longer takes queries, and the server's wal_sender_timeout applies
}

// replicate opens a connection that writes values as a snapshot's does.
func (l *changeLog) replicate(ctx context.Context) (r *replication, err error) {
	db := l.control
	if l.settings == "" {
		_, settings, _ := strings.Cut(db.beginStatements(), ";")
		localized, err := db.localizesMoney(ctx)
		if err != nil {
			return nil, err
		}
		if localized {
			settings += plainMoney
		}
		// The lock timeout limits the wait of a new slot for open transactions.
		l.settings = settings + "; SET lock_timeout = '2min'; SET statement_timeout = 0; SET client_min_messages = warning"
	}
	r = &replication{}
	cfg := db.cfg.Copy()
	cfg.RuntimeParams["replication"] = "database"
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if strings.Contains(n.Message, "synchronized_standby_slots") { // the server would wait without a limit
			r.warning = fmt.Errorf("the server holds back changes for a standby that is not connected (%s); start that standby, or remove its slot from the setting", n.Message)
		} else if n.Code == prerequisiteState {
			r.warning = &changes.Diverged{Log: "the server has skipped changes: " + n.Message}
		}
	}
	if r.conn, err = dial(ctx, cfg); err != nil {
		return nil, fmt.Errorf("open a replication connection, which cannot pass through a pooler: %w", err)
	}

	// Only a walsender understands this command, which shows that the session is not a pooled one.
	r.system, err = pglogrepl.IdentifySystem(ctx, r.conn)
	if err == nil {
		err = dbconn.Exec(ctx, r.conn, strings.ReplaceAll(l.settings+dbconn.LocalLimits(r.conn), "SET LOCAL", "SET"))
	}
	if err != nil {
		r.close()
		return nil, dbconn.Classify(err)
	}
	return r, nil
}

func (r *replication) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()

	// Behind a stuck tunnel, the server would never see a close. Disconnect ends a session that does not answer.
	if !r.hasStreamed {
		_ = dbconn.Exec(ctx, r.conn, "SELECT 1")
	}
	dbconn.Disconnect(ctx, r.conn)
}

// checkPosition makes sure that a position is in this server's log, and that the slot, which may be nil, has kept it.
func (r *replication) checkPosition(ctx context.Context, at position, slot *slotInfo) error {
	end := r.system.XLogPos
	if r.system.SystemID == at.System && r.system.Timeline > at.Timeline {
		history, err := pglogrepl.TimelineHistory(ctx, r.conn, r.system.Timeline)
		if err != nil {
			return dbconn.Classify(err)
		}
		end = 0
		for line := range strings.Lines(string(history.Content)) { // a parent timeline, and where it was left
			if fields := strings.Fields(line); len(fields) > 1 && fields[0] == fmt.Sprint(at.Timeline) {
				end, _ = pglogrepl.ParseLSN(fields[1]) // an invalid one is 0
			}
		}
	}
	var problem string
	switch {
	case r.system.SystemID != at.System:
		problem = "the source is another server than the one that the job has read"
	case r.system.Timeline < at.Timeline || end < max(at.LSN, at.Witness.LSN):
		problem = fmt.Sprintf("the source was restored or has failed over to a time before the job's position %s", at.LSN)
	case slot == nil:
		problem = fmt.Sprintf("the replication slot %s no longer exists", at.Slot)
	case slot.Lost:
		problem = fmt.Sprintf("the server has invalidated the replication slot %s, and removed its log", at.Slot)
	case slot.confirmed() > at.LSN:
		problem = fmt.Sprintf("the replication slot %s is at %s, beyond the job's position %s; a destination was restored, or the slot was recreated or has another consumer",
			at.Slot, slot.Confirmed, at.LSN)
	default:
		return nil
	}
	return &changes.Diverged{Log: problem}
}

// confirmed is 0 while the slot is being created.
func (s *slotInfo) confirmed() pglogrepl.LSN {
	lsn, _ := pglogrepl.ParseLSN(s.Confirmed)
	return lsn
}

// createsFailoverSlot reports whether a new slot is one that standbys can synchronize. The server sends such
// a slot only what the standbys in synchronized_standby_slots have received, so those must be connected.
func (l *changeLog) createsFailoverSlot() bool { return l.version >= 170000 && l.absentStandbys == "" }

// failoverNotice is needed because a standby keeps a slot only once the slot has caught up with it, which takes a run.
const failoverNotice = "the new slot survives a failover only once the standby's pg_replication_slots shows it as " +
	"`synced AND NOT temporary AND invalidation_reason IS NULL`; if the server has a standby, run the job until it does"

// slotStatement is what createSlot does, for an administrator.
func (l *changeLog) slotStatement(name string) string {
	var options string
	if l.createsFailoverSlot() {
		options = ", failover => true"
	}
	return fmt.Sprintf("SELECT pg_create_logical_replication_slot('%s', 'pgoutput'%s);", name, options)
}

var errOpenTransaction = errors.New("a transaction has been open for minutes; find it in pg_stat_activity or pg_prepared_xacts, and end it")

// createSlot creates the job's slot if existing is nil or lost, and otherwise a temporary one. It returns
// the name of its snapshot, and where in the log that is.
func (l *changeLog) createSlot(ctx context.Context, r *replication, name string, existing *slotInfo) (snapshot string, at pglogrepl.LSN, err error) {
	defer stall.Wait(ctx, "wait for open transactions to create the replication slot", name)()
	temporary := existing != nil && !existing.Lost
	if temporary {
		name = fmt.Sprintf("clinkctl_copy_%d", r.conn.PID())
	} else {
		if err := l.dropSlot(ctx, name); err != nil {
			return "", 0, err
		}
		l.created.slot = name // it may exist even after an error
	}
	options := pglogrepl.CreateReplicationSlotOptions{Temporary: temporary, SnapshotAction: "EXPORT_SNAPSHOT"}
	if !temporary && l.createsFailoverSlot() {
		options.SnapshotAction = "(SNAPSHOT 'export', FAILOVER)"
	}
	created, err := pglogrepl.CreateReplicationSlot(ctx, r.conn, sqldb.Postgres.Quote(name), "pgoutput", options)
	if errorCode(err) == lockNotAvailable {
		return "", 0, fmt.Errorf("create the replication slot %s: %w", name, errOpenTransaction)
	}
	if err != nil {
		return "", 0, fmt.Errorf("create the replication slot %s: %w", name, withHint(dbconn.Classify(err)))
	}
	at, err = pglogrepl.ParseLSN(created.ConsistentPoint)
	return created.SnapshotName, at, err
}

// retryWhileSlotInUse repeats f for a few seconds while the slot is in use, as it is until the server notices
// that a connection has ended.
func retryWhileSlotInUse(ctx context.Context, f func() error) error {
	policy := retry.Policy{
		Backoff:   retry.Exponential(5*time.Millisecond, time.Second),
		Attempts:  15,
		Sleep:     retry.Sleep,
		Retryable: func(err error) bool { return errorCode(err) == objectInUse },
	}
	err := policy.Do(ctx, f)
	if errorCode(err) == objectInUse {
		return fmt.Errorf("%v%.0w", err, stage.ErrBusy)
	}
	return err
}

// start begins to stream. Values come as text, because only the server can format those of most types.
func (r *replication) start(ctx context.Context, slot string, from pglogrepl.LSN) error {
	r.hasStreamed = true
	quoted := sqldb.Postgres.Quote(slot)
	return retryWhileSlotInUse(ctx, func() error {
		err := pglogrepl.StartReplication(ctx, r.conn, quoted, from, pglogrepl.StartReplicationOptions{
			PluginArgs: []string{"proto_version '1'", "messages 'true'", "publication_names '" + quoted + "'"}})
		if errorCode(err) == objectInUse { // the library leaves the rest of the reply unread
			r.discardReply(ctx)
		}
		return dbconn.Classify(err)
	})
}

func (r *replication) discardReply(ctx context.Context) {
	for {
		message, err := r.conn.ReceiveMessage(ctx)
		if _, ready := message.(*pgproto3.ReadyForQuery); ready || err != nil {
			return
		}
	}
}

// confirm tells the server that the log before a position is no longer needed.
func (r *replication) confirm(ctx context.Context, lsn pglogrepl.LSN) error {
	update := pglogrepl.StandbyStatusUpdate{WALWritePosition: lsn, WALFlushPosition: lsn, WALApplyPosition: lsn}
	return pglogrepl.SendStandbyStatusUpdate(ctx, r.conn, update)
}

// Acknowledge lets the server remove the log that the run after a position does not need.
func (l *changeLog) Acknowledge(ctx context.Context, stored json.RawMessage) error {
	at, err := l.open(ctx, changes.Request{From: stored})
	if err != nil {
		return err
	}
	r, err := l.replicate(ctx)
	if err != nil {
		return err
	}
	defer r.close()
	slot, err := l.slot(ctx, at.Slot)
	if err != nil {
		return err
	}
	if slot != nil && slot.confirmed() >= at.retained() {
		return nil
	}
	if err := r.checkPosition(ctx, at, slot); err != nil {
		return err
	}
	if err := r.start(ctx, at.Slot, at.retained()); err != nil {
		return err
	}
	if err := r.confirm(ctx, at.retained()); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = r.conn.Conn().Close() })() // the library ignores the context
	if _, err := pglogrepl.SendStandbyCopyDone(ctx, r.conn); err != nil {
		return dbconn.Classify(err)
	}
	return l.freeLog(ctx, at)
}

// safeAdvance has the first release of each major version whose pg_replication_slot_advance does not
// let vacuum remove catalog rows that decoding still needs. Later major versions never did.
var safeAdvance = map[int]int{14: 140018, 15: 150013, 16: 160009, 17: 170005}

// freeLog follows a confirmation, which moves the start of a slot's log only to the first possible
// point. The server finds the last one by skimming the confirmed log, as the next run would otherwise.
func (l *changeLog) freeLog(ctx context.Context, at position) error {
	if l.version < safeAdvance[l.version/10000] {
		return nil
	}

	defer stall.Wait(ctx, "advance the replication slot", at.Slot)()
	advance := fmt.Sprintf("SET LOCAL statement_timeout = 0; SELECT pg_replication_slot_advance(%s, '%s')", literal(at.Slot), at.retained())
	return retryWhileSlotInUse(ctx, func() error { return l.exec(ctx, advance) })
}

// read passes the messages after its position to d, until that is done.
func (r *replication) read(ctx context.Context, l *changeLog, d *decoding) error {
	from := d.from
	defer stall.Wait(ctx, "read the replication slot", from.Slot)()
	start := from.LSN
	d.unverified = from.Witness != (witness{}) && from.Witness != l.seen
	if d.unverified {
		start = from.retained()
	}
	if err := r.start(ctx, from.Slot, start); err != nil {
		return err
	}
	// The server silently skips what the slot has passed, and only now can nobody else move it.
	slot, err := l.slot(ctx, from.Slot)
	if err != nil {
		return err
	}
	if slot == nil || slot.confirmed() > from.LSN {
		return &changes.Diverged{Log: "the replication slot " + from.Slot + " has another consumer"}
	}
	defer context.AfterFunc(ctx, func() { _ = r.conn.Conn().Close() })()
	in := messagesOf(r.conn)
	monitor := stall.From(ctx)
	safe := slot.confirmed()
	var confirmed pglogrepl.LSN
	const (
		logData         = 'w'
		keepalive       = 'k'
		headerBytes     = 25
		confirmInterval = 1 << 16
	)
	for n := 0; !d.done; n++ {
		data, ok := in.take('d')
		if !ok {
			if data, err = r.receive(); err != nil {
				return cmp.Or(ctx.Err(), err)
			}
			monitor.Advance()
		}
		if data[0] == logData {
			err = d.message(data[headerBytes:])
		}
		if !d.unverified && !d.endsAtSnapshot { // the previous run is done, since only a copy follows a partial one
			safe = max(safe, from.retained())
		}
		replyRequested := data[0] == keepalive && data[len(data)-1] != 0
		confirmationDue := replyRequested || safe != confirmed || n%confirmInterval == 0
		if err == nil && confirmationDue {
			confirmed = safe
			err = r.confirm(ctx, safe)
		}
		if err = cmp.Or(r.warning, err); err != nil {
			return err
		}
	}
	l.seen = d.to.Witness
	return nil
}

func (r *replication) receive() ([]byte, error) {
	for {
		message, err := r.conn.ReceiveMessage(context.Background()) // watching a context costs more than a change
		switch m := message.(type) {
		case nil:
			return nil, fmt.Errorf("read the log: %w", dbconn.Classify(err))
		case *pgproto3.CopyData:
			return m.Data, nil
		case *pgproto3.NoticeResponse:
			if r.warning != nil {
				return nil, r.warning
			}
		case *pgproto3.ErrorResponse:
			return nil, streamError(m)
		case *pgproto3.CopyDone, *pgproto3.CommandComplete:
			return nil, errors.New("read the log: the server is shutting down")
		}
	}
}

// streamError keeps the cause and the code of an error in the stream. It hides the driver's error,
// whose code would make a failure to decode pass for an invalid job.
func streamError(m *pgproto3.ErrorResponse) error {
	reply, _ := errors.AsType[cause.Reply](dbconn.Classify(pgconn.ErrorResponseToPgError(m)))
	reply.Err = fmt.Errorf("read the log: %v", reply.Err)
	return reply
}
