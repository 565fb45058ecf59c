//go:build integration && long && linux

package rehearsal_test

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	writers          = 4
	busyTables       = 30
	transactionPause = 100 * time.Millisecond
	migrationPause   = 5 * time.Second
)

// application writes to the source and migrates it. By itself it meets no error, because each writer has
// its own rows and each migration locks one table. Any error therefore fails the test.
//
// It never deletes a row that a table has started with, so an export must have each of those.
type application struct {
	db *database

	stopWriters context.CancelFunc
	writing     sync.WaitGroup
	deployments chan [][]string
	migrating   sync.WaitGroup

	mu            sync.Mutex
	transactions  int
	slowest       time.Duration
	migrations    int       // those that have ended
	planned       int       // all that deploy has received
	lastMigration time.Time // when it ended
}

func startApplication(db *database) *application {
	ctx, cancel := context.WithCancel(context.Background())
	a := &application{db: db, stopWriters: cancel, deployments: make(chan [][]string, 8)}
	a.migrating.Go(a.migrate)
	db.t.Cleanup(func() {
		close(a.deployments)
		a.migrating.Wait()
		a.stop()
	})

	for number := range writers {
		session, err := db.pool.Conn(ctx)
		must(db.t, err)
		_, err = session.ExecContext(ctx, db.readCommitted)
		must(db.t, err)

		w := &writer{session: session, number: number, random: rand.New(rand.NewPCG(*seed, uint64(number)))}
		a.writing.Go(func() { a.write(ctx, w) })
	}
	return a
}

// stop ends the writers.
func (a *application) stop() {
	a.stopWriters()
	a.writing.Wait()
}

func (a *application) String() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return fmt.Sprintf("%d migrations and %d transactions, of which the slowest took %s", a.migrations, a.transactions, a.slowest.Round(time.Second))
}

func (a *application) write(ctx context.Context, w *writer) {
	defer w.session.Close()

	for ; ctx.Err() == nil; time.Sleep(transactionPause) {
		began := time.Now()
		for _, statement := range w.nextTransaction() {
			if _, err := w.session.ExecContext(context.Background(), a.db.expand(statement)); err != nil {
				a.db.t.Errorf("the application has met an error: %s: %v", statement, err)
				return
			}
		}

		a.mu.Lock()
		a.transactions++
		a.slowest = max(a.slowest, time.Since(began))
		a.mu.Unlock()
	}
}

// writer is one session of the application. It owns the IDs that leave its number when divided by writers.
type writer struct {
	session  *sql.Conn
	number   int
	random   *rand.Rand
	inserted int
}

// nextTransaction updates two small tables and the large one, and inserts and deletes a row in some.
func (w *writer) nextTransaction() []string {
	statements := []string{"BEGIN"}

	tables := []int{w.chooseTable(), w.chooseTable()}
	slices.Sort(tables)
	for _, number := range tables {
		table := smallTable(number)
		extra := smallRows + w.ownID(smallRows)
		statements = append(statements,
			fmt.Sprintf("UPDATE %s SET version = version + 1 WHERE id = %d", table, w.ownID(smallRows)),
			fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, extra))
		if w.random.IntN(2) == 0 {
			statements = append(statements, fmt.Sprintf("INSERT INTO %s (id, version, quantity) VALUES (%d, 0, 1)", table, extra))
		}
	}

	// New events have IDs beyond the first rows, and every third one is deleted later.
	w.inserted++
	id := (largeRows()+w.inserted)*writers + w.number
	statements = append(statements,
		fmt.Sprintf("UPDATE events SET version = version + 1 WHERE id = %d", w.ownID(largeRows())),
		fmt.Sprintf("INSERT INTO events (id, version, account, payload) SELECT id, 0, 0, PAYLOAD FROM (SELECT %d AS id) n", id))
	if w.inserted%3 == 0 {
		statements = append(statements, fmt.Sprintf("DELETE FROM events WHERE id = %d", id-2*writers))
	}

	return append(statements, "COMMIT")
}

// chooseTable returns the number of a small table. Most writes go to the busy ones, which are also those
// that are migrated.
func (w *writer) chooseTable() int {
	if w.random.IntN(50) == 0 {
		return 1 + w.random.IntN(smallTables)
	}
	return 1 + w.random.IntN(busyTables)
}

// ownID returns one of the writer's IDs from 1 to limit.
func (w *writer) ownID(limit int) int { return w.random.IntN(limit/writers)*writers + w.number + 1 }

// deploy has migrations run after the earlier ones, with a pause before each. It does not wait for them.
func (a *application) deploy(migrations ...[]string) {
	a.mu.Lock()
	a.planned += len(migrations)
	a.mu.Unlock()

	a.deployments <- migrations
}

// isDeployed reports whether all migrations have ended.
func (a *application) isDeployed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.migrations == a.planned
}

// hasMigratedSince reports whether a migration has ended after a time.
func (a *application) hasMigratedSince(t time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lastMigration.After(t)
}

func (a *application) migrate() {
	for migrations := range a.deployments {
		for _, migration := range migrations {
			if a.db.t.Failed() {
				break
			}
			time.Sleep(migrationPause)
			a.apply(migration)
		}
	}
}

func (a *application) apply(migration []string) {
	for _, statement := range migration {
		if _, err := a.db.pool.Exec(statement); err != nil {
			a.db.t.Errorf("a migration has met an error: %s: %v", statement, err)
			return
		}
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.migrations++
	a.lastMigration = time.Now()
}

// ordinaryMigrations returns one migration of each usual kind, in random order. They change ten small
// tables, from the given number on, and add a column to the large one.
func (db *database) ordinaryMigrations(random *rand.Rand, first int) [][]string {
	alter := func(offset int, clause string) string {
		return "ALTER TABLE " + smallTable(first+offset) + " " + clause
	}
	indexed, backfilled := smallTable(first+8), smallTable(first+9)

	migrations := [][]string{
		{alter(0, "ADD remark varchar(80)")},
		{alter(1, "ADD status varchar(10) NOT NULL DEFAULT 'new'")},
		{alter(2, "ADD created timestamp NULL DEFAULT CURRENT_TIMESTAMP")},
		{alter(3, "RENAME COLUMN note TO remark")},
		{alter(4, "DROP COLUMN price")},
		{alter(5, "ADD CHECK (quantity > 0)")},
		{fmt.Sprintf(db.retype, smallTable(first+6), "quantity", "bigint")},
		{fmt.Sprintf(db.retype, smallTable(first+7), "quantity", "decimal(12, 2)")},
		{fmt.Sprintf("CREATE INDEX %s_placed ON %[1]s (placed)", indexed)},
		{alter(9, "ADD total int"), fmt.Sprintf("UPDATE %s SET total = quantity * 2 WHERE id <= %d", backfilled, smallRows/2)},
		createSmallTable(fmt.Sprint("added", first)),
		{fmt.Sprintf("ALTER TABLE events ADD flag%d int NOT NULL DEFAULT 7", first)},
	}
	random.Shuffle(len(migrations), func(i, j int) { migrations[i], migrations[j] = migrations[j], migrations[i] })
	return migrations
}
