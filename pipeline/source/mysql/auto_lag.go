package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// MySQL does not show the instant between assigning an ID and writing its row. A row that is missed
// then is normally reported by the next run as a late row.
var _ sqldb.DirtyIDReader = (*database)(nil)

// CheckDirtyIDs implements sqldb.DirtyIDReader. It refuses a source whose rows may be written on another
// server, or that does not allow dirty reads.
func (db *database) CheckDirtyIDs(ctx context.Context, r sqldb.Relation) error {
	why, err := sqldb.AskOnce(ctx, "other writers", db.otherWriters)
	if err != nil {
		return err
	}
	if why != "" {
		return sqldb.NeedsLag(why)
	}

	if ok, err := db.ReadsDirty(ctx, r); err != nil || ok {
		return err
	}
	return sqldb.NeedsLag("the server refuses READ UNCOMMITTED for this source")
}

// otherWriters says why other servers may assign this one's IDs, or returns "". Without a privilege, a
// replica can be recognized only by being read-only.
func (db *database) otherWriters(ctx context.Context) (string, error) {
	type serverFacts struct {
		ReadOnly string
		Step     int64
	}
	server, err := dbconn.CollectOne[serverFacts](db.Query(ctx, "SELECT @@read_only AS read_only, @@global.auto_increment_increment AS step"))
	if err != nil {
		return "", err
	}
	isReplica, err := db.isReplica(ctx)

	switch {
	case err != nil:
		return "", err
	case isReplica:
		return sqldb.OnReplica, nil
	case server.ReadOnly != "0" && server.ReadOnly != "OFF":
		return "the server is read-only, and " + sqldb.OnReplica, nil
	case server.Step > 1:
		return "auto_increment_increment is above 1, as in a cluster whose other servers assign IDs too", nil
	}
	return "", nil
}

// HasBlockedStatement implements sqldb.DirtyIDReader. The counter that it reads needs no privilege.
func (db *database) HasBlockedStatement(ctx context.Context) (bool, error) {
	return sqldb.AskOnce(ctx, "lock waits", func(ctx context.Context) (bool, error) {
		type status struct {
			Value int64 `db:"Value"`
		}
		counters, err := dbconn.CollectSubset[status](db.Conn.Query(ctx, "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"))
		return len(counters) > 0 && counters[0].Value > 0, err
	})
}

// QueryCommitted implements sqldb.DirtyIDReader.
func (db *database) QueryCommitted(ctx context.Context, query string, args ...string) (string, error) {
	rows, err := db.queryAt(ctx, "REPEATABLE READ", boundQuery{text: query, args: args})
	if err != nil {
		return "", err
	}
	return rows.Value(), nil
}
