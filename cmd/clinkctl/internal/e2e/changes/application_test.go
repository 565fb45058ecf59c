//go:build integration && unix

package changes_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var (
	rounds  = flag.Int("rounds", 12, "number of commands that run beside the application")
	release = flag.String("release", "", "released commit to run beside the application, which only shows that the test can fail")
)

// liveApplication writes to four tables and migrates them. By itself it never meets an error: each writer has its
// own rows, and none writes during a migration.
type liveApplication struct {
	*job
	random     *rand.Rand
	connect    func() func(statements string) error // returns a session
	migrations []string                             // @A and @B are tables, # is unique, and | is a pause
	dropsKeys  bool

	migrator  func(statements string) error
	migrating sync.RWMutex
	commits   atomic.Int64
}

const (
	applicationWriters = 4
	// migrationPause is long enough for a command to start, and then to wait for deadlock_timeout.
	migrationPause = 800 * time.Millisecond
)

func applicationSchema() string {
	var statements []string
	for i := range 4 {
		statements = append(statements, fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, n int); INSERT INTO t%[1]d VALUES (0, 0), (1, 0), (2, 0), (3, 0)", i))
	}
	return strings.Join(statements, "; ")
}

func TestApplication(t *testing.T) {
	t.Parallel()
	for name, protect := range map[string]func(*job){
		"unprotected":   nil,
		"full identity": func(j *job) { j.write(allTables, following, "set_replica_identity: all") },
		"event trigger": func(j *job) { j.installTrigger() },
	} {
		t.Run(name, func(t *testing.T) {
			j := newJob(t, applicationSchema(), toMirror, toFiles)
			j.write(allTables, following)
			j.source.exec("ALTER DATABASE " + j.source.name + " SET deadlock_timeout = '400ms'")
			if protect != nil {
				protect(j)
			}
			a := &liveApplication{job: j, dropsKeys: protect != nil, migrations: []string{
				"BEGIN; ALTER TABLE @B ADD b# int | ALTER TABLE @A ADD a# int DEFAULT 1; COMMIT",
				"BEGIN; CREATE INDEX ON @B (n) | ALTER TABLE @A ALTER n TYPE int USING n + 1; COMMIT",
				"BEGIN; REINDEX TABLE @B | ALTER TABLE @A ADD a# int; UPDATE @A SET n = 0; COMMIT",
				"BEGIN; TRUNCATE @B; INSERT INTO @B (id, n) SELECT generate_series(0, 3), # | LOCK TABLE @A; COMMIT",
			}}
			a.connect = func() func(string) error {
				conn := j.source.connect()
				return func(statements string) error { return conn.Exec(context.Background(), statements).Close() }
			}
			a.live()
		})
	}
}

func TestBinlogApplication(t *testing.T) {
	j := newBinlogJob(t, applicationSchema(), toMirror, toFiles)
	j.writeAll(following)
	a := &liveApplication{job: j, migrations: []string{
		"LOCK TABLES @B WRITE; ALTER TABLE @B ADD b# int | ALTER TABLE @B ADD c# int DEFAULT (1 + 0); UNLOCK TABLES; ALTER TABLE @A ADD a# int",
		"LOCK TABLES @B WRITE | UNLOCK TABLES; RENAME TABLE @B TO skip_swap, @A TO @B, skip_swap TO @A",
		"ALTER TABLE @B ADD INDEX (n) | ALTER TABLE @A DROP PRIMARY KEY; UPDATE @A SET n = 0; ALTER TABLE @A ADD PRIMARY KEY (id)",
	}}
	a.connect = func() func(string) error {
		db := j.session().mysql
		return func(statements string) error {
			_, err := db.Exec(statements)
			return err
		}
	}
	a.live()
}

// live runs commands beside the application, and then compares the destinations with the source.
func (a *liveApplication) live() {
	a.random, a.migrator = rand.New(rand.NewPCG(*seed, 0)), a.connect()
	a.T.Logf("-seed %d", *seed)
	stop := a.startWriters()
	defer stop()
	exits := map[string]int{}
	var binary harness.Release // the current one
	if *release != "" {
		harness.OnlyRelease(a.T, *release, harness.Slim, func(_ *testing.T, r harness.Release) { binary = r })
	}
	a.Using(binary, func() {
		for round := range *rounds {
			a.round(round, exits)
		}
	})
	stop()
	a.run().Exits(0, "")
	a.assertEqual()
	a.T.Logf("%d transactions; exit codes: %v", a.commits.Load(), exits)
}

func (a *liveApplication) startWriters() (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	for writer := range applicationWriters {
		exec, random := a.connect(), rand.New(rand.NewPCG(*seed, uint64(writer+1)))
		running.Go(func() {
			for !stopped.Load() {
				if err := a.transact(exec, writer, random); err != nil {
					a.T.Errorf("a writer has failed: %v", err)
					return
				}
			}
		})
	}
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}

// transact changes the writer's rows in two tables.
func (a *liveApplication) transact(exec func(string) error, writer int, random *rand.Rand) error {
	a.migrating.RLock()
	defer a.migrating.RUnlock()
	err := exec("SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN")
	for _, table := range random.Perm(4)[:2] {
		text := fmt.Sprintf("UPDATE t%d SET n = n + 1 WHERE id = %d", table, writer)
		if random.IntN(4) == 0 {
			text = fmt.Sprintf("DELETE FROM t%d WHERE id = %d; INSERT INTO t%[1]d (id, n) VALUES (%[2]d, 0)", table, writer)
		}
		if err == nil {
			err = exec(text)
		}
		time.Sleep(10 * time.Millisecond) // the application's own work
	}
	if err != nil {
		_ = exec("ROLLBACK")
		return err
	}
	a.commits.Add(1)
	return exec("COMMIT")
}

// round runs one command. In turn, commands meet only the writers, or also a migration.
func (a *liveApplication) round(round int, exits map[string]int) {
	commands := []string{"run", "export", "resync", "verify", "first copy", "kill"}
	command := commands[round%len(commands)]
	migrates := (round+round/len(commands))%2 == 1
	var p *harness.Process
	start := func() { p = a.Start("clinkctl", a.arguments(command, round)...) }
	restoreKey := func() {}
	if migrates {
		restoreKey = a.migrate(round, command != "first copy", start) // that job's publication has no protection
	} else {
		start()
	}
	if command == "kill" {
		time.Sleep(time.Duration(a.random.IntN(400)) * time.Millisecond)
		_ = p.Cmd.Process.Kill()
	}
	r := a.Wait(p)
	exits[fmt.Sprint(command, " ", r.Code)]++
	restoreKey()
	// The job may lose against a migration, or find a table without a key or name. No row may differ.
	mayFail := command == "kill" || migrates && slices.Contains([]int{1, 5, 64}, r.Code)
	if command == "verify" && r.Code == 4 {
		assertNoDifference(a.T, r)
	} else if r.Code != 0 && !mayFail {
		a.T.Errorf("round %d: %s exited %d: %s%s", round, command, r.Code, r.Out, r.Err)
	}
	if command == "first copy" && a.binlog.url == "" {
		a.Wait(a.Start("clinkctl", slices.Concat([]string{"position", "--drop-slot", "--yes"}, a.arguments(command, round)[1:])...)).Exits(0, "")
	}
	if r.Code != 0 {
		a.Wait(a.Start("clinkctl", a.arguments("run", round)...)).Exits(0, "")
	}
}

func (a *liveApplication) arguments(command string, round int) []string {
	text := map[string]string{
		"run":        "run JOB SLOT",
		"kill":       "run JOB SLOT --resync t1",
		"resync":     "run JOB SLOT --resync *",
		"verify":     "verify JOB --source --json",
		"export":     "run --name export# --from env:SOURCE --from-tables t? --to OUT#/{table}/ --subtasks 2",
		"first copy": "run --name first# --from env:SOURCE --from-tables t? --to OUT#/{table}/ --incremental changes SLOT",
	}[command] + " --wait 1m" // the server may not have noticed a kill yet
	slot := "--create-slot"
	if a.binlog.url != "" {
		slot = ""
	}
	text = strings.NewReplacer("SLOT", slot, "#", fmt.Sprint(round)).Replace(text)
	arguments := strings.Fields(text)
	for i := range arguments {
		arguments[i] = strings.NewReplacer("JOB", a.file, "OUT", a.Path("out")).Replace(arguments[i])
	}
	return arguments
}

// migrate calls start before or in the middle of a migration. It returns a migration that must follow.
func (a *liveApplication) migrate(round int, mayDropKey bool, start func()) (restoreKey func()) {
	tables := a.random.Perm(4)[:2]
	slices.Sort(tables) // jobs lock them in this order, and migrations in the other
	names := strings.NewReplacer("@A", fmt.Sprint("t", tables[0]), "@B", fmt.Sprint("t", tables[1]), "#", fmt.Sprint(round))
	run := func(statements string) {
		if err := a.migrator(names.Replace(statements)); err != nil {
			a.T.Fatalf("round %d: the migration %s has failed: %v", round, names.Replace(statements), err)
		}
	}
	migration, restoreKey := a.migrations[a.random.IntN(len(a.migrations))], func() {}
	if a.dropsKeys && mayDropKey && a.random.IntN(2) == 0 {
		migration = "BEGIN; ALTER TABLE @B DROP CONSTRAINT @B_pkey; UPDATE @B SET n = 0; ALTER TABLE @B ADD PRIMARY KEY (id) | ALTER TABLE @A DROP CONSTRAINT @A_pkey; COMMIT"
		restoreKey = func() {
			a.migrating.Lock()
			defer a.migrating.Unlock()
			run("ALTER TABLE @A ADD PRIMARY KEY (id)")
		}
	}
	if a.random.IntN(4) == 0 {
		start()
		start = func() {}
		time.Sleep(time.Duration(a.random.IntN(300)) * time.Millisecond)
	}
	first, second, _ := strings.Cut(migration, "|")
	a.migrating.Lock()
	defer a.migrating.Unlock()
	run(first)
	start()
	time.Sleep(migrationPause)
	run(second)
	return restoreKey
}
