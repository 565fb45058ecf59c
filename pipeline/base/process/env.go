// Package process holds what one command shares with every part of the coordinator.
package process

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Env is a command's connectors, clock, log and limits. pipeline.Engine documents the fields.
type Env struct {
	Catalog   Catalog
	Retry     publish.RetryPolicy
	Random    io.Reader
	Log       *slog.Logger
	Stop      <-chan struct{}
	Interrupt <-chan struct{}
	Workers   int
	Wait      time.Duration
	Process   Identity
	Progress  *outcome.Progress
	Flags     shell.Words
	Given     *advice.Job
	Getenv    func(string) string
	AllowEnv  func(name string) error
	AllowKeys func(references []string) error
}

// LockPoll is the interval between attempts to take a lock.
const LockPoll = 100 * time.Millisecond

// Catalog provides the connectors and formats that a binary includes.
type Catalog interface {
	// Backend finds the backend of a destination.
	Backend(to string) (stage.Backend, error)
	// Format returns a format configured with options.
	Format(name string, options map[string]any) (format.Format, error)
	// Sources opens sources.
	Sources() source.Opener
}

// Identity identifies this process in journals.
type Identity struct {
	Host     string
	PID      int
	Versions runstate.Versions
}

// Stopped reports whether a graceful shutdown has been requested.
func (env *Env) Stopped() bool {
	select {
	case <-env.Stop:
		return true
	default:
		return false
	}
}

// Warn logs warnings and notices.
func (env *Env) Warn(messages ...message.Message) {
	for _, m := range messages {
		m.Log(env.Log)
	}
}

// WaitFor sleeps before another attempt at a lock. It returns false on timeout or shutdown.
func (env *Env) WaitFor(ctx context.Context, start time.Time, most, pause time.Duration) bool {
	if env.Stopped() || env.Retry.Now().Sub(start) >= most {
		return false
	}
	yield.BeforeWait(ctx)
	defer stall.Wait(ctx, "take a lock from", "another clinkctl process")()
	return env.Retry.Sleep(ctx, pause) == nil
}
