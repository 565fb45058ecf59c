//go:build integration

package changes_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestUpgradeToSteps(t *testing.T)       { testUpgradeToSteps(t, newJob) }
func TestBinlogUpgradeToSteps(t *testing.T) { testUpgradeToSteps(t, newBinlogJob) }

func TestUpgradeDuringSteps(t *testing.T)       { testUpgradeDuringSteps(t, newJob) }
func TestBinlogUpgradeDuringSteps(t *testing.T) { testUpgradeDuringSteps(t, newBinlogJob) }

type jobConstructor func(t *testing.T, schema string, sinks ...string) *job

// testUpgradeToSteps checks that the mirror of a release needs no new copy to continue in steps.
func testUpgradeToSteps(t *testing.T, create jobConstructor) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		j := newTwoVersionJob(t, create, release, "t", "u")
		j.runRelease().Exits(0, "")

		j.execSource("UPDATE t SET n = 1 WHERE id < 3")
		j.run(smallCopySteps...).Exits(0, "").Prints(" 3 rows")

		j.LoseState()
		j.sync(smallCopySteps...).Prints("up to date")
	})
}

// testUpgradeDuringSteps continues a release's copy from the slice or the swept key at which it stopped.
// The copy of the second table has not begun.
func testUpgradeDuringSteps(t *testing.T, create jobConstructor) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version060, harness.Slim, func(t *testing.T, release harness.Release) {
		for phase, state := range map[string]string{"reading": "kept", "sweeping": "lost"} {
			t.Run(phase+"-"+state, func(t *testing.T) {
				j := newTwoVersionJob(t, create, release, "t", "u")
				j.interruptCopy(phase)
				if state == "lost" {
					j.LoseState()
				}

				j.mirror.exec("INSERT INTO t (id) VALUES (-1)") // a copy that starts over would delete this row
				j.execSource("UPDATE t SET id = id + 1000 WHERE id IN (2, 399)")
				j.run(smallCopySteps...).Exits(0, "")

				if kept := j.mirror.exec("DELETE FROM t WHERE id = -1 RETURNING id"); len(kept) != 1 {
					t.Error("the copy started over")
				}
				j.assertEqual()
			})
		}
	})
}

// The server may not have noticed a kill yet, so a command waits for its locks.
var smallCopySteps = []string{"--step-bytes", "48KiB", "--wait", "1m"}

// twoVersionJob is a mirror that a release begins and this build continues. Each table takes a few steps.
type twoVersionJob struct {
	*job
	release harness.Release
	proxy   *tcpproxy.Proxy // in front of the mirror
	tables  []string
}

func newTwoVersionJob(t *testing.T, create jobConstructor, release harness.Release, tables ...string) *twoVersionJob {
	j := &twoVersionJob{job: create(t, "SELECT 1", toMirror), release: release, tables: tables}
	j.write(`tables: "*"`, "mirror: true")
	j.proxy = tcpproxy.Start(t, "127.0.0.1:0", j.mirror.host)
	j.Env["MIRROR"] = database{t, j.proxy.Addr, j.mirror.name}.url("clink")

	var rows []string
	for id := range 400 {
		rows = append(rows, fmt.Sprintf("(%d, 0, repeat('x', 250))", id))
	}
	for _, table := range j.tables {
		j.execSource("CREATE TABLE " + table + " (id int PRIMARY KEY, n int, note varchar(250))")
		j.execSource("INSERT INTO " + table + " VALUES " + strings.Join(rows, ", "))
		if j.binlog.url != "" {
			j.change("ANALYZE TABLE " + table)
		}
	}
	return j
}

func (j *job) execSource(statements string) {
	if j.binlog.url != "" {
		j.change(statements)
	} else {
		j.source.exec(statements)
	}
}

func (j *twoVersionJob) callRelease(arguments ...string) (r harness.Result) {
	j.Using(j.release, func() { r = j.Run(arguments...) })
	return r
}

func (j *twoVersionJob) runRelease() harness.Result {
	return j.callRelease("run", j.file, "--wait", "1m")
}

// interruptCopy has the release commit two steps of a copy, which leave it in the given phase and every
// mirror inexact.
func (j *twoVersionJob) interruptCopy(phase string) {
	const steps = 2 // a sweep compares no keys in its first step

	arguments := slices.Concat([]string{"run", j.file, "--commit", "checkpoint"}, smallCopySteps)
	if phase == "sweeping" {
		// A repeated copy skips these deletes, so only its sweep or another copy removes the rows.
		j.runRelease().Exits(0, "")
		for _, table := range j.tables {
			j.execSource("DELETE FROM " + table + " WHERE id % 100 = 1")
		}
		arguments = append(arguments, "--resync", "*")
	}

	// Kill the command when it is about to write the next commit record.
	records := slices.Repeat([]string{commitRecordText(j.release)}, steps+1)
	j.killReleaseAt(records, arguments...).Says("committed a step")
	j.call("status").Prints("% complete")
}

// killReleaseAt kills a command of the release at the last of a sequence of requests.
func (j *twoVersionJob) killReleaseAt(requests []string, arguments ...string) harness.Result {
	j.T.Helper()
	return j.killAt(j.proxy, requests, func() (p *harness.Process) {
		j.Using(j.release, func() { p = j.Start("clinkctl", arguments...) })
		return p
	})
}
