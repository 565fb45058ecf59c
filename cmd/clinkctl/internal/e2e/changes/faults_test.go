//go:build integration && unix

package changes_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

var (
	faults = flag.Int("faults", 4, "number of faults in the life of TestFaults")
	seed   = flag.Uint64("seed", 1, "seed of TestFaults")
)

const bank = `CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL, note text); ALTER TABLE accounts REPLICA IDENTITY FULL;
	INSERT INTO accounts SELECT i, 0, CASE WHEN i < 5 THEN ` + large + ` END FROM generate_series(1, 200) i;
	CREATE TABLE transfers (id bigserial PRIMARY KEY, amount int) PARTITION BY RANGE (id); CREATE TABLE transfers_all PARTITION OF transfers DEFAULT;
	CREATE TABLE total (id int PRIMARY KEY, amount int); INSERT INTO total VALUES (1, 0);
	CREATE TABLE scratch (id bigserial PRIMARY KEY, n int); CREATE TABLE prices (id int PRIMARY KEY); INSERT INTO prices VALUES (1);
	ALTER TABLE prices ADD price int DEFAULT 5`

// workload keeps the sum of the balances equal to the total.
const workload = `\set id random(1, 200)
\set amount random(-99, 99)
BEGIN;
UPDATE total SET amount = amount + :amount;
UPDATE accounts SET balance = balance + :amount WHERE id = :id;
INSERT INTO transfers (amount) VALUES (:amount);
DELETE FROM transfers WHERE amount = :id;
INSERT INTO scratch (n) VALUES (:id);
UPDATE scratch SET id = -id WHERE id = (SELECT max(id) - abs(:amount) FROM scratch);
COMMIT;
`

// TestFaults is the life of a job under load, with random DDL and a fault in every round.
func TestFaults(t *testing.T) {
	t.Run("add", func(t *testing.T) { liveWithFaults(t, "add", randomDDL) })
	t.Run("follow", func(t *testing.T) { liveWithFaults(t, "follow", randomRedefinition) })
}

func liveWithFaults(t *testing.T, policy string, nextDDL func(*rand.Rand, int) string) {
	t.Parallel()
	s, random := newServer(t), rand.New(rand.NewPCG(*seed, 0))
	j := newJobOn(t, s.host, bank, toMirror, toFiles)
	j.write(`tables: "public.*"`, "on_schema_change: "+policy, "step_bytes: 32KiB", "commit_wait: 2s")
	must(t, os.WriteFile(s.dir+"/workload.sql", []byte(workload), 0o644))
	counts, took := map[string]int{}, 300*time.Millisecond
	for round := range *faults {
		load := s.command(fmt.Sprintf("exec pgbench -n -c 2 -R 100 -t 60 -f workload.sql '%s'", j.source.url("clink")))
		must(t, load.Start())
		time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
		ddl := nextDDL(random, round)
		fault := []string{"kill", "kill and lose the state", "crash the source", "end the mirror's sessions", "second process"}[(round+int(*seed))%5]
		during := random.IntN(2) == 0
		if !during {
			j.source.exec(ddl)
		}
		victim := j.Start("clinkctl", "run", j.file, "--create-slot")
		time.Sleep(time.Duration(random.Int64N(int64(took))))
		if during {
			j.source.exec(ddl)
		}
		if victim.Exited() {
			counts["too late"]++
		}
		j.inject(fault, victim, s)
		counts[fault]++

		j.assertConsistent()
		began := time.Now()
		j.recover(counts)
		j.assertConsistent()
		const prices = "SELECT to_jsonb(p) FROM prices p"
		if got, want := j.mirror.value(prices), j.source.value(prices); got != want { // a later copy would hide it
			t.Fatalf("after %s, the mirror has %s, want %s", ddl, got, want)
		}
		_ = load.Process.Kill()
		_ = load.Wait()
		j.source.exec("SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE application_name = 'pgbench'")
		if round%10 == 9 || round == *faults-1 {
			j.recover(counts)
			j.assertEqual()
		} else {
			took = min(time.Since(began), 500*time.Millisecond)
		}
	}
	if policy == "follow" && counts["resyncs"] > 0 {
		t.Error("the job has asked for a copy")
	}
	t.Logf("%d faults: %v", *faults, counts)
}

// randomDDL returns one transaction. Every fourth is a migration; half of those add the column anew for the next.
func randomDDL(random *rand.Rand, round int) string {
	switch round % 8 {
	case 1:
		return randomMigration(random)
	case 5:
		return randomMigration(random) + "; ALTER TABLE prices DROP price, ADD price int DEFAULT 5"
	}
	statements := []string{"SELECT 1", "TRUNCATE scratch", "VACUUM FULL accounts", "ALTER TABLE scratch ALTER n TYPE int USING n + 1",
		"ALTER TABLE scratch ADD c# int", "ALTER TABLE total ADD d# int DEFAULT 1", "CREATE TABLE n# (id int PRIMARY KEY); INSERT INTO n# VALUES (1)"}
	return strings.ReplaceAll(statements[random.IntN(len(statements))], "#", fmt.Sprint(round))
}

// randomRedefinition returns a transaction of several statements that change a table's type, names, key and
// nullability, in any order.
func randomRedefinition(random *rand.Rand, round int) string {
	conversions := []string{"text USING '0' || #", "uuid USING md5('#')::uuid", "numeric(9,3) USING # / 8.0", "int USING #", "jsonb USING '[#]'"}
	steps := []string{
		"ALTER price DROP DEFAULT, ALTER price TYPE " + conversions[random.IntN(len(conversions))],
		"ADD r# int NOT NULL DEFAULT #; ALTER TABLE prices RENAME r# TO s#",
		"DROP CONSTRAINT prices_pkey, ADD k# int DEFAULT #, ADD PRIMARY KEY (id, k#)",
		"ALTER price " + []string{"SET", "DROP"}[random.IntN(2)] + " NOT NULL",
		fmt.Sprintf("DROP IF EXISTS s%d", round-1),
	}
	random.Shuffle(len(steps), func(a, b int) { steps[a], steps[b] = steps[b], steps[a] })
	steps = append(steps[:2+random.IntN(3)], "ADD n# int DEFAULT 1 + 0 * random()") // which makes each of them a copy
	const alter = "ALTER TABLE prices "
	return strings.ReplaceAll(alter+"REPLICA IDENTITY FULL; "+alter+strings.Join(steps, "; "+alter), "#", fmt.Sprint(round))
}

// randomMigration converts a column among other statements about it.
func randomMigration(random *rand.Rand) string {
	steps := []string{"TYPE int USING price + 1", "DROP DEFAULT", "SET DEFAULT 7", "SET STATISTICS 10"}
	random.Shuffle(len(steps), func(a, b int) { steps[a], steps[b] = steps[b], steps[a] })
	const alter = "ALTER TABLE prices ALTER price "
	return alter + strings.Join(steps, "; "+alter)
}

func (j *job) inject(fault string, victim *harness.Process, s *server) {
	switch fault {
	case "crash the source":
		s.sh("pg_ctl -D data stop -m immediate", start)
	case "end the mirror's sessions":
		j.mirror.exec("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()")
	case "second process":
		j.Wait(j.Start("clinkctl", "run", j.file, "--create-slot", "--state", j.Path("other-state")))
	default:
		_ = victim.Cmd.Process.Kill()
	}
	j.Wait(victim)
	if fault == "kill and lose the state" {
		j.LoseState()
	}
}

// assertConsistent checks that the mirror shows whole transactions.
func (j *job) assertConsistent() {
	j.T.Helper()
	rows, err := j.mirror.try("SELECT (SELECT sum(balance) FROM accounts) IS NOT DISTINCT FROM (SELECT amount FROM total)")
	if err == nil && rows[0] != "t" || err != nil && !strings.Contains(err.Error(), "does not exist") {
		j.T.Fatalf("the mirror is between two transactions: %v", err)
	}
}

// recover runs the job until it succeeds, and follows its advice as an operator would.
func (j *job) recover(counts map[string]int) {
	j.T.Helper()
	var history []string
	r := j.run()
	countCopies := func() { counts["copied tables"] += len(copiedAgain.FindAllString(r.Err, -1)) }
	defer countCopies()
	for try := 0; r.Code != 0; try++ {
		countCopies()
		history = append(history, fmt.Sprintf("exit %d: %s", r.Code, r.Err))
		_, lost, _ := strings.Cut(r.Err, "clinkctl resolve ")
		switch {
		case try == 6 || r.Code == 64 || r.Code == 65 || strings.Contains(r.Err, "--resync '*'"):
			j.T.Fatal(strings.Join(history, "\n"))
		case lost != "":
			counts["lost spools"]++
			j.Call(production.Wiring(), "resolve", strings.Fields(lost)[0], "--all", "--as", "lost", "--reason", "the state is gone")
		case strings.Contains(r.Err, "--resync"):
			counts["resyncs"]++
			r = j.shell(j.suggestion(r, 4))
			continue
		}
		r = j.run()
	}
}
