package ui

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// ActivityDisplay shows the progress of a command that has no run, such as verify.
type ActivityDisplay struct {
	Terminal *Terminal
	Log      *slog.Logger
	Now      func() time.Time
}

// Show displays activity periodically until ctx ends. The caller clears the terminal's live area.
func (d ActivityDisplay) Show(ctx context.Context, kind ProgressKind, activity *history.Activity) {
	kind, period := kind.resolve(d.Terminal), RefreshPeriod
	if kind == ProgressLines {
		period = LinePeriod
	}
	for retry.Sleep(ctx, period) == nil {
		d.showOnce(kind, activity)
	}
}

func (d ActivityDisplay) showOnce(kind ProgressKind, activity *history.Activity) {
	step, done, total := activity.Snapshot()
	text := step
	if total > 0 {
		text = fmt.Sprintf("%d%% of %sB: %s", min(100, 100*done/total), FormatSI(total), step)
	}
	switch kind {
	case ProgressBar:
		s, _ := d.Terminal.Screen()
		s.ASCII = true // so that a byte is a column
		text = s.Sanitize(text)
		d.Terminal.Draw([]string{text[:min(len(text), max(s.Width-1, 0))]})
	case ProgressLines:
		d.Log.Info(text)
	case ProgressJSON:
		_ = json.NewEncoder(d.Terminal).Encode(map[string]any{"at": d.Now().UTC().Format(time.RFC3339), "step": step, "bytes": done, "total": total}) // display only
	}
}
