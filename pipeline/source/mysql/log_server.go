package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// server has the global variables that change capture depends on, by name. Each server version lacks
// some of them.
type server map[string]string

func readServer(ctx context.Context, db *database) (server, error) {
	return db.showVariables(ctx, `SHOW GLOBAL VARIABLES WHERE Variable_name LIKE '%binlog%' OR Variable_name IN ('version', 'server_uuid', 'server_id',
		'log_bin', 'log_slave_updates', 'log_replica_updates', 'expire_logs_days', 'lower_case_table_names', 'wsrep_on', 'gtid_mode',
		'innodb_native_foreign_keys', 'innodb_flush_log_at_trx_commit', 'low_priority_updates', 'max_write_lock_count')`)
}

// showVariables runs SHOW VARIABLES or SHOW STATUS, and returns the values by their names in lower case.
func (db *database) showVariables(ctx context.Context, statement string) (map[string]string, error) {
	type variable struct{ VariableName, Value string }
	rows, err := dbconn.CollectSubset[variable](db.Unprepared(ctx, statement))
	values := map[string]string{}
	for _, row := range rows {
		values[strings.ToLower(row.VariableName)] = row.Value
	}
	return values, err
}

func (s server) isMariaDB() bool { return strings.Contains(s["version"], "MariaDB") }

// identity returns the server's UUID or, since MariaDB has none, its ID.
func (s server) identity() string { return cmp.Or(s["server_uuid"], s["server_id"]) }

func (s server) hasGTIDs() bool { return s.isMariaDB() || s["gtid_mode"] == "ON" }

// replicaUpdates returns the setting that makes a replica log what it applies, and whether it is on.
func (s server) replicaUpdates() (setting string, isOn bool) {
	setting = "log_replica_updates"
	if s[setting] == "" {
		setting = "log_slave_updates"
	}
	return setting, s[setting] == "ON"
}

// logsCascades reports whether the server logs the rows that foreign keys change, as MySQL does from
// 9.6 on. That does not cover what it replicates from an older server; see hidesActions.
func (s server) logsCascades() bool { return s["innodb_native_foreign_keys"] == "OFF" }

// retention returns how long the server keeps its binary log, or 0 if it does not purge by age.
func (s server) retention() time.Duration {
	if s["binlog_expire_logs_auto_purge"] == "OFF" {
		return 0
	}
	days, _ := strconv.ParseFloat(s["expire_logs_days"], 64) // the older setting; 0 if it is absent
	return time.Duration(cmp.Or(dbconn.Integer(s["binlog_expire_logs_seconds"]), int64(days*24*60*60))) * time.Second
}

// fold returns a table's name in the spelling by which the server compares it: in lower case, unless
// the server's names are case-sensitive.
func (s server) fold(name tablename.Name) tablename.Name {
	if s["lower_case_table_names"] == "0" {
		return name
	}
	return tablename.Name{Schema: strings.ToLower(name.Schema), Table: strings.ToLower(name.Table)}
}

// check refuses the settings with which the log lacks rows or values.
func (s server) check() error { return changerows.NotReady(s.problems()) }

// problems returns what must change in the server's version or settings before changes can be
// captured.
func (s server) problems() (problems []error) {
	if s["binlog_row_metadata"] == "" {
		return []error{sqldb.Refusef("change capture needs MySQL 8.0 or MariaDB 10.5, but the server is %s; upgrade it, or use %s",
			s["version"], advice.Value("incremental", "cursor"))}
	}
	if s["log_bin"] != "ON" {
		problems = append(problems, sqldb.Refusef("the server writes no binary log; restart it with log_bin in its configuration, or turn the log on in its provider's settings"))
	}

	required := []struct{ name, value string }{
		{"binlog_format", "ROW"},
		{"binlog_row_image", "FULL"},
		{"binlog_row_metadata", "FULL"},
		{"binlog_row_value_options", ""},
	}
	var statements []string
	for _, want := range required {
		if value, exists := s[want.name]; exists && value != want.value {
			statements = append(statements, fmt.Sprintf("SET GLOBAL %s = '%s';", want.name, want.value))
		}
	}
	if statements == nil {
		return problems
	}

	return append(problems, sqldb.Refusef(
		"the server's binary log lacks whole rows or their column names. If you cannot change that, upsert without change capture: "+
			"%s reads new and updated rows, and a second job with %s reads all rows and removes the deleted ones. "+
			"Otherwise change these settings in the server's configuration or its provider's settings, and let applications reconnect. "+
			"Until the next restart, an administrator can also run: %s",
		advice.Flags("--cursor COLUMN"), advice.Flags("--delete-missing"), strings.Join(statements, " ")))
}

// checkReplica fails on a replica that has stopped, or does not log what it applies. It returns the
// result of replicationDelay.
func (l *changeLog) checkReplica(ctx context.Context) (time.Duration, error) {
	delay, err := l.control.replicationDelay(ctx, l.server.isMariaDB())
	isGalera := l.server["wsrep_on"] == "ON"
	isReplica := delay > 0 || errors.Is(err, errNotReplicating) || isGalera
	if setting, isOn := l.server.replicaUpdates(); isReplica && !isOn {
		return 0, sqldb.Refusef("the server is a replica whose binary log omits what it replicates; restart it with %s = ON, or connect to the primary", setting)
	}

	if errors.Is(err, errNotReplicating) {
		return 0, fmt.Errorf("%w. If the server has been promoted, have an administrator run: RESET REPLICA ALL", err)
	}
	return delay, err
}

// logState is the end of the log, and the databases that it is limited to or omits.
type logState struct {
	end           place
	only, ignored string // binlog-do-db and binlog-ignore-db, as comma-separated lists
}

// readLogState asks the server where its binary log ends now, and which databases it filters.
func readLogState(ctx context.Context, db *database) (logState, error) {
	type logStatus struct {
		File                       string
		Position                   int64
		BinlogDoDB, BinlogIgnoreDB string
	}
	rows, err := dbconn.CollectSubset[logStatus](db.Unprepared(ctx, "SHOW BINARY LOG STATUS"))
	if errorNumber(err) == errSyntax { // MariaDB and older versions of MySQL
		rows, err = dbconn.CollectSubset[logStatus](db.Unprepared(ctx, "SHOW MASTER STATUS"))
	}
	if len(rows) == 0 {
		return logState{}, cmp.Or(err, errors.New("the server has stopped writing its binary log; see its error log"))
	}

	status := rows[0]
	return logState{end: place{status.File, status.Position}, only: status.BinlogDoDB, ignored: status.BinlogIgnoreDB}, nil
}

// omits reports whether the log's filters leave out a database.
func (s logState) omits(schema string) bool {
	if s.only != "" {
		return !slices.Contains(strings.Split(s.only, ","), schema)
	}
	return slices.Contains(strings.Split(s.ignored, ","), schema)
}

// explainDenied adds the remedy to the server's refusal to show its log.
func (l *changeLog) explainDenied(err error) error {
	if errorNumber(err) != errPrivilegeNeeded {
		return err
	}

	privileges := "REPLICATION SLAVE, REPLICATION CLIENT"
	if l.server.isMariaDB() {
		privileges = "REPLICATION SLAVE, BINLOG MONITOR, SLAVE MONITOR"
	}
	return l.needsGrant("read the binary log", privileges+" ON *.*")
}

// needsGrant returns the error for an action that the user may not take, with the GRANT that allows
// it.
func (l *changeLog) needsGrant(action, privileges string) error {
	return cause.Privilege.Mark(sqldb.Refusef("the user may not %s; have an administrator run: %s", action, l.grant(privileges)))
}

// grant returns the statement that gives the user some privileges, such as "SELECT ON shop.orders".
func (l *changeLog) grant(privileges string) string {
	user, host, _ := strings.CutLast(l.account, "@")
	return fmt.Sprintf("GRANT %s TO %s@%s;", privileges, sqldb.MySQL.Quote(user), sqldb.MySQL.Quote(host))
}
