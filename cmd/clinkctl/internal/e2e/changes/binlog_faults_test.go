//go:build integration && unix

package changes_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const mysqlBank = `CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL); INSERT INTO accounts VALUES (0, 0), (1, 0), (2, 0), (3, 0);
	CREATE TABLE total (id int PRIMARY KEY, amount int); INSERT INTO total VALUES (1, 0);
	CREATE TABLE transfers (id bigint PRIMARY KEY AUTO_INCREMENT, amount int);
	CREATE TABLE scratch (id bigint PRIMARY KEY AUTO_INCREMENT, n int);
	CREATE TABLE parents (id int PRIMARY KEY);
	CREATE TABLE children (id int PRIMARY KEY AUTO_INCREMENT, p int, FOREIGN KEY (p) REFERENCES parents (id) ON DELETE CASCADE)`

// Each writer repeats one of these with a random number. The first keeps the sum of the balances equal to the total.
var mysqlWorkloads = []string{
	`BEGIN; UPDATE total SET amount = amount + #; UPDATE accounts SET balance = balance + # WHERE id = # % 4; INSERT INTO transfers (amount) VALUES (#); COMMIT`,
	`INSERT INTO scratch (n) VALUES (#); DELETE FROM transfers WHERE amount = #`,
	`INSERT INTO scratch (n) VALUES (#); UPDATE scratch SET id = -id WHERE id = LAST_INSERT_ID(); DELETE FROM scratch WHERE n = # + 1`,
	`INSERT IGNORE INTO parents VALUES (# % 9); INSERT INTO children (p) VALUES (# % 9); DELETE FROM parents WHERE id = # - 1`,
}

var mysqlDDL = []string{"TRUNCATE scratch", "OPTIMIZE TABLE accounts", "ALTER TABLE scratch ADD c# int FIRST", "ALTER TABLE total ADD d# int DEFAULT 1",
	"ALTER TABLE scratch MODIFY n bigint", "ALTER TABLE scratch MODIFY n int", "CREATE TABLE n# (id int PRIMARY KEY) SELECT 1 AS id",
	"CREATE TABLE skip_new# LIKE scratch; RENAME TABLE scratch TO skip_old#, skip_new# TO scratch", "CREATE INDEX i# ON transfers (amount)"}

// load runs the writers until the returned function is called.
func (j *job) load(seed uint64) (stop func()) {
	var stopped atomic.Bool
	var writers sync.WaitGroup
	for i, workload := range mysqlWorkloads {
		db, random := j.session().mysql, rand.New(rand.NewPCG(seed, uint64(i)))
		writers.Go(func() {
			defer db.Close()
			for !stopped.Load() {
				if seed%8 != 0 { // otherwise they leave no gap between their commits
					time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
				}
				if _, err := db.Exec(strings.ReplaceAll(workload, "#", fmt.Sprint(random.IntN(200)))); err != nil {
					_, _ = db.Exec("ROLLBACK") // after a deadlock or a crash
					time.Sleep(10 * time.Millisecond)
				}
			}
		})
	}
	stop = func() { stopped.Store(true); writers.Wait() }
	j.T.Cleanup(stop)
	return stop
}

// TestBinlogFaults is the life of a job under load, with random DDL and a fault in every round.
func TestBinlogFaults(t *testing.T) {
	t.Parallel()
	options := "--max-binlog-size=256K " + forServer("--binlog-group-commit-sync-delay=10000", "--binlog-commit-wait-count=9 --binlog-commit-wait-usec=10000")
	s, random := newMySQLServer(t, options), rand.New(rand.NewPCG(*seed, 0))
	j := newBinlogJobOn(t, s.host, mysqlBank, toMirror, toFiles)
	j.writeAll(following, "step_bytes: 16KiB", "commit_wait: 2s")
	counts, took := map[string]int{}, 300*time.Millisecond
	for round := range *faults {
		stop := j.load(random.Uint64())
		time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
		ddl := strings.ReplaceAll(mysqlDDL[random.IntN(len(mysqlDDL))], "#", fmt.Sprint(round))
		during := random.IntN(2) == 0
		if !during {
			j.change(ddl)
		}
		victim := j.Start("clinkctl", "run", j.file)
		time.Sleep(time.Duration(random.Int64N(int64(took))))
		if during {
			j.change(ddl)
		}
		if victim.Exited() {
			counts["too late"]++
		}
		fault := []string{"kill", "kill and lose the state", "crash the source", "rotate the log", "second process"}[(round+int(*seed))%5]
		switch counts[fault]++; fault {
		case "crash the source":
			s.restart(options)
			j.Wait(victim)
		case "rotate the log":
			j.change("FLUSH BINARY LOGS")
			j.Wait(victim)
		case "second process":
			j.Wait(j.Start("clinkctl", "run", j.file, "--state", j.Path("other-state")))
			j.Wait(victim)
		default:
			j.inject(fault, victim, nil)
		}
		j.assertConsistent()
		began := time.Now()
		j.recover(counts)
		took = time.Since(began) // so that faults reach every phase of a run
		j.assertConsistent()
		stop()
		j.recover(counts)
		if round%5 == 4 || round == *faults-1 {
			j.assertEqual()
		}
	}
	if counts["resyncs"] > 0 {
		t.Error("the job has asked for a copy")
	}
	t.Logf("%d faults: %v", *faults, counts)
}
