package mysql

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Only InnoDB's ID of a table or partition shows that it was truncated, and reading that needs the PROCESS
// privilege. Without it, the table's creation time still shows most swaps.

// innodbTables has InnoDB's IDs by the innodbKey of their table. The server cannot look up one table, so
// the tables of a snapshot share one listing.
type innodbTables struct {
	ids map[string][]string // nil until it has been read
}

// The two servers have different names for the same view. Each ignores the other's comment.
const innodbTablesQuery = "SELECT TABLE_ID, NAME, COALESCE(DATABASE(), '') AS current_db FROM information_schema." +
	"/*!80000 INNODB_TABLES */ /*M! INNODB_SYS_TABLES */"

// encodedRun matches characters that InnoDB may write as codes, such as @002d for a hyphen, and those codes.
var encodedRun = regexp.MustCompile(`(@[0-9a-f]{4}|@..|[^a-z0-9_/])+`)

// innodbKey returns the same text for database/table as for InnoDB's names of that table and its partitions.
// Tables whose names differ only in case or in special characters share a key.
func innodbKey(name string) string {
	name, _, _ = strings.Cut(strings.ToLower(name), "#p#")
	return encodedRun.ReplaceAllString(name, "@")
}

// read lists the IDs, unless it has done so. The list is empty if the user may not see them.
func (t *innodbTables) read(ctx context.Context, conn *sqldb.Conn) error {
	if t.ids != nil {
		return nil
	}

	type row struct{ TableID, Name, CurrentDB string }
	rows, err := dbconn.Collect[row](conn.Query(ctx, innodbTablesQuery))
	if isRefusal := errorNumber(err) != 0; err != nil && !isRefusal { // servers have many ways to withhold the view
		return err
	}

	t.ids = map[string][]string{}
	for _, r := range rows {
		key := innodbKey(r.Name)
		t.ids[key] = append(t.ids[key], r.TableID)

		// A table of the session's database may be named without it.
		if table, isCurrent := strings.CutPrefix(key, innodbKey(r.CurrentDB+"/")); isCurrent {
			t.ids["/"+table] = t.ids[key]
		}
	}
	return nil
}

// innodbIDs returns the IDs of a table or of its partitions, or nil if the server does not show them.
func (db *database) innodbIDs(ctx context.Context, r sqldb.Relation) ([]string, error) {
	tables := db.innodb
	if tables == nil {
		tables = &innodbTables{}
	}

	err := tables.read(ctx, db.Conn)
	schema, name := r.Name()
	return slices.Sorted(slices.Values(tables.ids[innodbKey(schema+"/"+name)])), err
}

// storage returns sqldb.Definition.Storage for a table.
func (db *database) storage(ctx context.Context, r sqldb.Relation) ([]string, error) {
	ids, err := db.innodbIDs(ctx, r)
	if err != nil || ids != nil {
		return ids, err
	}

	tables, err := db.Origins(ctx, r, nil)
	for _, t := range tables {
		ids = append(ids, "created "+t.ID)
	}
	return ids, err
}

// StorageMark implements sqldb.StorageMarker. It is the highest of the table's IDs, which only grow.
func (db *database) StorageMark(ctx context.Context, r sqldb.Relation, _ []sqldb.Field) (string, error) {
	ids, err := db.innodbIDs(ctx, r)
	if len(ids) == 0 {
		return "", err
	}
	return slices.MaxFunc(ids, func(a, b string) int { return int(dbconn.Integer(a) - dbconn.Integer(b)) }), err
}

// IsStoredSince implements sqldb.StorageMarker. The server does not show the partition of a row.
func (*database) IsStoredSince(context.Context, sqldb.Relation, string) (bool, error) {
	return true, nil
}
