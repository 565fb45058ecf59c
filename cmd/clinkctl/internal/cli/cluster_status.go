package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// clusterStatus is what a coordinator shows to its clients, through the state. It is advisory.
type clusterStatus struct {
	Runs     []string          `json:"runs"` // directories; the last is the current one
	Progress pipeline.Snapshot `json:"progress"`
	Warnings [][]string        `json:"warnings"` // each a message, then keys and values
}

const maxRelayedWarnings = 100

func statusPath(e *pipeline.Engine, submission runstate.Token) string {
	return path.Join(e.SubmissionDir(submission), "status")
}

func readClusterStatus(e *pipeline.Engine, submission runstate.Token) (s clusterStatus, ok bool) {
	text, err := vfs.ReadFile(e.FS, statusPath(e, submission))
	ok = err == nil && json.Unmarshal(text, &s) == nil
	return s, ok
}

// every calls f periodically until stop is called.
func every(period time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for retry.Sleep(ctx, period) == nil {
			f()
		}
	})
	return func() {
		cancel()
		loop.Wait()
	}
}

// statusRelay is a log handler that also collects warnings for clients.
type statusRelay struct {
	slog.Handler
	mu     sync.Mutex
	status clusterStatus
}

func (s *statusRelay) Handle(ctx context.Context, r slog.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Level >= slog.LevelWarn && len(s.status.Warnings) < maxRelayedWarnings {
		warning := []string{r.Message}
		for attr := range r.Attrs {
			warning = append(warning, attr.Key, attr.Value.String())
		}
		s.status.Warnings = append(s.status.Warnings, warning)
	}
	return s.Handler.Handle(ctx, r)
}

// publishStatus stores a coordinator's progress for clients and for status, until stop is called.
func (a *app) publishStatus(e *pipeline.Engine, submission runstate.Token) (stop func()) {
	relay := &statusRelay{Handler: e.Log.Handler()}
	relay.status, _ = readClusterStatus(e, submission) // of an earlier coordinator
	watch := a.startProgress(e, progressNone, nil)
	e.Log, e.OnRecord = slog.New(relay), watch.record
	e.OnLeft = func(r pipeline.Result) { watch.endRun(r.WithoutValues()) }
	e.OnRun = func(dir string) {
		watch.startRun(dir)
		relay.mu.Lock()
		defer relay.mu.Unlock()
		relay.status.Runs = append(relay.status.Runs, dir)
	}
	var saved []byte
	save := func() {
		progress := watch.snapshot()
		relay.mu.Lock()
		relay.status.Progress = progress
		text, _ := json.Marshal(relay.status) // cannot fail
		relay.mu.Unlock()
		if !bytes.Equal(text, saved) && e.FS.(replacer).Replace(statusPath(e, submission), text) == nil {
			saved = text
		}
	}
	stopSaving := every(watchPeriod, save)
	return func() {
		stopSaving()
		save()
		watch.close()
	}
}

// follower shows a coordinator's progress, warnings and events in a client.
type follower struct {
	*app
	engine     *pipeline.Engine
	submission runstate.Token
	watch      *progressReporter
	runs       []string
	warned     map[string]bool
	replayed   map[string]*journalCursor // by run directory
}

// journalCursor is the part of a journal whose events have been written.
type journalCursor struct {
	state   *runstate.State
	records int
}

// follow follows a submission until stop is called with its result.
func (a *app) follow(e *pipeline.Engine, submission runstate.Token, kind progressKind) (stop func(pipeline.Result)) {
	f := &follower{app: a, engine: e, submission: submission, watch: a.startProgress(e, kind, nil),
		warned: map[string]bool{}, replayed: map[string]*journalCursor{}}
	f.watch.mirror = true
	stopPolling := every(watchPeriod, f.poll)
	return func(r pipeline.Result) {
		stopPolling()
		f.poll()
		f.watch.endRun(r)
		f.watch.close()
	}
}

func (f *follower) poll() {
	status, ok := readClusterStatus(f.engine, f.submission)
	if !ok {
		return
	}
	f.engine.Progress.Mirror(status.Progress)
	if len(status.Runs) > 0 && !slices.Equal(status.Runs, f.runs) {
		f.runs = status.Runs
		f.watch.mirrorRun(f.runs[len(f.runs)-1])
	}
	for _, warning := range status.Warnings {
		if id := fmt.Sprint(warning); len(warning) > 0 && !f.warned[id] {
			f.warned[id] = true
			var args []any
			for _, arg := range warning[1:] {
				args = append(args, arg)
			}
			f.log.Warn(warning[0], args...)
		}
	}
	if f.events != nil {
		for _, dir := range f.runs {
			f.writeEvents(dir)
		}
	}
}

func (f *follower) writeEvents(dir string) {
	c := f.replayed[dir]
	if c == nil {
		c = &journalCursor{state: runstate.NewState()}
		f.replayed[dir] = c
	}
	if c.state.Ended != nil {
		return
	}
	view, err := runstate.Read(f.engine.FS, dir, runstate.Format)
	if err != nil {
		return // the next poll tries again
	}
	for ; c.records < len(view.Records) && c.state.Apply(view.Records[c.records]) == nil; c.records++ {
		f.events.record(c.state, view.Records[c.records])
	}
}
