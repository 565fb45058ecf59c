package mysql

import (
	"context"
	"slices"

	"github.com/go-sql-driver/mysql"
)

// unusedName is a table that nobody creates, or grants privileges on.
const unusedName = "clinkctl_absent_7c1e52b94f0d"

// skipMissing fails all pending steps that read a missing table of a database. Before a first copy,
// each of them would otherwise end a script.
//
// The catalog also omits the tables on which the user has no privileges, so it proves nothing unless
// the user may read the whole database. Only such a user is told that unusedName does not exist.
func (r *scriptRunner) skipMissing(ctx context.Context, database string) error {
	if r.listed[database] {
		return nil
	}
	r.listed[database] = true

	results, err := queryScript(ctx, r.conn, []string{
		"SELECT table_name FROM information_schema.tables WHERE table_schema = " + textLiteral(database),
		"SELECT 1 FROM " + quoteName(database) + "." + unusedName + " LIMIT 0",
	})
	if errorNumber(err) == 0 {
		return err
	}
	seesAllTables := len(results) == 1 && errorNumber(err) == noSuchTable
	if !seesAllTables {
		return nil
	}

	exists := map[string]bool{}
	for _, name := range results[0].Values() {
		exists[r.pool.foldName(name)] = true
	}
	for _, s := range r.pending {
		if s.reads != nil && s.reads.database == database && !exists[s.reads.bareName] {
			s.Err = &mysql.MySQLError{Number: noSuchTable, Message: "table " + s.reads.name + " does not exist"}
		}
	}

	r.pending = slices.DeleteFunc(r.pending, func(s *queuedStep) bool { return s.Err != nil })
	return nil
}
