package ui

import (
	"context"
	"encoding/json"
	"path"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// MonitoringDir, in a job's state directory, holds what status needs and no run records.
const MonitoringDir = "monitoring"

// WatchStalls warns about stalls of the work done with the returned context, until stop is called.
// It does not share the progress reporter's goroutine, which a stalled state store would block.
func WatchStalls(ctx context.Context, e *pipeline.Engine) (_ context.Context, _ *stall.Monitor, stop func()) {
	ctx, monitor := stall.New(ctx, e.Log, e.Patience.Now)
	stall.Wait(ctx, "access the state in", e.Home) // whenever nothing else is named
	var last outcome.Share
	return ctx, monitor, OnRefresh(func() {
		if now := e.Progress.Snapshot().Share; now != last {
			last = now
			monitor.Advance()
		}
		monitor.Check()
	})
}

// noteStall saves a stall for status --check while there is no run directory to save it in, and
// clears it afterwards. The job's processes share the file, so only stalls that fail the check are
// saved. The caller holds w.mu.
func (w *ProgressReporter) noteStall(r *stall.Report) {
	e := w.engine
	p := Progress{Host: e.Process.Host, Process: e.Process.PID, Stall: r}
	dir := w.noted
	if p.Left = w.dir != "" || !p.Stuck(); p.Left {
		w.noted = ""
	} else {
		p.Job = w.monitor.Job()
		dir = path.Join(e.State, p.Job, MonitoringDir)
		if _, remote := e.FS.(ObjectStore); !remote && dir != w.noted {
			_, _ = vfs.MkdirAll(e.FS, dir) // progress is advisory
		}
		w.noted = dir
	}
	if dir != "" {
		p.At = e.Patience.Now().UTC()
		text, _ := json.Marshal(p) // cannot fail
		w.save(dir, append(text, '\n'), p.At, p.Left)
	}
}
