// Package pipeline connects the coordinator's services, which are in its subdirectories and do not
// know it. ARCHITECTURE.md describes them.
package pipeline

import (
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/command/cluster"
	"github.com/clinkctl/clinkctl/pipeline/command/repair"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Engine runs jobs against one state directory. Its fields must not change after first use.
type Engine struct {
	FS        vfs.FS
	State     string // state directory, absolute
	Home      string // the state location as shown in messages
	Catalog   process.Catalog
	Patience  publish.RetryPolicy
	Random    io.Reader // must be cryptographic in production, so that run IDs never repeat
	Log       *slog.Logger
	Stop      <-chan struct{} // closed to request a graceful shutdown
	Interrupt <-chan struct{} // optional; closed before Stop if a user asks for that, as with Ctrl-C
	Workers   int             // encoding goroutines shared by the subtasks; never affects the output
	Wait      time.Duration   // how long to wait for a run that another process owns
	Process   process.Identity
	Progress  *outcome.Progress
	OnRun     func(dir string)                       // optional; called when work on a run starts
	OnLeft    func(outcome.Result)                   // optional; called when it ends, before the lock is released
	OnRecord  func(*runstate.State, runstate.Record) // optional; called after each journal record
	Given     *advice.Job                            // optional; the job, as suggested commands repeat it
	Flags     shell.Words                            // flags to repeat in suggested commands, such as --state /x
	Getenv    func(string) string                    // optional; resolves env: references and getenv in journaled plans
	AllowEnv  func(name string) error                // optional; an error forbids getenv to read the variable
	AllowKeys func(references []string) error        // likewise, for the env:NAME and file:/path of OpenPGP keys
	Spool     string                                 // local directory for spool files; required if the state is not local

	connections sync.Map // stage.Place with its password, by plan.Sink.To
	ended       sync.Map // cache of ended runs: directory to Entry
}

// Exporter returns the services for one operation. They share only the engine's caches, so a
// cluster's coordinator can reconfigure its own.
func (e *Engine) Exporter() *export.Exporter {
	env := &process.Env{Catalog: e.Catalog, Retry: e.Patience, Random: e.Random, Log: e.Log, Stop: e.Stop, Interrupt: e.Interrupt,
		Workers: e.Workers, Wait: e.Wait, Process: e.Process, Progress: e.Progress, Flags: e.Flags, Given: e.Given,
		Getenv: e.Getenv, AllowEnv: e.AllowEnv, AllowKeys: e.AllowKeys}
	store := &runstore.Store{Env: env, FS: e.FS, Dir: e.State, Home: e.Home, OnRecord: e.OnRecord, Ended: &e.ended}
	opener := &sinks.Opener{Env: env, Store: store, Spool: e.Spool, Connections: &e.connections}
	scanner := &history.Scanner{Env: env, Store: store, Sinks: opener}
	resolver := &schema.Resolver{Scanner: scanner}
	store.SchemaRole = resolver.Role
	runner := &run.Runner{Scanner: scanner, Executor: run.Local{}, OnRun: e.OnRun, OnLeft: e.OnLeft}
	return &export.Exporter{Scanner: scanner, Schema: resolver, Runner: runner}
}

// Command returns a clinkctl command to suggest, with the flags that select the state.
func (e *Engine) Command(format string, args ...any) shell.Words {
	return e.Exporter().Command(format, args...)
}

// Store returns the state.
func (e *Engine) Store() *runstore.Store { return e.Exporter().Store }

// Sinks returns the service that opens destinations.
func (e *Engine) Sinks() *sinks.Opener { return e.Exporter().Sinks }

// Scanner returns the reader of the destinations' records. It works without a state.
func (e *Engine) Scanner() *history.Scanner { return e.Exporter().Scanner }

// Attempts returns the record of failed attempts and findings.
func (e *Engine) Attempts() attempts.Log { return attempts.Log{Store: e.Store()} }

// Node returns this process as a member of a cluster. It needs an engine of its own to run a task.
func (e *Engine) Node() *cluster.Node {
	return &cluster.Node{Exporter: e.Exporter(), OnStopReplaced: func(stop <-chan struct{}) { e.Stop = stop }}
}

// Operator returns the service that resumes, abandons and resolves runs.
func (e *Engine) Operator() *repair.Operator {
	node := e.Node()
	return &repair.Operator{Exporter: node.Exporter, StopWorkflow: node.StopCoordinator}
}
