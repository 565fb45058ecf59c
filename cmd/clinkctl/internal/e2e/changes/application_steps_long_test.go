//go:build integration && long && unix

package changes_test

import (
	"flag"
	"fmt"
	"testing"
	"time"
)

var steppedCopies = flag.Int("copies", 12, "number of repeated copies in steps that run beside the application")

func TestApplicationInManySteps(t *testing.T) {
	newSteppedJob(newPostgresArchive(t, toMirror, toMySQL)).copyOften()
}

func TestBinlogApplicationInManySteps(t *testing.T) {
	for _, action := range []string{"CASCADE", "SET NULL"} {
		t.Run(action, func(t *testing.T) {
			j := newSteppedJob(newBinlogArchive(t, toMirror, toMySQL))
			j.commit("ALTER TABLE documents DROP FOREIGN KEY owned")
			j.commit("ALTER TABLE documents ADD FOREIGN KEY (account) REFERENCES accounts (id) ON UPDATE CASCADE ON DELETE " + action)
			j.copyOften()
		})
	}
}

// copyOften disturbs a first copy and many repeated ones at random.
func (j *steppedJob) copyOften() {
	j.copyBesideWriter(6, nil, j.randomDisturbances()...)

	for round := range *steppedCopies {
		turn := round % (len(j.migrations) + 1)
		if turn == len(j.migrations) {
			j.copyBesideWriter(6, []string{"--resync", "*"}, j.randomDisturbances()...)
			continue
		}

		j.migrate(j.migrations[turn])
		j.copyBesideWriter(3, nil, j.randomDisturbances()...)
	}
}

func (j *steppedJob) randomDisturbances() (chosen []func()) {
	maintain := func() { j.migrate(j.maintenance[j.random.IntN(len(j.maintenance))]) }
	migrate := func() { j.migrate(j.migrations[j.random.IntN(len(j.migrations))]) }
	all := []func(){j.kill, j.evict, j.evict, maintain, maintain, maintain, migrate}

	for _, i := range j.random.Perm(len(all))[:5] {
		chosen = append(chosen, all[i])
	}
	return chosen
}

func TestRoutinelyMigratedApplicationInManySteps(t *testing.T) {
	newSteppedJob(newPostgresArchive(t, toMirror, toMySQL)).migrateRoutinely("TRUNCATE events_low",
		"DROP TABLE events_low; CREATE TABLE events_low PARTITION OF events FOR VALUES FROM (MINVALUE) TO (0)")
}

func TestBinlogRoutinelyMigratedApplicationInManySteps(t *testing.T) {
	newSteppedJob(newBinlogArchive(t, toMirror, toMySQL)).migrateRoutinely("ALTER TABLE events TRUNCATE PARTITION low")
}

// migrateRoutinely disturbs copies with the migrations that mirrors repeat, and kills the job soon after each.
func (j *steppedJob) migrateRoutinely(retention ...string) {
	j.commit("ALTER TABLE documents ADD r0 int DEFAULT 1")
	renames := 0
	migrate := func() {
		j.migrate(fmt.Sprintf("ALTER TABLE documents RENAME COLUMN r%d TO r%d", renames, renames+1))
		j.migrate("ALTER TABLE accounts ADD c# int NOT NULL DEFAULT #")
		j.migrate(retention[renames%len(retention)])
		renames++

		time.Sleep(time.Duration(j.random.IntN(1000)) * time.Millisecond) // to any point of the step that finds them
		j.evict()
	}

	for range *steppedCopies {
		j.copyBesideWriter(6, []string{"--resync", "*"}, migrate, migrate, migrate)
	}
}
