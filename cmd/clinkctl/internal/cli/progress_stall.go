package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// monitoringDir, in a job's state directory, holds what status needs and no run records.
const monitoringDir = "monitoring"

// watchStalls warns about stalls of the work done with the returned context, until stop is called.
// It does not share the progress reporter's goroutine, which a stalled state store would block.
func watchStalls(ctx context.Context, e *pipeline.Engine) (_ context.Context, _ *stall.Monitor, stop func()) {
	ctx, monitor := stall.New(ctx, e.Log, e.Patience.Now)
	stall.Wait(ctx, "access the state in", e.Home) // whenever nothing else is named
	var last pipeline.Share
	return ctx, monitor, every(watchPeriod, func() {
		if now := e.Progress.Snapshot().Share; now != last {
			last = now
			monitor.Advance()
		}
		monitor.Check()
	})
}

// stuck reports whether the process fails the health check: it is stalled and past max_run.
func (p *progressFile) stuck() bool { return p.Stall != nil && p.Stall.Overdue }

// noteStall saves a stall for status --check while there is no run directory to save it in, and
// clears it afterwards. The job's processes share the file, so only stalls that fail the check are
// saved. The caller holds w.mu.
func (w *progressReporter) noteStall(r *stall.Report) {
	e := w.engine
	p := progressFile{Host: e.Process.Host, Process: e.Process.PID, Stall: r}
	dir := w.noted
	if p.Left = w.dir != "" || !p.stuck(); p.Left {
		w.noted = ""
	} else {
		p.Job = w.monitor.Job()
		dir = path.Join(e.State, p.Job, monitoringDir)
		if _, remote := e.FS.(replacer); !remote && dir != w.noted {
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

// stallsOutsideRuns reports what noteStall has saved for the named jobs, or for all jobs.
func stallsOutsideRuns(e *pipeline.Engine, names []string) (problems []problem, err error) {
	jobs, err := e.Jobs()
	for _, job := range jobs {
		if len(names) > 0 && !slices.Contains(names, job) {
			continue
		}
		if p := readProgress(e.FS, path.Join(e.State, job, monitoringDir)); p.live(e) && p.stuck() {
			problems = append(problems, stallProblem(job, p))
		}
	}
	return problems, err
}

func stallProblem(name string, p *progressFile) problem {
	text := fmt.Sprintf("%s: past max_run and stalled for %s, waiting to %s; remove the cause, or stop process %d on %s and repeat its command",
		name, ageText(p.At.Sub(p.Stall.Since)), p.Stall.WaitingTo, p.Process, p.Host)
	return problem{code: pipeline.Incomplete, text: screen{}.sanitize(text)}
}
