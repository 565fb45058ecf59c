package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/logstatus"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Change capture reads a logical replication slot with the pgoutput plugin. The slot makes the
// server keep its log, and a publication, by default of the same name, has the tables.
//
// https://www.postgresql.org/docs/current/protocol-logicalrep-message-formats.html

// position says how far a job has exported the log, and what the server and the tables were like at
// that point. It is the stored form of changes.Window.Position.
type position struct {
	Slot        string        `json:"slot"`
	System      string        `json:"system"` // the server's system identifier
	Timeline    int32         `json:"timeline"`
	Publication string        `json:"publication"` // the publication's OID and row version
	LSN         pglogrepl.LSN `json:"lsn"`         // transactions that commit here or later are not exported yet
	Time        time.Time     `json:"time"`
	Witness     witness       `json:"witness"`
	Shift       int64         `json:"shift,omitempty"` // keeps commit positions increasing after the log has gone back

	Tables map[string]tableState `json:"tables"` // by Ref
}

// retained returns the LSN from which the server must keep its log. The next run starts to read
// there, so that it sees the witness again.
func (p position) retained() pglogrepl.LSN { return min(p.LSN, p.Witness.LSN) }

// commitPosition returns the value of the column __commit_position for a transaction or copy at
// lsn.
func (p position) commitPosition(lsn pglogrepl.LSN) int64 { return int64(lsn) + p.Shift }

// witness identifies the last commit that a run has seen. After a copy, this commit follows the
// copy's snapshot. The next run expects to receive the same commit again, which a server that was
// restored to an earlier time cannot send.
type witness struct {
	LSN    pglogrepl.LSN `json:"lsn"`
	Micros int64         `json:"micros"`
}

// changeLog is a job's access to the server's log, slot and publication. It implements changes.Log
// and changes.Subscription.
type changeLog struct {
	ctx     context.Context // bounds every use of the server
	url     string
	options plan.Changes
	present pglogrepl.LSN // where the log ended when the first window was read

	control  *database // the connection for ordinary statements; it has no transaction between calls
	version  int       // server_version_num, such as 150018
	lock     slotLock
	settings string // the statements that set up a replication connection

	// seen is the latest witness that this session has read. It need not be verified again, because
	// a restore would have ended the session.
	seen witness
	// created has the names of the objects that this changeLog has created, for Undo.
	created struct{ slot, publication string }

	// serverProblems sets these fields.
	absentStandbys string // the slots in synchronized_standby_slots that are missing or inactive
	createGrant    string // the statement that lets the role create a publication, or "" if it may
	anyStandby     bool   // synchronous_standby_names accepts every replication connection
	isRDS          bool   // the server has the role rds_replication, as on Amazon RDS and Aurora
}

// controlSettings start each transaction of the control connection. They are local, because the
// session may be a pooler's. synchronous_commit is lowered because the marker that a run writes to
// the log need not wait for standbys.
const controlSettings = `SELECT set_config('lock_timeout', '30s', true), set_config('synchronous_commit', 'local', true), set_config('jit', 'off', true)`

// connect opens the control connection and reads the server's version, unless it is connected
// already.
func (l *changeLog) connect(ctx context.Context) error {
	if l.control != nil {
		return nil
	}

	db := &database{url: l.url, idle: make(chan *pgconn.PgConn, 1), settings: controlSettings}
	if err := db.connect(ctx); err != nil {
		return err
	}
	l.control = db
	for _, limit := range db.timeLimits() {
		db.settings += ", set_config('" + limit + "', '0', true)"
	}

	version, err := dbconn.QueryLast(ctx, db.leader, "SHOW server_version_num")
	if err == nil {
		l.version = int(dbconn.Integer(version.Value()))
	}
	return err
}

// open connects and returns the request's position. If the job has no position yet, the result has
// only the slot's name. Except in a dry run, open also locks the slot against other processes.
func (l *changeLog) open(ctx context.Context, r changes.Request) (at position, err error) {
	if r.From != nil {
		if err := json.Unmarshal(r.From, &at); err != nil {
			return at, fmt.Errorf("decode the stored position: %w", err)
		}
	}
	if err := l.connect(ctx); err != nil {
		return at, err
	}

	// The slot's name comes from the job's settings, or else from the position, or else from the
	// names of the database and the job. Only a restart may change it.
	namesOtherSlot := l.options.Slot != "" && at.Slot != "" && l.options.Slot != at.Slot
	if namesOtherSlot && !r.Restart {
		return at, sqldb.Refusef("the job's position is in the slot %s, not %s; remove the setting slot", at.Slot, l.options.Slot)
	}
	if r.Restart {
		// If the stored slot is refused, the source has moved to another database.
		if _, err := l.slot(ctx, at.Slot); errors.Is(err, stage.ErrRefused) {
			at.Slot = ""
		}
	}
	at.Slot = cmp.Or(l.options.Slot, at.Slot)
	if at.Slot == "" {
		database, err := l.control.Query(ctx, "SELECT current_database()")
		if err != nil {
			return at, err
		}

		at.Slot = slotName(database.Value(), r.Job)
		if l.options.Publication != "" {
			at.Slot = withOwner(at.Slot, r.Owner)
		}
	}

	if r.DryRun {
		return at, nil
	}
	return at, l.lockSlot(ctx, at.Slot)
}

var notInSlotName = regexp.MustCompile(`[^a-z0-9]`)

// slotName returns the default name of a job's slot, such as clinkctl_shop_orders. It includes the
// database's name, because slots belong to the whole server.
func slotName(database, job string) string {
	name := notInSlotName.ReplaceAllString(strings.ToLower("clinkctl_"+database+"_"+job), "_")
	return shorten(name, maxSlotName)
}

// Lengths of a slot's name, in bytes.
const (
	maxSlotName  = 63
	suffixLength = 9 // an underscore and the end of a digest
)

// shorten cuts a name that exceeds a limit, and ends it in a digest to keep it distinct.
func shorten(name string, limit int) string {
	if len(name) <= limit {
		return name
	}
	return name[:limit-suffixLength] + suffixOf(runstate.DigestOf([]byte(name)))
}

func suffixOf(digest string) string { return "_" + digest[max(0, len(digest)-suffixLength+1):] }

// slotInfo is a row of pg_replication_slots.
type slotInfo struct {
	logstatus.Status
	Confirmed string // the LSN up to which the slot's consumer has confirmed the log
	Usable    bool   // the slot decodes this database with pgoutput
}

// slotQuery returns the slotInfo of the slot $1 as JSON.
const slotQuery = `SELECT json_build_object('slot', slot_name, 'retained_bytes', coalesce(pg_current_wal_lsn() - restart_lsn, 0)::int8,
		'margin_bytes', safe_wal_size, 'lost', wal_status = 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL,
		'idle_timeout_seconds', (SELECT setting::int8 FROM pg_catalog.pg_settings WHERE name = 'idle_replication_slot_timeout'),
		'confirmed', confirmed_flush_lsn, 'usable', database = current_database() AND plugin = 'pgoutput')
	FROM pg_catalog.pg_replication_slots s WHERE slot_name = $1`

// queryJSON decodes the rows of a query that returns one JSON column.
func queryJSON[T any](ctx context.Context, db *database, query string, args ...string) ([]T, error) {
	rows, err := db.Query(ctx, query, args...)
	all := make([]T, len(rows.Rows))
	for i, text := range rows.Values() {
		err = cmp.Or(err, json.Unmarshal([]byte(text), &all[i]))
	}
	return all, err
}

// slot returns the replication slot with the given name, or nil if there is none. It refuses a slot
// that belongs to another database or plugin.
func (l *changeLog) slot(ctx context.Context, name string) (*slotInfo, error) {
	found, err := queryJSON[slotInfo](ctx, l.control, slotQuery, name)
	if len(found) == 0 || err != nil {
		return nil, err
	}

	if !found[0].Usable {
		return nil, sqldb.Refusef("the slot %s belongs to another database or program; choose another name with --slot", name)
	}
	return &found[0], nil
}

// Status implements changes.Log. It describes the job's slot, or returns nil if it has had none.
func (l *changeLog) Status(ctx context.Context, r changes.Request) (*logstatus.Status, error) {
	r.DryRun = true // do not lock the slot
	at, err := l.open(ctx, r)
	if err != nil {
		return nil, err
	}

	slot, err := l.slot(ctx, at.Slot)
	switch {
	case slot != nil:
		return &slot.Status, nil
	case err == nil && r.From != nil:
		return &logstatus.Status{Slot: at.Slot, Lost: true}, nil
	}
	return nil, err
}

// Holds implements changes.Log. It reports whether a table now has a row with the given value in a
// column.
func (l *changeLog) Holds(ctx context.Context, table tablename.Name, column, value string) (bool, error) {
	if err := l.connect(ctx); err != nil {
		return false, err
	}

	quote := sqldb.Postgres.Quote
	query := fmt.Sprintf("SELECT 1 FROM %s.%s WHERE %s = $1 LIMIT 1", quote(table.Schema), quote(table.Table), quote(column))
	rows, err := l.control.Query(ctx, query, value)
	return !rows.Empty(), err
}

// Drop implements changes.Subscription. It removes the job's slot and its own publication, and returns a
// description of each. A dry run only returns the descriptions.
func (l *changeLog) Drop(ctx context.Context, r changes.Request) (dropped []string, err error) {
	at, err := l.open(ctx, r)
	if err != nil {
		return nil, err
	}

	slot, slotErr := l.slot(ctx, at.Slot)
	p, err := l.publication(ctx, at.Slot)
	if err := cmp.Or(slotErr, err); err != nil {
		return nil, err
	}

	// A name that comes from neither a position nor the settings may belong to another job.
	if r.From == nil && l.options.Slot == "" {
		if err := p.checkOwner(at.Slot, r.Owner); err != nil {
			return nil, err
		}
	}

	if slot != nil {
		dropped = append(dropped, "replication slot "+at.Slot)
		if !r.DryRun {
			if err := l.dropSlot(ctx, at.Slot); err != nil {
				return dropped, err
			}
		}
	}

	if p == nil || p.isExternal() {
		return dropped, nil
	}
	dropped = append(dropped, "publication "+at.Slot)
	if r.DryRun {
		return dropped, nil
	}

	err = l.dropPublication(ctx, at.Slot)
	if errorCode(err) == insufficientPrivilege {
		err = sqldb.Refusef("the slot is gone, but the role does not own the publication; have its owner run: DROP PUBLICATION %s;", at.Slot)
	}
	return dropped, err
}

// exec runs statements on the control connection, and adds the server's hint to any error.
func (l *changeLog) exec(ctx context.Context, statements string) error {
	return withHint(dbconn.Exec(ctx, l.control.leader, statements))
}

// beginWrite returns the statements that start a writing transaction on the control connection.
func (l *changeLog) beginWrite() string {
	return "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE" + dbconn.LocalLimits(l.control.leader) + "; " + l.control.settings
}

// transact runs statements on the control connection, in a transaction that may write. If check is
// not nil, it is called before the commit, and an error from it rolls the transaction back.
func (l *changeLog) transact(ctx context.Context, statements string, check func() error) error {
	err := l.exec(ctx, l.beginWrite()+"; "+statements)
	if err == nil && check != nil {
		err = check()
	}

	if err != nil {
		_ = l.exec(ctx, "ROLLBACK") // fails only if the connection is lost
		return err
	}
	return l.exec(ctx, "COMMIT")
}

func (l *changeLog) dropPublication(ctx context.Context, name string) error {
	return l.transact(ctx, "DROP PUBLICATION "+sqldb.Postgres.Quote(name), nil)
}

// dropSlot removes a replication slot if it exists. It retries briefly while the slot is in use.
func (l *changeLog) dropSlot(ctx context.Context, name string) error {
	return retryWhileSlotInUse(ctx, func() error {
		_, err := l.control.Query(ctx,
			"SELECT pg_drop_replication_slot(slot_name) FROM pg_catalog.pg_replication_slots WHERE slot_name = $1", name)
		return err
	})
}

var _ changes.Subscription = (*changeLog)(nil)

// RestartFlags implements changes.Subscription. It returns the flag that the user must add for the
// job to replace a lost slot, or nil if the job has that flag already.
func (l *changeLog) RestartFlags() shell.Words {
	if l.options.Create {
		return nil
	}
	return shell.Format("--create-slot")
}

// Created implements changes.Subscription. It names the slot that this changeLog has created, or
// else the publication, or returns "" if it has created neither.
func (l *changeLog) Created() string {
	if l.created.slot != "" {
		return "replication slot " + l.created.slot
	}
	if l.created.publication != "" {
		return "publication " + l.created.publication
	}
	return ""
}

// Undo implements changes.Subscription. It removes the slot and publication that this changeLog has
// created. That is safe only if the slot's lock has been held ever since, so it checks the lock
// first.
func (l *changeLog) Undo(ctx context.Context) (err error) {
	if err := l.lock.check(ctx); err != nil {
		return err
	}

	if l.created.slot != "" {
		err = l.dropSlot(ctx, l.created.slot)
	}
	if l.created.publication != "" && err == nil {
		err = l.dropPublication(ctx, l.created.publication)
	}
	return err
}

// Close releases the slot's lock and disconnects.
func (l *changeLog) Close() error {
	if l.control == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	err := l.unlockSlot(ctx)
	dbconn.Disconnect(ctx, l.control.leader)
	l.control = nil
	return err
}
