//go:build integration

package changes_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

func TestUpgradeToSteps(t *testing.T)       { testUpgradeToSteps(t, newJob) }
func TestBinlogUpgradeToSteps(t *testing.T) { testUpgradeToSteps(t, newBinlogJob) }

func TestUpgradeDuringSteps(t *testing.T)       { testUpgradeDuringSteps(t, newJob) }
func TestBinlogUpgradeDuringSteps(t *testing.T) { testUpgradeDuringSteps(t, newBinlogJob) }

func TestDowngradeDuringSteps(t *testing.T)       { testDowngradeDuringSteps(t, newJob) }
func TestBinlogDowngradeDuringSteps(t *testing.T) { testDowngradeDuringSteps(t, newBinlogJob) }

type jobConstructor func(t *testing.T, schema string, sinks ...string) *job

// testUpgradeToSteps checks that adding --commit checkpoint to the job of a release copies nothing.
func testUpgradeToSteps(t *testing.T, create jobConstructor) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		j := newTwoVersionJob(t, create, release, "t", "u")
		j.callRelease("run", j.file).Exits(0, "")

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
				j.interruptCopy(release, phase, 2) // a sweep compares no keys in its first step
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

// testDowngradeDuringSteps checks that 0.5.0, which knows no copies in steps, never takes a partial
// table for complete. Of two tables, the second waits for the copy of the first.
func testDowngradeDuringSteps(t *testing.T, create jobConstructor) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version050, harness.Slim, func(t *testing.T, release harness.Release) {
		for layout, tables := range map[string][]string{"one": {"t"}, "many": {"t", "u"}} {
			for _, phase := range []string{"reading", "sweeping"} {
				for _, state := range []string{"kept", "lost"} {
					t.Run(layout+"-"+phase+"-"+state, func(t *testing.T) {
						j := newTwoVersionJob(t, create, release, tables...)
						j.interruptCopy(harness.Release{}, phase, 1)
						if state == "lost" {
							j.LoseState()
						} else { // these two judge only the runs in the state
							j.requireRefusedOrExact("resume")
							j.requireRefusedOrExact("status", j.file, "--check")
						}

						j.requireRefusedOrExact("verify", j.file, "--source")
						j.requireRefusedOrExact("run", j.file, "--commit", "checkpoint")
						j.requireRefusedOrExact("run", j.file)

						j.execSource("UPDATE t SET id = -id WHERE id IN (2, 399)")
						j.sync(smallCopySteps...)
					})
				}
			}
		}
	})
}

// The server may not have noticed a kill yet, so a command waits for its locks.
var smallCopySteps = []string{"--commit", "checkpoint", "--step-bytes", "48KiB", "--wait", "1m"}

// twoVersionJob is a mirror that a release and this build run in turn. Each table takes a few steps.
type twoVersionJob struct {
	*job
	release harness.Release
	proxy   *tcpproxy.Proxy // in front of the mirror
	tables  []string
}

func newTwoVersionJob(t *testing.T, create jobConstructor, release harness.Release, tables ...string) *twoVersionJob {
	sink, source := toMirror, `tables: "*"`
	if len(tables) == 1 {
		sink = strings.Replace(toMirror, "{table}", tables[0], 1)
		source = "table: " + tables[0]
	}

	j := &twoVersionJob{job: create(t, "SELECT 1", sink), release: release, tables: tables}
	j.write(source, "mirror: true")
	j.proxy = tcpproxy.Start(t, "127.0.0.1:0", j.mirror.host)
	j.Env["MIRROR"] = database{t, j.proxy.Addr, j.mirror.name}.url("clink")

	var rows []string
	for id := range 400 {
		rows = append(rows, fmt.Sprintf("(%d, 0, repeat('x', 250))", id))
	}
	for _, table := range tables {
		j.execSource("CREATE TABLE " + table + " (id int PRIMARY KEY, n int, note varchar(250))")
		j.execSource("INSERT INTO " + table + " VALUES " + strings.Join(rows, ", "))
		if j.binlog.url != "" {
			j.change("ANALYZE TABLE " + table)
		}
	}
	return j
}

func (j *twoVersionJob) execSource(statements string) {
	if j.binlog.url != "" {
		j.change(statements)
	} else {
		j.source.exec(statements)
	}
}

func (j *twoVersionJob) callRelease(arguments ...string) (r harness.Result) {
	if arguments[0] != "status" {
		arguments = append(arguments, "--wait", "1m")
	}
	j.Using(j.release, func() { r = j.Wait(j.Start("clinkctl", arguments...)) })
	return r
}

// interruptCopy commits one or two steps of a copy, which leave it in the given phase and every mirror
// inexact. The zero Release stands for this build.
func (j *twoVersionJob) interruptCopy(by harness.Release, phase string, steps int32) {
	arguments := slices.Concat([]string{"run", j.file}, smallCopySteps)
	if phase == "sweeping" {
		// A repeated copy skips these deletes, so only its sweep or another copy removes the rows.
		j.callRelease("run", j.file).Exits(0, "")
		for _, table := range j.tables {
			j.execSource("DELETE FROM " + table + " WHERE id % 100 = 1")
		}
		arguments = append(arguments, "--resync", "*")
	}

	// Kill the command when it is about to write the next commit record.
	var marks atomic.Int32
	victim := make(chan *harness.Process, 1)
	j.proxy.Intercept(func(request []byte) tcpproxy.Action {
		if !bytes.Contains(request, []byte(`"journal"`)) || marks.Add(1) != steps+1 {
			return tcpproxy.Forward
		}
		_ = (<-victim).Cmd.Process.Kill() // the exit code shows a failure
		return tcpproxy.DropRequest
	})
	var p *harness.Process
	j.Using(by, func() { p = j.Start("clinkctl", arguments...) })
	victim <- p
	j.Wait(p).Exits(-1, "").Says("committed a step")
	j.call("status").Prints("% complete")
}

func (j *twoVersionJob) requireRefusedOrExact(arguments ...string) {
	r := j.callRelease(arguments...)
	j.T.Logf("%s of the release exited %d: %s%s", arguments[0], r.Code, r.Err, r.Out)
	if r.Code == 0 {
		j.compareSnapshots()
	}
}
