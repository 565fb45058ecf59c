package pipeline_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// messageHandler passes each logged message to visit.
type messageHandler struct {
	slog.Handler
	visit func(message.Message)
}

func (messageHandler) Enabled(context.Context, slog.Level) bool { return true }

func (h messageHandler) Handle(ctx context.Context, _ slog.Record) error {
	if m, ok := message.Logged(ctx); ok {
		h.visit(m)
	}
	return nil
}

// A script that reacts to changed_source must not be told so when a run is finished instead of abandoned.
func TestLateAbandonHasCodeOfRecovery(t *testing.T) {
	// Stop just before the decision is journaled, when the run already has its commit record.
	w, p := small(t, *seed)
	var committed *world
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if op.Name == vfs.OpWrite && strings.Contains(op.Path, "journal") && len(w.journals(state)) > 0 {
			if at := w.fork(); at.view(t).State.Decision == runstate.Undecided {
				committed = at
			}
		}
		return vfs.Fault{}
	})
	w.run(t, p, "k", outcome.Done)

	var codes []message.Code
	e, _ := committed.process()
	e.Log = slog.New(messageHandler{slog.DiscardHandler, func(m message.Message) {
		if strings.Contains(m.String(), "finished instead of abandoned") {
			codes = append(codes, m.Code)
		}
	}})
	e.Abandon(t.Context(), committed.view(t).State.Begun.Run, "a test")

	if !slices.Equal(codes, []message.Code{"recovering"}) {
		t.Errorf("the warning has the codes %q, want recovering", codes)
	}
}
