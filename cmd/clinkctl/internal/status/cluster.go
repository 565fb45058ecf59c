package status

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"path"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// clusterStatus is what a coordinator shows to its clients, through the state. It is advisory.
type clusterStatus struct {
	Runs     []string         `json:"runs"` // directories; the last is the current one
	Progress outcome.Snapshot `json:"progress"`
	Warnings [][]string       `json:"warnings"`       // each a message, then keys and values
	Alive    time.Time        `json:"alive,omitzero"` // the last minute in which there was a coordinator
}

const maxRelayedWarnings = 100

func statusPath(e *pipeline.Engine, submission runstate.Token) string {
	return path.Join(e.Node().SubmissionDir(submission), "status")
}

func readClusterStatus(e *pipeline.Engine, submission runstate.Token) (s clusterStatus, ok bool) {
	text, err := vfs.ReadFile(e.FS, statusPath(e, submission))
	ok = err == nil && json.Unmarshal(text, &s) == nil
	return s, ok
}

// statusRelay is a log handler that also collects warnings for clients.
type statusRelay struct {
	slog.Handler
	mu     sync.Mutex
	status clusterStatus
}

// Handle implements slog.Handler.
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

// Publish stores a coordinator's progress for clients and for status, until stop is called. That
// includes stalls of the work done with the returned context.
func Publish(ctx context.Context, e *pipeline.Engine, submission runstate.Token) (_ context.Context, stop func()) {
	relay := &statusRelay{Handler: e.Log.Handler()}
	relay.status, _ = readClusterStatus(e, submission) // of an earlier coordinator
	e.Log = slog.New(relay)
	ctx, monitor, unwatch := ui.WatchStalls(ctx, e)
	watch := ui.StartProgress(e, ui.NewTerminal(io.Discard, nil), ui.ProgressNone, monitor)
	e.OnRecord = func(s *runstate.State, r runstate.Record) {
		monitor.Advance()
		watch.Record(s, r)
	}
	e.OnLeft = func(r outcome.Result) { watch.EndRun(r.WithoutValues()) }
	e.OnRun = func(dir string) {
		watch.StartRun(dir)
		relay.mu.Lock()
		defer relay.mu.Unlock()
		relay.status.Runs = append(relay.status.Runs, dir)
	}
	var saved []byte
	save := func() {
		progress := watch.Snapshot()
		relay.mu.Lock()
		relay.status.Progress, relay.status.Alive = progress, e.Patience.Now().Truncate(time.Minute)
		text, _ := json.Marshal(relay.status) // cannot fail
		relay.mu.Unlock()
		if !bytes.Equal(text, saved) && e.FS.(ui.ObjectStore).Replace(statusPath(e, submission), text) == nil {
			saved = text
		}
	}
	stopSaving := ui.OnRefresh(save)
	return ctx, func() {
		unwatch()
		stopSaving()
		save()
		watch.Close()
	}
}
