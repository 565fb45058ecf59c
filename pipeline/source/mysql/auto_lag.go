package mysql

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// MySQL does not show the instant between assigning an ID and writing its row. A row that is missed
// then is normally reported by the next run as a late row.
var _ sqldb.DirtyIDReader = (*database)(nil)

// CheckDirtyIDs implements sqldb.DirtyIDReader. It accepts only a table's own AUTO_INCREMENT column: any other
// value may be drawn long before its row is written, and a view or query may hide an uncommitted row. It also
// refuses a source whose rows may be written on another server, or that does not allow dirty reads.
func (db *database) CheckDirtyIDs(ctx context.Context, r sqldb.Relation, cursor sqldb.Field) error {
	shown, _ := db.shownAs(cursor.Name)
	if r.Table == "" || !strings.Contains(shown.Extra, "auto_increment") {
		return sqldb.NeedsLag("the server shows the open transactions only for a table's own AUTO_INCREMENT column, which " + cursor.Name + " is not")
	}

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

// HasBlockedStatement implements sqldb.DirtyIDReader. Without privileges, the server shows only whether some
// statement waits for a row lock, and whether any is using the table.
func (db *database) HasBlockedStatement(ctx context.Context, table sqldb.Relation) (bool, error) {
	hasWaits, err := sqldb.AskOnce(ctx, "lock waits", func(ctx context.Context) (bool, error) {
		type status struct {
			Value int64 `db:"Value"`
		}
		counters, err := dbconn.CollectSubset[status](db.Conn.Query(ctx, "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'"))
		return len(counters) > 0 && counters[0].Value > 0, err
	})
	if err != nil || !hasWaits {
		return false, err
	}

	type openTable struct {
		Database string `db:"Database"`
		Table    string `db:"Table"`
	}
	own, err := db.Query(ctx, "SELECT coalesce(database(), '')")
	if err != nil {
		return false, err
	}
	inUse, err := dbconn.CollectSubset[openTable](db.Unprepared(ctx, "SHOW OPEN TABLES WHERE In_use > 0"))

	schema, name := table.Name()
	return slices.ContainsFunc(inUse, func(t openTable) bool {
		return strings.EqualFold(t.Database, cmp.Or(schema, own.Value())) && strings.EqualFold(t.Table, name)
	}), err
}

// QueryCommitted implements sqldb.DirtyIDReader.
func (db *database) QueryCommitted(ctx context.Context, query string, args ...string) (string, error) {
	rows, err := db.queryAt(ctx, "REPEATABLE READ", boundQuery{text: query, args: args})
	if err != nil {
		return "", err
	}
	return rows.Value(), nil
}
