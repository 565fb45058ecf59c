package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/runstate"
)

// exportedSnapshot lets another process, such as a worker of a cluster, read one table in the
// snapshot of the leader, which is the connection that took the snapshot and holds its locks.
type exportedSnapshot struct {
	Name    string `json:"name"`
	Leader  string `json:"leader"`  // the process ID of the leader's backend
	Session string `json:"session"` // the leader's sessionDigest
}

// describeSession returns what must be equal for two sessions to read the same rows of table $1. The
// name of a snapshot is not enough: another server, or this one after a restart, can reuse it. The
// transaction of backend $2 is listed only while it lasts, and so while its locks keep the table as it was.
const describeSession = `SELECT concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), txid_current_snapshot(),
	$1::regclass::oid, row_security_active($1::regclass::oid),
	(SELECT min(virtualtransaction) FROM pg_catalog.pg_locks WHERE pid = $2::int),
	(SELECT array_agg(reset_val ORDER BY name) FROM pg_catalog.pg_settings
		WHERE name IN ('TimeZone', 'DateStyle', 'IntervalStyle', 'bytea_output', 'xmlbinary', 'lc_monetary', 'search_path')))`

// importTimeout bounds the wait at a full pooler, whose connections the run itself may hold.
const importTimeout = 20 * time.Second

// snapshotName extracts the name of a snapshot, without quotes or any other character that would be
// unsafe in a SQL literal.
var snapshotName = regexp.MustCompile(`[0-9A-F-]+`)

// sessionDigest returns a digest of the state and settings that decide what this session reads from
// a table, which is given by name or OID. leader is the process ID of the exporting backend.
func (db *database) sessionDigest(ctx context.Context, table, leader string) (string, error) {
	rows, err := db.Query(ctx, describeSession, table, leader)
	if err != nil {
		return "", err
	}
	return runstate.DigestOf([]byte(rows.Value() + db.beginStatements())), nil
}

// Export implements sqldb.Portable. It describes the snapshot for Import in another process, or
// returns nil if only this session can read the relation.
func (db *database) Export(ctx context.Context, r sqldb.Relation) (json.RawMessage, error) {
	return db.export(ctx, db.snapshot, r.Table)
}

// Export implements sqldb.Portable for one of many tables. It returns nil if only the leader can
// read the table, as for a view or a foreign table.
func (t *table) Export(ctx context.Context, _ sqldb.Relation) (json.RawMessage, error) {
	if t.needsLeader() {
		return nil, nil
	}

	return t.export(ctx, t.catalog.snapshot, t.relation.oid)
}

// export returns an exportedSnapshot as JSON, given the quoted name of the snapshot and a table's
// name or OID. It returns nil if the snapshot has no name, or if row-level security applies.
func (db *database) export(ctx context.Context, snapshot, table string) (json.RawMessage, error) {
	if snapshot == "" || db.security.applies { // a policy can depend on anything in the session
		return nil, nil
	}

	leader, err := db.session(ctx)
	if err != nil {
		return nil, err
	}
	exported := exportedSnapshot{Name: snapshotName.FindString(snapshot), Leader: leader.pid}
	if exported.Session, err = db.sessionDigest(ctx, table, exported.Leader); err != nil {
		return nil, err
	}

	return json.Marshal(exported)
}

// Import implements sqldb.Portable. It joins a snapshot that another process has exported, checks
// that this session reads the same rows as the exporter's, and returns the relation's columns.
func (db *database) Import(ctx context.Context, r sqldb.Relation, snapshot json.RawMessage) ([]sqldb.Field, error) {
	var exported exportedSnapshot
	if err := json.Unmarshal(snapshot, &exported); err != nil {
		return nil, err
	}
	db.imported = snapshotName.FindString(exported.Name)
	if db.imported == "" {
		return nil, errors.New("the task names no snapshot")
	}

	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	if err := db.connect(ctx); err != nil {
		return nil, err
	}

	// Try only once, because the lock may be queued behind an ALTER TABLE that is waiting for the
	// exporter.
	db.begin = db.beginStatements()
	if complete, err := db.trySnapshot(ctx, func() error { return lock(ctx, db.leader, r) }); !complete {
		return nil, cmp.Or(err, sqldb.ErrRewritten)
	}

	session, err := db.sessionDigest(ctx, r.Table, exported.Leader)
	if err != nil {
		return nil, err
	}
	if session != exported.Session {
		return nil, errors.New("this session differs from the coordinator's; give all workers the same server, role and settings, such as PGTZ and PGOPTIONS")
	}

	return db.inspect(ctx, r)
}

// disconnected is an error that also matches remote.ErrDisconnected.
type disconnected struct{ error }

func (e disconnected) Unwrap() error      { return e.error }
func (disconnected) Is(target error) bool { return target == remote.ErrDisconnected }

// markDisconnected makes err match remote.ErrDisconnected if it shows that the server or the
// network has ended the connection. It returns other errors unchanged.
func markDisconnected(err error) error {
	_, network := errors.AsType[*net.OpError](err)
	closed := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, pgconn.ErrConnClosed)
	if network || errorCode(err) == adminShutdown || errorCode(err) == idleTooLong || closed {
		return disconnected{err}
	}
	return err
}
