//go:build integration && unix

package changes_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// mirrorCommand returns the command line of a mirror that has neither a name nor a job file.
func mirrorCommand(flags ...string) []string {
	return append([]string{"run", "--mirror", "--from", "env:SOURCE", "--to", "env:MIRROR", "--wait", "1m"}, flags...)
}

// withoutNewCopy runs steps, which must not copy the table t again.
func (j *twoVersionJob) withoutNewCopy(steps func()) {
	j.T.Helper()
	j.mirror.exec("INSERT INTO t (id) VALUES (-1)") // a new copy would delete this row

	steps()

	if kept := j.mirror.exec("DELETE FROM t WHERE id = -1 RETURNING id"); len(kept) != 1 {
		j.T.Error("the table was copied again")
	}
}

func (j *twoVersionJob) requireSlot(want string) {
	j.T.Helper()
	if got := j.slots(); got != want {
		j.T.Errorf("the source has the slots %q, want %q", got, want)
	}
}

// The release derived the name of such a mirror from its tables. Under that name or the present one, the
// job continues from the position at its mirror, in the release's slot.
func TestUpgradeOfAnUnnamedMirrorOfSomeTables(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version070, harness.Slim, func(t *testing.T, release harness.Release) {
		for _, variant := range []string{"same command", "lost state", "earlier name"} {
			t.Run(variant, func(t *testing.T) {
				j := newTwoVersionJob(t, newJob, release, "t", "u", "skip_me")
				command := mirrorCommand("--from-tables", "t,u")
				j.callRelease(command...).Exits(0, "")
				slot := j.slots()

				switch variant {
				case "lost state":
					j.LoseState()
				case "earlier name":
					command = append(command, "--name", j.storedName())
				}

				j.source.exec("UPDATE t SET n = 1 WHERE id < 3; DELETE FROM u WHERE id = 1")
				j.withoutNewCopy(func() { j.command(command...).Exits(0, "").Prints("exported 4 rows") })
				j.requireSlot(slot)
				j.compareSnapshots()
			})
		}
	})
}

// mirrorKills has the requests at which a run is killed, before and after its commit decision.
var mirrorKills = map[string][]string{
	"undecided": {`"journal"`},
	"decided":   {`"journal"`, commitRequest, commitRequest},
}

// eachInterruptedMirror runs a test for each point at which a command of the release is killed.
func eachInterruptedMirror(t *testing.T, release harness.Release, command []string, test func(*twoVersionJob)) {
	for _, phase := range []string{"copy", "changes"} {
		for decision, requests := range mirrorKills {
			t.Run(phase+"-"+decision, func(t *testing.T) {
				j := newTwoVersionJob(t, newJob, release, "t", "u")
				if phase == "changes" {
					j.callRelease(command...).Exits(0, "")
					j.source.exec("UPDATE t SET n = 1 WHERE id < 3; DELETE FROM u WHERE id = 1")
				}

				j.killReleaseAt(requests, command...)
				slot := j.slots()
				j.source.exec("UPDATE t SET id = 1000 WHERE id = 2")

				if phase == "changes" {
					j.withoutNewCopy(func() { test(j) })
				} else {
					test(j)
				}

				j.requireSlot(slot)
				j.compareSnapshots()
				j.command("status", "--check").Exits(0, "")
			})
		}
	}
}

// Repeating the command finishes a run of the release, whichever defaults that had.
func TestUpgradeOfAnInterruptedMirror(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version070, harness.Slim, func(t *testing.T, release harness.Release) {
		for name, command := range map[string][]string{"defaults 1": mirrorCommand(), "defaults 2": mirrorCommand("--defaults", "2")} {
			t.Run(name, func(t *testing.T) {
				eachInterruptedMirror(t, release, command, func(j *twoVersionJob) { j.command(command...).Exits(0, "") })
			})
		}

		// The run and the slot of an unfinished first copy belong to the earlier name.
		t.Run("some tables", func(t *testing.T) {
			command := mirrorCommand("--from-tables", "t,u")
			eachInterruptedMirror(t, release, command, func(j *twoVersionJob) {
				j.command(slices.Concat(command, []string{"--name", j.storedName()})...).Exits(0, "")
			})
		})
	})
}

// storedName returns the name of the only job in the state directory, which status must show.
func (j *twoVersionJob) storedName() string {
	j.T.Helper()
	name := filepath.Base(filepath.Dir(j.RunDirs()[0]))
	j.command("status").Prints(name)
	return name
}
