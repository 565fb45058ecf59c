//go:build integration && unix

package changes_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// archive is an application whose tables take several steps to copy. By itself it never meets an
// error: it has one session, and no table has both a key and its negation.
type archive struct {
	*job
	migrations  []string // each makes the job copy a table again; # is unique
	maintenance []string // each moves or changes many rows

	mu      sync.Mutex // guards the session of execute
	execute func(statements string) error

	allowance atomic.Int64 // how many more transactions the writer may commit
	commits   atomic.Int64
}

const (
	archiveRows = 600
	archiveStep = "64KiB"

	// transactionsPerStep keeps the writer's changes well below a step, however slow the machine is.
	transactionsPerStep = 12
)

// archiveData fills the pages of the tables, so that an update moves its row on PostgreSQL. One document
// in five has a large body, which the writer's updates keep.
func archiveData() string {
	var accounts, documents, events []string
	for i := 1; i <= archiveRows; i++ {
		id := i * (1 - i%2*2)
		body := "NULL"
		if i%5 == 0 {
			body = fmt.Sprintf("repeat('%04d', 520)", i)
		}

		accounts = append(accounts, fmt.Sprintf("(%d, 0, repeat('a', 250))", id))
		documents = append(documents, fmt.Sprintf("(%d, %[1]d, 0, repeat('d', 150), %s)", id, body))
		events = append(events, fmt.Sprintf("('%c', %d, 0, repeat('e', 250))", []rune("aBé")[i%3], id))
	}

	return fmt.Sprintf("INSERT INTO accounts VALUES %s; INSERT INTO documents VALUES %s; INSERT INTO events VALUES %s",
		strings.Join(accounts, ", "), strings.Join(documents, ", "), strings.Join(events, ", "))
}

// archiveTables ends where the partitions of events are declared.
const archiveTables = `CREATE TABLE accounts (id int PRIMARY KEY, n int, note varchar(250));
	CREATE TABLE documents (id int PRIMARY KEY, account int, n int, note varchar(250), body text,
		CONSTRAINT owned FOREIGN KEY (account) REFERENCES accounts (id) ON DELETE CASCADE ON UPDATE CASCADE);
	CREATE TABLE events (kind varchar(9), id int, n int, note varchar(250), PRIMARY KEY (kind, id)) PARTITION BY RANGE (id)`

// archiveWrites has the writer's statements. @K is a key, @L is a key with a large body, and # is unique.
var archiveWrites = []string{
	"UPDATE documents SET n = # WHERE id IN (@L, -@L, @K, -@K)",
	"UPDATE documents SET id = -id WHERE id IN (@L, -@L, @K, -@K)",
	"UPDATE documents SET account = (SELECT id FROM accounts WHERE id IN (@K, -@K)) WHERE id IN (@L, -@L)",
	"DELETE FROM documents WHERE id IN (@L, -@L); INSERT INTO documents (id, n, body) VALUES (@L, #, repeat('body', 520))",
	"UPDATE accounts SET id = -id, n = # WHERE id IN (@K, -@K)",
	"DELETE FROM accounts WHERE id IN (@K, -@K); INSERT INTO accounts (id, n, note) VALUES (@K, #, repeat('b', 250))",
	"UPDATE events SET id = -id, n = # WHERE id IN (@K, -@K)",
	"UPDATE events SET kind = upper(kind) WHERE id IN (@K, -@K)",
	"DELETE FROM events WHERE id IN (@K, -@K); INSERT INTO events (kind, id, n, note) VALUES ('k#', @K, #, repeat('f', 250))",
}

func newPostgresArchive(t *testing.T, sinks ...string) *archive {
	j := newJob(t, archiveTables+`;
		CREATE TABLE events_low PARTITION OF events FOR VALUES FROM (MINVALUE) TO (0);
		CREATE TABLE events_high PARTITION OF events FOR VALUES FROM (0) TO (1000);
		ALTER TABLE documents ALTER body SET STORAGE EXTERNAL;`+archiveData(), sinks...)
	j.write(allTables, "mirror: true")

	conn := j.source.connect()
	return &archive{
		job:     j,
		execute: func(statements string) error { return conn.Exec(context.Background(), statements).Close() },
		migrations: []string{
			"ALTER TABLE documents ALTER n TYPE int USING n + 1; DELETE FROM documents WHERE id % 97 = # % 97",
			"ALTER TABLE accounts ADD c# int NOT NULL DEFAULT 1 + 0 * random(); UPDATE accounts SET id = -id WHERE id % 50 = 1",
			"ALTER TABLE events ALTER n TYPE bigint USING n + 1; UPDATE events SET kind = lower(kind) WHERE id % 9 = 1",
			"ALTER TABLE documents ADD c# int DEFAULT 2 + 0 * random()",
			"ALTER TABLE events DETACH PARTITION events_low; UPDATE events_low SET kind = 'm#' WHERE id % 9 = 0; " +
				"ALTER TABLE events ATTACH PARTITION events_low FOR VALUES FROM (MINVALUE) TO (0)",
		},
		maintenance: []string{
			"VACUUM FULL accounts, documents, events",
			"VACUUM accounts, documents, events",
			"CLUSTER documents USING documents_pkey",
			"UPDATE documents SET n = # WHERE id > 0",
			"ALTER TABLE documents ADD c# int",
			"CREATE TABLE events_# PARTITION OF events FOR VALUES FROM (#000) TO (#999); " +
				"INSERT INTO events SELECT 'p', #000 + i, 0, repeat('p', 250) FROM generate_series(1, 300) i",
			"CREATE TEMP TABLE kept ON COMMIT DROP AS TABLE documents; TRUNCATE documents; INSERT INTO documents SELECT * FROM kept WHERE id <> #",
		},
	}
}

func newBinlogArchive(t *testing.T, sinks ...string) *archive {
	j := newBinlogJob(t, archiveTables+" (PARTITION low VALUES LESS THAN (0), PARTITION high VALUES LESS THAN MAXVALUE);"+
		archiveData()+"; ANALYZE TABLE accounts, documents, events", sinks...)
	j.writeAll("mirror: true")

	db := j.session().mysql
	return &archive{
		job: j,
		execute: func(statements string) error {
			_, err := db.Exec(statements)
			return err
		},
		migrations: []string{
			// The child waits for the copy of its parent.
			"ALTER TABLE documents ADD c# int DEFAULT (2 + 0); ALTER TABLE accounts ADD c# int DEFAULT (2 + 0); DELETE FROM accounts WHERE id % 97 = # % 97",
			"ALTER TABLE accounts ADD c# int NOT NULL DEFAULT (1 + 0); UPDATE accounts SET id = -id WHERE id % 50 = 1",
			"ALTER TABLE events MODIFY n bigint, ADD c# int DEFAULT (3 + 0); UPDATE events SET kind = lower(kind) WHERE id % 9 = 1",
		},
		maintenance: []string{
			"OPTIMIZE TABLE accounts, documents, events",
			"UPDATE documents SET n = # WHERE id > 0",
			"ALTER TABLE documents ADD c# int",
			"CREATE TABLE skip_kept AS SELECT * FROM documents; TRUNCATE documents; " +
				"INSERT INTO documents SELECT * FROM skip_kept WHERE id <> #; DROP TABLE skip_kept; ANALYZE TABLE documents",
		},
	}
}

// commit runs statements in the application's session. Any error fails the test.
func (a *archive) commit(statements string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	statements = strings.ReplaceAll(statements, "#", fmt.Sprint(a.commits.Add(1)))
	if err := a.execute(statements); err != nil {
		a.T.Errorf("the application has failed: %s: %v", statements, err)
	}
}

// startWriter commits random transactions as far as the allowance permits.
func (a *archive) startWriter(random *rand.Rand) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for !stopped.Load() && !a.T.Failed() {
			time.Sleep(time.Duration(random.IntN(40)) * time.Millisecond) // the application's own work
			if a.allowance.Add(-1) < 0 {
				continue
			}

			keys := strings.NewReplacer("@K", fmt.Sprint(1+random.IntN(archiveRows)), "@L", fmt.Sprint(5+5*random.IntN(archiveRows/5)))
			first := archiveWrites[random.IntN(len(archiveWrites))]
			second := archiveWrites[random.IntN(len(archiveWrites))]
			a.commit(keys.Replace("BEGIN; " + first + "; " + second + "; COMMIT"))
		}
	})

	return func() {
		stopped.Store(true)
		running.Wait()
	}
}
