//go:build integration

package changes_test

import (
	"bytes"
	"io/fs"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

const earlyStepBytes = 4 << 20

// earlyJob copies a table in four slices, each of which is read with two queries. It holds back the
// second query of the second slice, which is the first slice that can be loaded early.
type earlyJob struct {
	*job
	process *harness.Process
	spool   string
	release func() // lets that query pass

	mu       sync.Mutex
	peakDisk int64 // the size of the spool, at any request to the mirror
}

// startEarlyJob calls beforeSlice before any row of the second slice is read.
func startEarlyJob(t *testing.T, beforeSlice func(*job)) *earlyJob {
	j := &earlyJob{job: newJob(t, `CREATE TABLE big (id int PRIMARY KEY, body text);
		INSERT INTO big SELECT i, repeat(md5(i::text), 30) FROM generate_series(1, 13000) i`, toMirror)}
	j.write(`tables: "public.*"`, "mirror: true", "subtasks: 2", "step_bytes: "+strconv.Itoa(earlyStepBytes))
	j.spool = t.TempDir()

	mirror := tcpproxy.Start(t, "127.0.0.1:0", j.mirror.host)
	j.Env["MIRROR"] = database{t, mirror.Addr, j.mirror.name}.url("clink")
	mirror.Intercept(func([]byte) tcpproxy.Action {
		j.measureDisk()
		return tcpproxy.Forward
	})

	source := tcpproxy.Start(t, "127.0.0.1:0", j.source.host)
	j.Env["SOURCE"] = database{t, source.Addr, j.source.name}.url("clink")
	begin, end := make(chan struct{}), make(chan struct{})
	j.release = sync.OnceFunc(func() { close(end) })
	t.Cleanup(j.release)

	var parts atomic.Int32
	source.Intercept(func(request []byte) tcpproxy.Action {
		isPart := bytes.Count(request, []byte("ctid >= '")) == 2 && !bytes.Contains(request, []byte("LIMIT 0"))
		if !isPart {
			return tcpproxy.Forward
		}

		switch parts.Add(1) {
		case 3:
			select {
			case <-begin:
			case <-end:
			}
		case 4:
			<-end
		}
		return tcpproxy.Forward
	})

	j.process = j.Start("clinkctl", "run", j.file, "--set", "sinks.0.postgres.batch_rows=100", "--set", "sinks.0.staging="+j.spool)
	harness.Eventually(t, func() (bool, string) { return parts.Load() >= 3, "no second slice: " + j.process.Err.String() })
	beforeSlice(j.job)
	close(begin)
	return j
}

func (j *earlyJob) measureDisk() {
	var size int64
	_ = filepath.Walk(j.spool, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() { // the job may have deleted a file
			size += info.Size()
		}
		return nil
	})

	j.mu.Lock()
	defer j.mu.Unlock()
	j.peakDisk = max(j.peakDisk, size)
}

// awaitMirror waits until a condition holds at the mirror.
func (j *earlyJob) awaitMirror(condition string) {
	j.T.Helper()
	harness.Eventually(j.T, func() (bool, string) {
		return j.mirror.value("SELECT "+condition) == "t", "the mirror never had " + condition + ": " + j.process.Err.String()
	})
}

func TestSliceIsLoadedWhileItIsRead(t *testing.T) {
	var size, rows string
	j := startEarlyJob(t, func(j *job) {
		size = j.mirror.value("SELECT pg_relation_size('big')")
		rows = j.mirror.value("SELECT count(*) FROM big")
	})

	// The table grows although half of the slice is still unread, but readers see no new row.
	j.awaitMirror("pg_relation_size('big') > " + size)
	if got := j.mirror.value("SELECT count(*) FROM big"); got != rows {
		t.Errorf("readers see %s rows before the commit, want %s", got, rows)
	}

	j.release()
	r := j.Wait(j.process).Exits(0, "")
	j.assertEqual()

	// An early load that had to be repeated would leave dead rows.
	sourceSize := j.source.value("SELECT pg_relation_size('big')")
	if j.mirror.value("SELECT pg_relation_size('big') < 1.1 * "+sourceSize) != "t" {
		t.Error("the mirror is larger than its source")
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	if stepsOf(r) != 4 || j.peakDisk < earlyStepBytes/2 || j.peakDisk > earlyStepBytes {
		t.Errorf("%d steps of %d bytes took %d bytes of disk", stepsOf(r), earlyStepBytes, j.peakDisk)
	}
}

// The job holds a lock at the source meanwhile, so it must not wait for one at the mirror.
func TestEarlyLoadGivesUpOnALockedMirror(t *testing.T) {
	var unlock func()
	j := startEarlyJob(t, func(j *job) {
		analyst := side{t: t, kind: onPostgres, pg: j.mirror}.session()
		analyst.run("BEGIN")
		analyst.run("LOCK TABLE big IN SHARE MODE")
		unlock = func() { analyst.run("ROLLBACK") }
	})

	const isWaiting = "EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'relation')"
	j.awaitMirror(isWaiting)
	j.awaitMirror("NOT " + isWaiting)
	unlock()

	j.release()
	r := j.Wait(j.process).Exits(0, "")
	assertSilentOn(t, r, "WARN")
	j.assertEqual()
}
