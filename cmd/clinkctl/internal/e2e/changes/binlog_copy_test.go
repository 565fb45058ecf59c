//go:build integration && unix

package changes_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// copiedTables has a key of every kind whose text could differ between the log and a query.
const copiedTables = `CREATE TABLE a (id int PRIMARY KEY, n int); INSERT INTO a VALUES (0, 0), (1, 0), (2, 0), (3, 0);
	CREATE TABLE b LIKE a; INSERT INTO b SELECT * FROM a;
	CREATE TABLE queue (id bigint PRIMARY KEY, note text);
	CREATE TABLE keyless (id bigint);
	CREATE TABLE typed (id int, n int DEFAULT 0, k1 timestamp(3) DEFAULT '2026-01-02 03:04:05.6', k2 timestamp DEFAULT '2026-01-02 03:04:05',
		k3 datetime(2) DEFAULT '2026-01-02', k4 time(3) DEFAULT '01:02:03', k5 decimal(6,2) zerofill DEFAULT 1.5, k6 int(5) zerofill DEFAULT 7,
		k7 float DEFAULT 0.1, k8 bit(13) DEFAULT 5, k9 year DEFAULT 0, k10 char(3) CHARACTER SET latin1 DEFAULT 'é ', k11 binary(4) DEFAULT 'a',
		k12 enum('x', 'y') DEFAULT 'y', k13 set('x', 'y') DEFAULT 'x,y', k14 varchar(3) DEFAULT '', k15 date DEFAULT '2026-01-02',
		PRIMARY KEY (k1, k2, k3, k4, k5, k6, k7, k8, k9, k10, k11, k12, k13, k14, k15, id));
	INSERT INTO typed (id, k6) SELECT id, id FROM a`

// A writer's statements concern only its own rows. WRITER is its number, and SERIAL that of the transaction.
var (
	keyedWrites = []string{
		"UPDATE a SET n = n + 1 WHERE id = WRITER",
		"UPDATE b SET n = n + 1 WHERE id = WRITER",
		"UPDATE typed SET n = n + 1 WHERE id = WRITER",
		"INSERT INTO queue VALUES (SERIAL0, 'kept'), (SERIAL1, 'moved'), (SERIAL2, 'gone'); " +
			"UPDATE queue SET id = -id WHERE id = PREVIOUS1; DELETE FROM queue WHERE id = PREVIOUS2",
	}
	keylessWrites = []string{"INSERT INTO keyless VALUES (SERIAL)"}
)

var serials atomic.Int64

// besideWriters calls f while writers commit their statements in random order. They must see no error.
func (j *job) besideWriters(writers int, statements []string, f func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stopped.Store(true)
	for writer := range writers {
		db, random := j.session().mysql, rand.New(rand.NewPCG(*seed, uint64(writer)))
		running.Go(func() {
			defer db.Close()
			for previous := int64(0); !stopped.Load(); {
				serial := serials.Add(1)
				text := "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; "
				for _, i := range random.Perm(len(statements)) {
					text += statements[i] + "; "
				}
				values := strings.NewReplacer("WRITER", fmt.Sprint(writer), "SERIAL", fmt.Sprint(serial), "PREVIOUS", fmt.Sprint(previous))
				if _, err := db.Exec(values.Replace(text) + "COMMIT"); err != nil {
					j.T.Errorf("a writer has failed: %v", err)
					return
				}
				previous = serial
			}
		})
	}
	f()
}

func (j *job) copyBesideWriters(writers int, statements []string) {
	j.T.Helper()
	j.besideWriters(writers, statements, func() {
		j.run("--resync", "*").Exits(0, "")
		j.verify().Exits(0, "")
	})
	j.run().Exits(0, "")
	j.compareSnapshots()
}

func TestBinlogCopyBesideWriters(t *testing.T) {
	t.Parallel()
	host := os.Getenv("CLINKCTL_TEST_MYSQL")
	if !isMariaDB() { // the delay is between a transaction's entry in the log and its visibility
		host = newMySQLServer(t, "--binlog-group-commit-sync-delay=20000", "--gtid-mode=OFF", "--enforce-gtid-consistency").host
	}
	j := newBinlogJobOn(t, host, copiedTables, toMirror, toFiles)
	user := j.source.name
	j.change(strings.ReplaceAll("CREATE USER # IDENTIFIED BY 'test-secret'; GRANT SELECT ON * TO #; GRANT REPLICATION SLAVE, "+
		forServer("REPLICATION CLIENT", "BINLOG MONITOR, SLAVE MONITOR")+" ON *.* TO #", "#", user))
	j.Env["SOURCE"] = strings.Replace(j.binlog.url, "clink:", user+":", 1) + "?time_zone=%2B09:00"
	j.copyBesideWriters(4, keyedWrites)
	if isMariaDB() {
		return
	}
	j.besideWriters(4, keyedWrites, func() { // the correction needs a key that the job does not export
		j.Call(production.Wiring(), "run", "--from", "env:SOURCE", "--from-table", "typed", "--columns", "n", "--incremental", "changes",
			"--to", j.Path("counts")+"/", "--format", "csv").Exits(0, "").Prints("4 rows")
	})
	j.change("SET GLOBAL gtid_mode = OFF_PERMISSIVE; SET GLOBAL gtid_mode = ON_PERMISSIVE; SET GLOBAL gtid_mode = ON; SET GLOBAL binlog_order_commits = OFF")
	j.copyBesideWriters(4, keyedWrites)

	// A session that owns a GTID looks like a commit that never ends, so only locks are left.
	owner := j.session()
	owner.query("SET gtid_next = '11111111-1111-1111-1111-111111111111:1'")
	j.change(grant.FindString(j.run("--resync", "*").Exits(5, "").Says("commit in progress").Err))
	j.run("--resync", "*").Exits(0, "")
	owner.query("BEGIN; COMMIT")
	j.copyBesideWriters(1, keylessWrites)
}
