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
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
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

// replication is a connection to a walsender, the server process that streams the log.
type replication struct {
	conn    *pgconn.PgConn
	system  pglogrepl.IdentifySystemResult // the server's identity, timeline and end of log on connecting
	warning error                          // set when the server warns that it skips changes or holds them back

	// hasStreamed means that the connection no longer takes queries, and that the server's
	// wal_sender_timeout applies to it.
	hasStreamed bool
}

// replicate opens a replication connection. It has the same settings as a snapshot's connection, so
// that a value has the same text in the log as in a copy.
func (l *changeLog) replicate(ctx context.Context) (r *replication, err error) {
	db := l.control
	if l.settings == "" {
		_, settings, _ := strings.Cut(db.beginStatements(), ";") // drop the BEGIN
		localized, err := db.localizesMoney(ctx)
		if err != nil {
			return nil, err
		}
		if localized {
			settings += plainMoney
		}

		// The lock timeout limits the wait of a new slot for open transactions.
		l.settings = settings + db.liftTimeLimits() + "; SET lock_timeout = '2min'; SET statement_timeout = 0; SET client_min_messages = warning"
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

// close ends the connection on a best-effort basis.
func (r *replication) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()

	// Behind a stuck tunnel, the server would never see the connection close. Probe the session
	// first, because Disconnect ends a session that does not answer.
	if !r.hasStreamed {
		_ = dbconn.Exec(ctx, r.conn, "SELECT 1")
	}
	dbconn.Disconnect(ctx, r.conn)
}

// checkPosition makes sure that a stored position is in this server's log, and that the slot has
// kept the log from there on. Otherwise it returns a *changes.Diverged. slot is nil if it does not
// exist.
func (r *replication) checkPosition(ctx context.Context, at position, slot *slotInfo) error {
	// Find where the position's timeline ends. After a failover or restore, that is where the
	// server left the timeline, or 0 if the timeline is not in the server's history.
	end := r.system.XLogPos
	if r.system.SystemID == at.System && r.system.Timeline > at.Timeline {
		history, err := pglogrepl.TimelineHistory(ctx, r.conn, r.system.Timeline)
		if err != nil {
			return dbconn.Classify(err)
		}

		// Each line has a parent timeline, and the LSN at which it was left.
		end = 0
		for line := range strings.Lines(string(history.Content)) { // such as "1 0/3000158 reason"
			if fields := strings.Fields(line); len(fields) > 1 && fields[0] == fmt.Sprint(at.Timeline) {
				end, _ = pglogrepl.ParseLSN(fields[1]) // an invalid LSN counts as 0
			}
		}
	}

	if r.system.SystemID != at.System {
		return &changes.Diverged{Log: "the source is another server than the one that the job has read"}
	}
	if r.system.Timeline < at.Timeline || end < max(at.LSN, at.Witness.LSN) {
		return &changes.Diverged{Log: fmt.Sprintf("the source was restored or has failed over to a time before the job's position %s", at.LSN)}
	}

	var problem string
	switch {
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
	return &changes.Diverged{Log: problem, Discarded: true}
}

// confirmed returns the LSN up to which the slot's consumer has confirmed the log. It is 0 while
// the slot is being created.
func (s *slotInfo) confirmed() pglogrepl.LSN {
	lsn, _ := pglogrepl.ParseLSN(s.Confirmed)
	return lsn
}

// createsFailoverSlot reports whether a new slot is created as a failover slot, which standbys can
// synchronize. The server sends such a slot only what the standbys in synchronized_standby_slots
// have received, so these standbys must be connected.
func (l *changeLog) createsFailoverSlot() bool { return l.version >= 170000 && l.absentStandbys == "" }

// failoverNotice is logged for a new failover slot. A standby keeps the slot only once the slot has
// caught up with the standby, which takes another run.
const failoverNotice = "the new slot survives a failover only once the standby's pg_replication_slots shows it as " +
	"`synced AND NOT temporary AND invalidation_reason IS NULL`; if the server has a standby, run the job until it does"

// slotStatement returns the SQL with which an administrator can create the job's slot as createSlot
// would.
func (l *changeLog) slotStatement(name string) string {
	var options string
	if l.createsFailoverSlot() {
		options = ", failover => true"
	}
	return fmt.Sprintf("SELECT pg_create_logical_replication_slot('%s', 'pgoutput'%s);", name, options)
}

// errOpenTransaction reports that a new slot has timed out waiting for open transactions to end.
var errOpenTransaction = errors.New("a transaction has been open for minutes; find it in pg_stat_activity or pg_prepared_xacts, and end it")

// createSlot creates a replication slot, and returns the name of its snapshot and the snapshot's
// place in the log. If existing is nil or lost, the new slot becomes the job's own. Otherwise it is
// temporary, and serves only to give a copy its snapshot.
func (l *changeLog) createSlot(ctx context.Context, r *replication, name string, existing *slotInfo) (snapshot string, at pglogrepl.LSN, err error) {
	defer stall.Wait(ctx, "create, once open transactions have ended, the replication slot", name)()

	temporary := existing != nil && !existing.Lost
	if temporary {
		name = fmt.Sprintf("clinkctl_copy_%d", r.conn.PID())
	} else {
		if err := l.dropSlot(ctx, name); err != nil {
			return "", 0, err
		}
		l.created.slot = name // record the slot first, because it may exist even after an error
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

// isBeingCreated reports whether a slot, which may be nil, still waits for open transactions to end.
func (s *slotInfo) isBeingCreated() bool { return s != nil && s.Confirmed == "" && !s.Lost }

// awaitCreation waits for a slot whose creation an earlier process began before it was killed. The server
// either completes the slot or removes it, and the result is then nil.
func (l *changeLog) awaitCreation(ctx context.Context, slot *slotInfo) (_ *slotInfo, err error) {
	name := slot.Slot
	defer stall.Wait(ctx, "wait for open transactions to end, which delay the replication slot", name)()

	// The other session's lock timeout ends its attempt after two minutes.
	const interval, attempts = 250 * time.Millisecond, 500
	for range attempts {
		if err := retry.Sleep(ctx, interval); err != nil {
			return nil, err
		}
		slot, err = l.slot(ctx, name)
		if !slot.isBeingCreated() {
			return slot, err
		}
	}
	return nil, fmt.Errorf("wait for the replication slot %s: %w", name, errOpenTransaction)
}

// retryWhileSlotInUse repeats f for a few seconds while it fails because the slot is in use, as a
// slot is until the server notices that its connection has ended. If the slot stays in use, the
// error matches stage.ErrBusy.
func retryWhileSlotInUse(ctx context.Context, f func() error) error {
	policy := retry.Policy{
		Backoff:   retry.Exponential(5*time.Millisecond, time.Second),
		Attempts:  15,
		Sleep:     retry.Sleep,
		Retryable: func(err error) bool { return errorCode(err) == objectInUse },
	}

	err := policy.Do(ctx, f)
	if errorCode(err) == objectInUse {
		return cause.Tag(fmt.Errorf("%v", err), stage.ErrBusy)
	}
	return err
}

// start begins to stream a slot's changes from an LSN, for the tables of a publication. Values
// come as text, because only the server can format the values of most types.
func (r *replication) start(ctx context.Context, slot, publication string, from pglogrepl.LSN) error {
	r.hasStreamed = true
	quoted := sqldb.Postgres.Quote(slot)

	// Replication commands have no backslash escapes.
	names := strings.ReplaceAll(sqldb.Postgres.Quote(publication), "'", "''")

	return retryWhileSlotInUse(ctx, func() error {
		err := pglogrepl.StartReplication(ctx, r.conn, quoted, from, pglogrepl.StartReplicationOptions{
			PluginArgs: []string{"proto_version '1'", "messages 'true'", "publication_names '" + names + "'"}})
		if errorCode(err) == objectInUse { // the library leaves the rest of the reply unread
			r.discardReply(ctx)
		}
		return dbconn.Classify(err)
	})
}

// discardReply reads until the server is ready for another command, or the connection fails.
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

// Acknowledge implements changes.Subscription. It lets the server remove the log that a run from
// the stored position does not need. It does nothing if the slot is that far already.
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

	// A confirmation is part of a stream, so start one, confirm, and end it.
	if err := r.start(ctx, at.Slot, l.publicationFor(at.Slot), at.retained()); err != nil {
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

// freeLog lets the server remove as much log as possible after a confirmation, which moves the
// start of the slot's log only to the first possible point. Advancing the slot makes the server
// find the last possible point by skimming the confirmed log, as the next run would otherwise.
// freeLog does nothing on versions where advancing is unsafe.
func (l *changeLog) freeLog(ctx context.Context, at position) error {
	if l.version < safeAdvance[l.version/10000] {
		return nil
	}

	defer stall.Wait(ctx, "advance the replication slot", at.Slot)()
	advance := fmt.Sprintf("SET LOCAL statement_timeout = 0%s; SELECT pg_replication_slot_advance(%s, '%s')",
		l.control.liftTimeLimits(), literal(at.Slot), at.retained())
	return retryWhileSlotInUse(ctx, func() error { return l.exec(ctx, advance) })
}

// read streams the log from d's starting position, and passes each message to d until d has reached
// the end of the changes that the run exports.
func (r *replication) read(ctx context.Context, l *changeLog, d *decoding) error {
	from := d.from
	defer stall.Wait(ctx, "read the replication slot", from.Slot)()

	// The witness is the last commit that the previous run saw. Unless this session has seen it
	// too, start early enough to receive it again, which proves that the server was not restored.
	start := from.LSN
	d.unverified = from.Witness != (witness{}) && from.Witness != l.seen
	if d.unverified {
		start = from.retained()
	}
	if err := r.start(ctx, from.Slot, l.publicationFor(from.Slot), start); err != nil {
		return err
	}

	// Check the slot again. The server silently skips what the slot has passed, and only now that
	// the stream has started can nobody else move the slot.
	slot, err := l.slot(ctx, from.Slot)
	if err != nil {
		return err
	}
	if slot == nil || slot.confirmed() > from.LSN {
		return &changes.Diverged{Log: "the replication slot " + from.Slot + " has another consumer"}
	}

	// receive does not watch ctx, so a cancellation closes the socket instead.
	defer context.AfterFunc(ctx, func() { _ = r.conn.Conn().Close() })()

	in := messagesOf(r.conn)
	monitor := stall.From(ctx)
	safe := slot.confirmed()    // the LSN that may be confirmed
	var confirmed pglogrepl.LSN // the LSN that this stream has last confirmed

	const (
		logData         = 'w'     // a header, followed by a pgoutput message
		keepalive       = 'k'     // its last byte says whether the server wants a reply
		headerBytes     = 25      // the size of the header of logData
		confirmInterval = 1 << 16 // the most messages between two confirmations
	)
	for n := 0; !d.done; n++ {
		// Take a CopyData message straight from the buffer if possible, and otherwise wait for one.
		data, ok := in.take('d')
		if !ok {
			if data, err = r.receive(); err != nil {
				return cmp.Or(ctx.Err(), err)
			}
			monitor.Advance()
		}

		if data[0] == logData {
			err = d.message(ctx, data[headerBytes:])
		}

		// Once the witness is verified, the log of the previous run can be confirmed if that run is
		// done. Without a copy it must be done, since only a copy follows a partial run.
		if !d.unverified && !d.endsAtSnapshot {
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

// receive waits for the next CopyData message of the stream and returns its content. It fails if
// the stream ends, or if the server warns that it skips or holds back changes.
func (r *replication) receive() ([]byte, error) {
	for {
		// Watching a context would cost more than handling a change.
		message, err := r.conn.ReceiveMessage(context.Background())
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

// streamError converts an error in the stream, and keeps its cause and code. It does not wrap the
// driver's error, whose code would make a failure to decode the log pass for an invalid job.
func streamError(m *pgproto3.ErrorResponse) error {
	reply, _ := errors.AsType[cause.Reply](dbconn.Classify(pgconn.ErrorResponseToPgError(m)))
	reply.Err = fmt.Errorf("read the log: %v", reply.Err)
	return reply
}
