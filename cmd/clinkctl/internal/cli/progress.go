package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// progressKind is how progress is shown.
type progressKind string

const (
	progressAuto  progressKind = "auto" // a bar on a terminal, lines elsewhere
	progressBar   progressKind = "bar"
	progressLines progressKind = "lines" // through the log, every ten seconds
	progressJSON  progressKind = "json"  // one JSON line per second
	progressNone  progressKind = "none"
)

func progressKinds() []string {
	return []string{string(progressAuto), string(progressBar), string(progressLines), string(progressJSON), string(progressNone)}
}

func parseProgress(text string) (progressKind, error) {
	if text == "" {
		return progressAuto, nil
	}
	kinds := progressKinds()
	if !slices.Contains(kinds, text) {
		return "", badChoice(progressOption(), text, kinds...)
	}
	return progressKind(text), nil
}

// resolve picks the display for a stream. A bar requires a terminal.
func (k progressKind) resolve(w io.Writer, getenv func(string) string) progressKind {
	_, draws := screenOf(w, getenv)
	switch {
	case k != progressAuto && k != progressBar:
		return k
	case draws:
		return progressBar
	}
	return progressLines
}

// progressFile is the content of runstate.ProgressFile and of --progress json, as described in
// docs/watching.md. It is advisory and never synced.
type progressFile struct {
	At      time.Time `json:"at"`
	Job     string    `json:"job"`
	Run     string    `json:"run"`
	Host    string    `json:"host"`
	Process int       `json:"process"`
	Left    bool      `json:"left,omitempty"` // the process has released the run
	// Set if the run was released incomplete.
	Code  pipeline.Code `json:"code,omitempty"`
	Error string        `json:"error,omitempty"`
	Next  string        `json:"next,omitempty"`
	pipeline.Snapshot
	Rate     int64         `json:"bytes_per_second"`
	Subtasks []shareRate   `json:"subtasks,omitempty"`
	Stall    *stall.Report `json:"stall,omitempty"`
}

// sized reports whether the source has a size, or an estimate that has not been exceeded.
func (p *progressFile) sized() bool { return p.Total > 0 && p.Bytes <= p.Total }

// percent returns how much of the source all attempts together have read.
func (p *progressFile) percent() int64 { return min(100, 100*(p.Kept+p.Bytes)/max(1, p.Kept+p.Total)) }

// remaining formats the estimated time to read the rest, or returns "" if it is unknown.
func (p *progressFile) remaining() string {
	if p.Rate <= 0 || !p.sized() || p.Decision != runstate.Undecided {
		return ""
	}
	return ageText(shareRate{p.Share, p.Rate}.remaining()) + " left"
}

// readProgress returns a run's progress, or nil if it is missing or unreadable.
func readProgress(fsys vfs.FS, dir string) *progressFile {
	data, err := vfs.ReadFile(fsys, path.Join(dir, runstate.ProgressFile))
	if err != nil {
		return nil
	}
	var p progressFile
	if json.Unmarshal(data, &p) != nil {
		return nil
	}
	return &p
}

// progressReporter displays an engine's progress and saves it in the current run's directory.
type progressReporter struct {
	engine   *pipeline.Engine
	progress func() pipeline.Snapshot
	monitor  *stall.Monitor // may be nil
	kind     progressKind
	err      *terminal
	screen   func() screen // current size of err
	log      *slog.Logger
	stop     chan struct{}
	ended    chan struct{}
	mirror   bool // the run belongs to another process, which saves its progress

	mu     sync.Mutex
	dir    string // directory of the current run
	rates  rateMeter
	chain  chainProgress
	began  time.Time // when this process took the run
	lines  time.Time // when the last line was logged
	stored time.Time // last write to an object store
	noted  string    // directory in which a stall outside a run is on record
}

// Refresh intervals.
const (
	watchPeriod = time.Second
	linePeriod  = 10 * time.Second // initial log interval, which grows to slowPeriod
	slowPeriod  = time.Minute
)

// startProgress starts reporting progress until close is called.
func (a *app) startProgress(e *pipeline.Engine, kind progressKind, monitor *stall.Monitor) *progressReporter {
	w := &progressReporter{engine: e, progress: e.Progress.Snapshot, monitor: monitor, kind: kind.resolve(a.err.out, a.wiring.Getenv), err: a.err, log: a.log,
		stop: make(chan struct{}), ended: make(chan struct{}), screen: func() screen { s, _ := screenOf(a.err.out, a.wiring.Getenv); return s }}
	go func() {
		defer close(w.ended)
		w.loop()
	}()
	return w
}

// startRun switches to the run in dir.
func (w *progressReporter) startRun(dir string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.chain.handsOver {
		now := w.engine.Patience.Now()
		w.chain, w.rates, w.began, w.lines = chainProgress{}, rateMeter{}, now, now
	}
	w.dir, w.stored, w.chain.handsOver = dir, time.Time{}, false
	if _, ok := w.engine.FS.(replacer); !ok {
		w.show(nil) // so that status sees the run as live immediately
	}
}

// mirrorRun is startRun for another process's run. It keeps the rate, since dir may continue a chain.
func (w *progressReporter) mirrorRun(dir string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dir = dir; w.began.IsZero() {
		w.began = w.engine.Patience.Now()
		w.lines = w.began
	}
}

// snapshot returns the progress of the current export.
func (w *progressReporter) snapshot() pipeline.Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.chain.handsOver {
		return w.chain.earlier
	}
	return w.chain.add(w.progress())
}

// record follows the links of a chain.
func (w *progressReporter) record(s *runstate.State, r runstate.Record) {
	if s.Begun.Chain == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if string(s.Begun.Run) == path.Base(w.dir) {
		w.chain.record(s)
	}
}

func (w *progressReporter) close() {
	close(w.stop)
	<-w.ended
}

// endRun records that work on the current run has ended.
func (w *progressReporter) endRun(r pipeline.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.chain.handsOver = w.chain.more && r.Outcome == runstate.Done; w.chain.handsOver {
		w.chain.earlier = w.chain.add(w.progress())
	} else if r.Code != pipeline.Locked { // otherwise the lock's owner reports progress
		w.show(&r)
	}
	w.dir = ""
}

func (w *progressReporter) loop() {
	tick := time.NewTicker(watchPeriod)
	defer tick.Stop()
	for {
		select {
		case <-w.stop:
			w.err.draw(nil)
			w.mu.Lock()
			w.noteStall(nil)
			w.mu.Unlock()
			return
		case <-tick.C:
			w.mu.Lock()
			w.show(nil)
			w.noteStall(w.monitor.Stalled())
			w.mu.Unlock()
		}
	}
}

// show reports progress once. left is the final result, if there is one. The caller holds w.mu.
func (w *progressReporter) show(left *pipeline.Result) {
	if w.dir == "" {
		return
	}
	now := w.engine.Patience.Now()
	p := progressFile{At: now.UTC(), Job: path.Base(path.Dir(w.dir)), Run: cmp.Or(string(w.chain.export), path.Base(w.dir)), Host: w.engine.Process.Host,
		Process: w.engine.Process.PID, Left: left != nil, Snapshot: w.chain.add(w.progress())}
	if left != nil {
		p.Code, p.Error, p.Next = left.Code, left.Error, left.Next
	} else {
		p.Stall = w.monitor.Stalled()
	}
	p.Rate, p.Subtasks = w.rates.update(now, p.Snapshot)
	text, err := json.Marshal(p)
	if err != nil {
		return // progress is advisory
	}
	text = append(text, '\n')
	if !w.mirror {
		w.save(w.dir, text, now, p.Left)
	}
	switch {
	case w.kind == progressJSON:
		_, _ = w.err.Write(text) // progress is advisory
	case w.kind == progressBar && !p.Left:
		s := w.screen()
		w.err.draw(s.bars(p.Job, &p, max(1, s.height/2))) // leave room for the log
	case w.kind == progressLines && !p.Left && now.Sub(w.lines) >= min(slowPeriod, max(linePeriod, now.Sub(w.began)/10)):
		w.lines = now
		if !p.sized() {
			w.log.Info("progress", "run", p.Run, "bytes", p.Bytes, "rows", p.Rows, "units", p.Units, "published", p.Published)
			return
		}
		w.log.Info("progress", "run", p.Run, "read", fmt.Sprintf("%d%%", p.percent()), "rest", p.remaining(), "bytes", p.Bytes, "of", p.Total, "rows", p.Rows, "units", p.Units, "published", p.Published)
	}
}

// save saves progress for other processes.
func (w *progressReporter) save(dir string, text []byte, now time.Time, last bool) {
	store, ok := w.engine.FS.(replacer)
	if !ok {
		writeProgress(dir, text)
		return
	}
	if last || now.Sub(w.stored) >= linePeriod {
		w.stored = now
		_ = store.Replace(path.Join(dir, runstate.ProgressFile), text) // progress is advisory
	}
}

// replacer is implemented by state in an object store.
type replacer interface {
	Replace(name string, data []byte) error
}

// writeProgress replaces the progress file atomically. Errors are ignored: progress is advisory.
func writeProgress(dir string, text []byte) {
	name := path.Join(dir, runstate.ProgressFile)
	if os.WriteFile(name+".new", text, 0o644) == nil {
		_ = os.Rename(name+".new", name)
	}
}
