package ui

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// watched is a progressReporter with a fake clock and captured output.
type watched struct {
	*ProgressReporter
	out bytes.Buffer
	now time.Time
	is  outcome.Snapshot
}

func watching(t *testing.T, kind ProgressKind) *watched {
	t.Helper()
	w := &watched{now: time.Date(2026, 11, 30, 1, 30, 0, 0, time.UTC)}
	e := &pipeline.Engine{Progress: &outcome.Progress{}, Patience: publish.RetryPolicy{Now: func() time.Time { return w.now }}}
	line := &Terminal{out: &w.out}
	w.ProgressReporter = &ProgressReporter{engine: e, progress: func() outcome.Snapshot { return w.is }, kind: kind, err: line,
		screen: func() Screen { return Screen{Width: 80, Height: 24} }, log: slog.New(slog.NewTextHandler(line, nil))}
	return w
}

// runDir is a run's folder.
func runDir(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "orders", "20261130t013000z7f3a9c1e")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

func share(total, read, rows, units int64) outcome.Share {
	return outcome.Share{Total: total, Bytes: read, Rows: rows, Units: units}
}

func TestProgressLines(t *testing.T) {
	w := watching(t, ProgressLines)
	w.show(nil) // there is no run
	dir := runDir(t)
	w.is.Share = share(70, 30, 5, 0)
	w.StartRun(dir)
	for range 25 {
		w.now = w.now.Add(time.Second)
		w.show(nil)
	}
	lines := strings.Split(strings.TrimSpace(w.out.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "of=70 rows=5 ") {
		t.Errorf("25 seconds gave %q", lines)
	}
	p := ReadProgress(vfs.OS(), dir)
	if p == nil || p.Rows != 5 || p.Left || !p.At.Equal(w.now) || p.Job != "orders" || p.Run != filepath.Base(dir) {
		t.Errorf("the file says %+v", p)
	}
	w.show(&outcome.Result{})
	if p := ReadProgress(vfs.OS(), dir); p == nil || !p.Left {
		t.Errorf("in the end the file says %+v", p)
	}
}

// Progress lines become less frequent, so that they do not flood the log of a long run.
func TestProgressLinesOfALongRun(t *testing.T) {
	w := watching(t, ProgressLines)
	w.StartRun(runDir(t))
	for range 8 * 3600 {
		w.now = w.now.Add(time.Second)
		w.lineOnly()
	}
	if n := strings.Count(w.out.String(), "\n"); n < 400 || n > 520 {
		t.Errorf("8 hours gave %d lines", n)
	}
}

// lineOnly is show without the file, which is slow.
func (w *watched) lineOnly() {
	w.dir = "/nowhere/orders/run"
	w.show(nil)
}

func TestProgressJSON(t *testing.T) {
	w := watching(t, ProgressJSON)
	w.is = outcome.Snapshot{Share: share(100, 0, 0, 0), Kept: 50, Subtasks: []outcome.Share{share(60, 0, 0, 0), share(40, 0, 0, 0)}}
	w.StartRun(runDir(t))
	w.now = w.now.Add(2 * time.Second)
	w.is = outcome.Snapshot{Share: share(100, 30, 7, 1), Kept: 50, Subtasks: []outcome.Share{share(60, 20, 4, 1), share(40, 10, 3, 0)}}
	w.show(nil)
	w.show(&outcome.Result{})
	lines := strings.Split(strings.TrimSpace(w.out.String()), "\n")
	for _, line := range lines {
		if !json.Valid([]byte(line)) {
			t.Errorf("%q is no JSON", line)
		}
	}
	want := `"source_bytes":100,"bytes":30,"rows":7,"units":1,"kept_bytes":50,"artifacts":0,"published":0,"bytes_per_second":15,` +
		`"subtasks":[{"source_bytes":60,"bytes":20,"rows":4,"units":1,"bytes_per_second":10},{"source_bytes":40,"bytes":10,"rows":3,"units":0,"bytes_per_second":5}]}`
	if len(lines) != 3 || !strings.HasSuffix(lines[1], want) {
		t.Errorf("there are %d lines, the second one is %s", len(lines), lines[1])
	}
}

// Saving progress must not recreate a deleted run directory.
func TestProgressOfARunThatIsGone(t *testing.T) {
	w := watching(t, ProgressNone)
	dir := filepath.Join(t.TempDir(), "wiped")
	w.StartRun(dir)
	w.show(nil)
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the folder is there again: %v", err)
	}
}

// Log lines stay intact above the bar, which is erased at the end.
func TestBarAndLog(t *testing.T) {
	w := watching(t, ProgressBar)
	w.is.Share = share(100, 50, 7, 0)
	w.StartRun(runDir(t))
	if !strings.Contains(w.out.String(), " 50% [") {
		t.Errorf("the bar is %q", w.out.String())
	}
	w.log.Info("something happens")
	w.now = w.now.Add(time.Second)
	w.is.Subtasks = []outcome.Share{share(50, 25, 3, 0), share(50, 25, 4, 0)}
	w.show(nil)
	w.log.Info("something else")
	got := (&fakeScreen{width: 80}).show(w.out.String())
	if len(got) != 5 || !strings.Contains(got[0], "something happens") || !strings.Contains(got[1], "something else") || !strings.HasPrefix(got[4], "subtask 1") {
		t.Errorf("the screen shows %q", got)
	}
	w.err.End()
	w.show(nil)
	w.log.Info("the end")
	if got := (&fakeScreen{width: 80}).show(w.out.String()); len(got) != 3 || !strings.Contains(got[2], "the end") {
		t.Errorf("after its end the screen shows %q", got)
	}
}

func TestBarIsForTerminals(t *testing.T) {
	for kind, want := range map[ProgressKind]ProgressKind{ProgressAuto: ProgressLines, ProgressBar: ProgressLines, ProgressJSON: ProgressJSON, ProgressNone: ProgressNone} {
		if got := kind.resolve(NewTerminal(io.Discard, os.Getenv)); got != want {
			t.Errorf("%s is %s where there is no terminal", kind, got)
		}
	}
}
