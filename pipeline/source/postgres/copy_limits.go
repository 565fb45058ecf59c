package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// LogLimit returns the setting that limits the log that a replication slot retains, and its value in
// bytes, which is 0 without a limit. The slot need not exist.
func (l *changeLog) LogLimit(ctx context.Context) (name string, bytes int64, _ error) {
	const setting = "max_slot_wal_keep_size"
	if err := l.connect(ctx); err != nil {
		return "", 0, err
	}

	result, err := l.control.Query(ctx, "SELECT greatest(0, pg_size_bytes(current_setting($1, true)))", setting)
	if err != nil {
		return "", 0, err
	}
	return setting, dbconn.Integer(result.Value()), nil
}

// timeLimits returns the settings that change capture turns off, so that its work can last as long as it
// takes. It omits a limit that the URL or PGOPTIONS sets.
func (db *database) timeLimits() []string {
	var version int
	_, _ = fmt.Sscanf(db.leader.ParameterStatus("server_version"), "%d", &version) // an unknown one counts as old

	settings := []string{"statement_timeout"}
	if version >= 17 {
		settings = append(settings, "transaction_timeout")
	}
	return slices.DeleteFunc(settings, db.setByUser)
}

// liftTimeLimits returns the statements, each after a semicolon, that turn off timeLimits for a transaction.
func (db *database) liftTimeLimits() (statements string) {
	for _, setting := range db.timeLimits() {
		statements += "; SET LOCAL " + setting + " = 0"
	}
	return statements
}
