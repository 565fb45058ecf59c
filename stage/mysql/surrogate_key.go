package mysql

import (
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// Some servers allow no table without a primary key. There, a table whose rows have no key gets a
// surrogate: an invisible column that the server numbers. So does a table whose key changes, because
// its old rows may violate the new key, and its new rows the old one. The statement that adds a real
// key drops the surrogate.
const (
	surrogateName   = "clinkctl_row_id"
	surrogateColumn = surrogateName + " bigint unsigned NOT NULL AUTO_INCREMENT INVISIBLE PRIMARY KEY"
	addSurrogate    = "ADD COLUMN " + surrogateColumn

	// generatedKeyName is the surrogate that sql_generate_invisible_primary_key adds to a new table.
	generatedKeyName = "my_row_id"
)

// keyPolicy says how a server treats tables without a primary key.
type keyPolicy struct {
	required  bool // it refuses to drop a table's key, or to write to a table without one
	generated bool // CREATE TABLE adds a surrogate by itself
}

// variable is a row of SHOW VARIABLES.
type variable struct{ VariableName, Value string }

// readKeyPolicy asks the server for its keyPolicy.
func readKeyPolicy(ctx context.Context, s *store) (keyPolicy, error) {
	// A SELECT would fail, since no server has all of these variables.
	rows, err := dbconn.Collect[variable](s.ask(ctx, step{sql: `SHOW VARIABLES WHERE Variable_name IN
		('sql_require_primary_key', 'sql_generate_invisible_primary_key', 'innodb_force_primary_key', 'group_replication_group_name')`}))

	var policy keyPolicy
	for _, row := range rows {
		if row.Value == "" || row.Value == "OFF" {
			continue
		}

		policy.required = true
		if row.VariableName == "sql_generate_invisible_primary_key" {
			policy.generated = true
		}
	}
	return policy, err
}

// findSurrogate returns the surrogate among a table's columns, or nil. written names the columns that
// get their values from the source, which may have such a key of its own.
func findSurrogate(all []*column, written []string) *column {
	for _, c := range all {
		hasName := c.name == surrogateName || c.name == generatedKeyName
		if hasName && c.primary && c.invisible && c.autoIncrement && !slices.Contains(written, c.name) {
			return c
		}
	}
	return nil
}

// replaceableSurrogate returns the surrogate that should give way to the job's key, or nil. The server's
// own stays if a user has added a unique index on that key, since the table then needs no new copy.
func replaceableSurrogate(ctx context.Context, s *store, all []*column) (*column, error) {
	key := s.CreatedKey()
	surrogate := findSurrogate(all, key)
	if surrogate == nil || len(key) == 0 || surrogate.name == surrogateName {
		return surrogate, nil
	}

	parts, err := dbconn.Collect[uniquePart](s.queryCatalog(ctx, uniqueQuery))
	if err != nil {
		return nil, err
	}

	isOutsideKey := func(column string) bool {
		return !slices.ContainsFunc(key, func(name string) bool { return strings.EqualFold(name, column) })
	}
	for _, columns := range wholeColumns(parts) {
		if len(columns) == len(key) && !slices.ContainsFunc(columns, isOutsideKey) {
			return nil, nil
		}
	}
	return surrogate, nil
}
