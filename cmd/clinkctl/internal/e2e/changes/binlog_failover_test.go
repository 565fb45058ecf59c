//go:build integration && unix

package changes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// newPeer starts a server that has GTIDs, and can be both a primary and a replica.
func newPeer(t *testing.T, id int, options ...string) *mysqlServer {
	gtids := forServer("--gtid-mode=ON --enforce-gtid-consistency=ON", "")
	return newMySQLServer(t, append(options, gtids, "--log-slave-updates=ON", fmt.Sprint("--server-id=", id))...)
}

// root returns a session without a default database, which lasts until the server is restarted.
func (s *mysqlServer) root() side {
	return side{t: s.t, kind: onMariaDB, mysql: connectMySQL(s.t, s.host, "")}
}

// catchUp applies what a primary has logged so far, and leaves the server promoted.
func (s *mysqlServer) catchUp(primary *mysqlServer) {
	s.t.Helper()
	s.replicate(primary)

	db := s.root()
	defer db.mysql.Close()
	db.query("STOP REPLICA; RESET REPLICA ALL")
}

// replicate makes the server a replica, and waits until it has what the primary has logged so far.
func (s *mysqlServer) replicate(primary *mysqlServer) {
	s.t.Helper()
	from, db := primary.root(), s.root()
	defer from.mysql.Close()
	defer db.mysql.Close()
	delay := forServer("binlog_group_commit_sync_delay", "binlog_commit_wait_count") // of groupCommits
	db.query("SET @delay = @@" + delay + ", GLOBAL " + delay + " = 0")
	gtids := strings.Join(from.query(forServer("SELECT @@gtid_executed", "SELECT @@gtid_binlog_pos")), "")
	connect := forServer("CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1",
		"SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos; CHANGE MASTER TO MASTER_USE_GTID = slave_pos")
	address := ", #_HOST = '127.0.0.1', #_USER = 'clink', #_PASSWORD = 'test-secret', #_PORT = " + strings.Split(primary.host, ":")[1]
	db.query(connect + strings.ReplaceAll(address, "#", forServer("SOURCE", "MASTER")) + "; START REPLICA")
	wait := fmt.Sprintf("SELECT %s('%s', 60)", forServer("WAIT_FOR_EXECUTED_GTID_SET", "MASTER_GTID_WAIT"), gtids)
	if db.query(wait)[0] != "0" {
		s.t.Fatalf("the replica has not reached %s: %s\n%s", gtids, db.query("SHOW REPLICA STATUS"), s.sh("tail log.err"))
	}
	db.query("SET GLOBAL " + delay + " = @delay")
}

// moveTo makes the job and the application use another server.
func (j *job) moveTo(s *mysqlServer) {
	j.source.host = s.host
	j.binlog = j.session()
	j.Env["SOURCE"] = j.binlog.url
}

func TestBinlogFailover(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version040, harness.Slim, failOver)
}

// failOver moves a job back and forth between two servers. A release has started it.
func failOver(t *testing.T, release harness.Release) {
	a, b := newPeer(t, 1), newPeer(t, 2)
	j := newBinlogJobOn(t, a.host, twoTables, toMirror, toFiles)
	j.Using(release, func() { j.Wait(j.Start("clinkctl", "run", j.file)).Exits(0, "") })
	if release.Commit == harness.Version040 { // which stores no GTIDs, so a run adds them although no row has changed
		j.run().Exits(0, "")
	}

	// The replica is ahead of the job, and its log has lower numbers.
	j.change("FLUSH BINARY LOGS; FLUSH BINARY LOGS; UPDATE u SET n = 2")
	b.catchUp(a)
	j.moveTo(b)
	j.call("status").Exits(0, "").Prints("its log goes back")
	j.night("BEGIN; UPDATE u SET n = 3; DO SLEEP(1); COMMIT")

	// A replica is not trusted until it has caught up.
	j.moveTo(a)
	j.suggestion(j.run().Says("lacks transactions"), 4)
	a.catchUp(b)
	j.night("FLUSH BINARY LOGS; " + forServer("SET gtid_next = 'AUTOMATIC:tagged'; ", "SET gtid_domain_id = 7; ") + everyChange)

	// The replica is level with the job, and has purged all that the job has read.
	b.catchUp(a)
	j.moveTo(b)
	j.purge()
	j.LoseState()
	j.night("DELETE FROM t WHERE id = 3")

	// A replica has lost a transaction, and has written one of its own.
	j.moveTo(a)
	j.change("UPDATE u SET n = 9")
	j.suggestion(j.run().Says("has diverged"), 4)
	if !isMariaDB() { // which would skip the lost one
		a.catchUp(b)
		j.suggestion(j.run().Says("has diverged"), 4)
	}
	j.repair(4, "another server")
}
