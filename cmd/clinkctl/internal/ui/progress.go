package ui

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// ProgressKind is how progress is shown.
type ProgressKind string

// The kinds of progress display.
const (
	ProgressAuto  ProgressKind = "auto" // a bar on a terminal, lines elsewhere
	ProgressBar   ProgressKind = "bar"
	ProgressLines ProgressKind = "lines" // through the log, every ten seconds
	ProgressJSON  ProgressKind = "json"  // one JSON line per second
	ProgressNone  ProgressKind = "none"
)

// ProgressKinds lists the values of --progress.
func ProgressKinds() []string {
	return []string{string(ProgressAuto), string(ProgressBar), string(ProgressLines), string(ProgressJSON), string(ProgressNone)}
}

// resolve picks the display for a stream. A bar requires a terminal.
func (k ProgressKind) resolve(t *Terminal) ProgressKind {
	_, draws := t.Screen()
	switch {
	case k != ProgressAuto && k != ProgressBar:
		return k
	case draws:
		return ProgressBar
	}
	return ProgressLines
}

// ProgressReporter displays an engine's progress and saves it in the current run's directory.
type ProgressReporter struct {
	engine   *pipeline.Engine
	progress func() outcome.Snapshot
	monitor  *stall.Monitor // may be nil
	kind     ProgressKind
	err      *Terminal
	screen   func() Screen // current size of err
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

	forecast forecast
	lastStep string // directory of the previous run, while the next step of its copy is prepared
}

// Refresh intervals.
const (
	RefreshPeriod = time.Second
	LinePeriod    = 10 * time.Second // initial log interval, which grows to slowPeriod
	slowPeriod    = time.Minute
)

// StartProgress starts reporting progress on t until Close is called. monitor may be nil.
func StartProgress(e *pipeline.Engine, t *Terminal, kind ProgressKind, monitor *stall.Monitor) *ProgressReporter {
	w := &ProgressReporter{engine: e, progress: e.Progress.Snapshot, monitor: monitor, kind: kind.resolve(t), err: t, log: e.Log,
		stop: make(chan struct{}), ended: make(chan struct{}), screen: func() Screen { s, _ := t.Screen(); return s }}
	go func() {
		defer close(w.ended)
		w.loop()
	}()
	return w
}

// StartRun switches to the run in dir.
func (w *ProgressReporter) StartRun(dir string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.chain.handsOver {
		w.chain = chainProgress{}
		w.rates = rateMeter{}
	}
	if !w.chain.handsOver && w.lastStep == "" {
		now := w.engine.Patience.Now()
		w.forecast = forecast{}
		w.began = now
		w.lines = now
	}

	w.dir = dir
	w.lastStep = ""
	w.stored = time.Time{}
	w.chain.handsOver = false
	if _, ok := w.engine.FS.(ObjectStore); !ok {
		w.show(nil) // so that status sees the run as live immediately
	}
}

// MirrorRun is StartRun for another process's run. It keeps the rate, since dir may continue a chain.
func (w *ProgressReporter) MirrorRun(dir string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dir = dir
	w.mirror = true
	if w.began.IsZero() {
		w.began = w.engine.Patience.Now()
		w.lines = w.began
	}
}

// Snapshot returns the progress of the current export.
func (w *ProgressReporter) Snapshot() outcome.Snapshot {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.chain.handsOver {
		return w.chain.earlier
	}
	return w.chain.add(w.progress())
}

// Record follows the links of a chain.
func (w *ProgressReporter) Record(s *runstate.State, r runstate.Record) {
	if s.Begun.Chain == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if string(s.Begun.Run) == path.Base(w.dir) {
		w.chain.record(s)
	}
}

// Close stops reporting and clears the display.
func (w *ProgressReporter) Close() {
	close(w.stop)
	<-w.ended
}

// EndRun records that work on the current run has ended.
func (w *ProgressReporter) EndRun(r outcome.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.chain.handsOver = w.chain.more && r.Outcome == runstate.Done; w.chain.handsOver {
		w.chain.earlier = w.chain.add(w.progress())
	} else if r.Code != outcome.Locked { // otherwise the lock's owner reports progress
		w.show(&r)
	}

	if o := w.progress().Overall; o != nil && r.Code == outcome.Done {
		if o.Phase == outcome.PhaseCatchingUp || o.Phase == outcome.PhaseComparing {
			w.lastStep = w.dir
		}
	}
	w.dir = ""
}

func (w *ProgressReporter) loop() {
	tick := time.NewTicker(RefreshPeriod)
	defer tick.Stop()
	for {
		select {
		case <-w.stop:
			w.err.Draw(nil)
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
func (w *ProgressReporter) show(left *outcome.Result) {
	dir := cmp.Or(w.dir, w.lastStep)
	if dir == "" {
		return
	}
	now := w.engine.Patience.Now()
	p := Progress{At: now.UTC(), Job: path.Base(path.Dir(dir)), Run: cmp.Or(string(w.chain.export), path.Base(dir)), Host: w.engine.Process.Host,
		Process: w.engine.Process.PID, Left: left != nil, Snapshot: w.chain.add(w.progress())}
	if left != nil {
		p.Code, p.Error, p.Next = left.Code, left.Error, left.Next.String()
		p.DefaultState = p.Next != "" && w.engine.Flags == nil
		p.Cause = left.Reason
	} else {
		p.Stall = w.monitor.Stalled()
	}
	p.Rate, p.Subtasks = w.rates.update(now, p.Snapshot)
	p.SecondsLeft = w.forecast.update(now, p.Overall)
	text, err := json.Marshal(p)
	if err != nil {
		return // progress is advisory
	}
	text = append(text, '\n')
	if !w.mirror && w.dir != "" {
		w.save(w.dir, text, now, p.Left)
	}
	switch {
	case w.kind == ProgressJSON:
		_, _ = w.err.Write(text) // progress is advisory
	case w.kind == ProgressBar && !p.Left:
		s := w.screen()
		w.err.Draw(s.Bars(p.Job, &p, max(1, s.Height/2))) // leave room for the log
	case w.kind == ProgressLines && !p.Left && now.Sub(w.lines) >= min(slowPeriod, max(LinePeriod, now.Sub(w.began)/10)):
		w.lines = now
		if p.Overall != nil {
			w.log.Info("progress", append(overallAttributes(&p), tableAttributes(p.Tables)...)...)
			return
		}
		counts := append([]any{"rows", p.Rows, "units", p.Units, "published", p.Published}, tableAttributes(p.Tables)...)
		if !p.Sized() {
			w.log.Info("progress", append([]any{"run", p.Run, "bytes", p.Bytes}, counts...)...)
			return
		}
		w.log.Info("progress", append([]any{"run", p.Run, "read", fmt.Sprintf("%d%%", p.Percent()), "rest", p.Remaining(), "bytes", p.Bytes, "of", p.Total}, counts...)...)
	}
}

// save saves progress for other processes.
func (w *ProgressReporter) save(dir string, text []byte, now time.Time, last bool) {
	store, ok := w.engine.FS.(ObjectStore)
	if !ok {
		writeProgress(dir, text)
		return
	}
	if last || now.Sub(w.stored) >= LinePeriod {
		w.stored = now
		_ = store.Replace(path.Join(dir, runstate.ProgressFile), text) // progress is advisory
	}
}
