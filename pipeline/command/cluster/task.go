package cluster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/remote"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A remote task stages some ranges of a run. It never journals, publishes or sweeps. Its files are
// in <job>/<run>/tasks/<subtask>/:
//
//	task      written by the coordinator; creating it allocates the subtask number
//	claim     written by the only execution that may use the number
//	unit-<n>  a prepared checkpoint, for the coordinator to journal
//	progress  advisory
//	result    how the execution ended
//
// The coordinator gives what a lost task has left undone to a new number, and never reads the old
// task's later units.
const TasksDir = "tasks"

// TaskRef identifies a remote task in the shared state.
type TaskRef struct {
	Job     string         `json:"job"`
	Run     runstate.Token `json:"run"`
	Subtask int            `json:"subtask"`
}

// errTaskTaken is the error of RunTask for a task that another execution has claimed.
var errTaskTaken = errors.New("has already been started")

// taskFile returns the path of one of the files that are listed at TasksDir.
func (node *Node) taskFile(ref TaskRef, name string) string {
	return path.Join(node.Store.Dir, ref.Job, string(ref.Run), TasksDir, strconv.Itoa(ref.Subtask), name)
}

func unitFile(checkpoint int) string { return "unit-" + strconv.Itoa(checkpoint) }

// taskSpec is the content of a task file. Its size does not depend on the size of the run.
type taskSpec struct {
	Submission runstate.Token    `json:"submission"`
	Lease      int               `json:"lease"` // the coordinator's lease; the task is obsolete once that ends
	Attempt    int               `json:"attempt"`
	Key        string            `json:"key,omitempty"`
	Plan       json.RawMessage   `json:"plan"`
	Sinks      []runstate.SinkID `json:"sinks"`
	Head       []byte            `json:"head"`
	Rejected   int64             `json:"rejected,omitempty"` // the records that the run has rejected so far
	Ranges     []runstate.Range  `json:"ranges"`
	Splits     []runstate.Split  `json:"splits"`           // from the first range's split to the last range's
	Source     json.RawMessage   `json:"source"`           // the fingerprint of Splits
	Probes     map[int]string    `json:"probes,omitempty"` // the coordinator's probe results, by sink index

	Snapshot json.RawMessage `json:"snapshot,omitempty"` // a split for remote.Importer, instead of Source
	Scan     *remote.Scan    `json:"scan,omitempty"`     // scan source files instead of staging
	Check    bool            `json:"check,omitempty"`    // test access instead of staging; see AskWorker
}

// taskResult is the content of a result file. It carries a task's error to the coordinator, with
// the details that determine the exit code.
type taskResult struct {
	Warnings []message.Message `json:"warnings,omitempty"`
	Error    string            `json:"error,omitempty"`
	Data     *format.DataError `json:"data,omitempty"`
	Value    []byte            `json:"value,omitempty"`  // Data.Value, which need not be UTF-8
	Causes   []string          `json:"causes,omitempty"` // keys of permanentErrors, and entries with declarationPrefix

	SplitRead bool            `json:"split_read,omitempty"` // the units cover all of taskSpec.Snapshot
	Scanned   json.RawMessage `json:"scanned,omitempty"`    // the result of taskSpec.Scan
}

// permanentErrors are the errors, besides bad data, that another worker would meet too.
var permanentErrors = map[string]error{
	"changed":       source.ErrChanged,
	"unpublishable": stage.ErrUnpublishable,
	"refused":       stage.ErrRefused,
	"busy":          stage.ErrBusy,
}

// declarationPrefix starts an entry of taskResult.Causes that holds a declaration from the advice of Data.
const declarationPrefix = "declare:"

// setError stores an error in a form that survives JSON. The method err restores it.
func (r *taskResult) setError(err error) {
	r.Error = err.Error()
	if errors.As(err, &r.Data) {
		r.Value = []byte(r.Data.Value)
		for _, declaration := range r.Data.Advice.Declarations() {
			r.Causes = append(r.Causes, declarationPrefix+declaration)
		}
	}

	for name, cause := range permanentErrors {
		if errors.Is(err, cause) {
			r.Causes = append(r.Causes, name)
		}
	}
}

// permanent reports whether the task has failed in a way that a retry cannot fix.
func (r taskResult) permanent() bool { return r.Data != nil || len(r.Causes) > 0 }

// err rebuilds the error that setError has stored. It returns nil if there is none.
func (r taskResult) err() error {
	switch {
	case r.Data != nil:
		r.Data.Value = string(r.Value)
		r.Data.Advice = advice.Plain(r.Data.Advice.String()).Declaring(r.declarations()...)
		r.Data.Summary = outcome.InvalidData // the worker's summary is not stored
		return r.Data
	case r.Error != "":
		return &taskError{r.Error, r.Causes}
	}
	return nil
}

// declarations returns those that setError has stored.
func (r taskResult) declarations() (found []string) {
	for _, entry := range r.Causes {
		if declaration, ok := strings.CutPrefix(entry, declarationPrefix); ok {
			found = append(found, declaration)
		}
	}
	return found
}

// taskError is a worker's error as the coordinator sees it.
type taskError struct {
	text   string
	causes []string // keys of permanentErrors
}

func (e *taskError) Error() string { return e.text }

// Is reports whether target is one of the permanentErrors that the worker's error matched.
func (e *taskError) Is(target error) bool {
	return slices.ContainsFunc(e.causes, func(name string) bool { return permanentErrors[name] == target })
}

// RunTask executes a task of Coordination.Dispatch, at most once. When Stop closes, it ends after
// the current checkpoint. Staging errors go to the coordinator through the state, so the returned
// error never quotes a row. It is ErrDeclined if another worker might succeed.
func (node *Node) RunTask(ctx context.Context, ref TaskRef) error {
	state, err := node.clusterState()
	if err != nil {
		return err
	}

	var spec taskSpec
	if err := node.getJSON(node.taskFile(ref, "task"), &spec); err != nil {
		return fmt.Errorf("worker %s: %w", node.Process.Host, err)
	}

	// The scheduler may deliver a task more than once. Only the execution that creates the claim
	// runs it.
	claim := fmt.Sprintf("%s %d %s", node.Process.Host, node.Process.PID, rand.Text())
	err = node.putJSON(node.taskFile(ref, "claim"), claim)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("task %d of run %s %w", ref.Subtask, ref.Run, errTaskTaken)
	}
	if err != nil {
		return err
	}

	// Checks and scans belong to no run, so they have no lease to watch and no progress.
	var result taskResult
	if spec.Check || spec.Scan != nil {
		if spec.Check {
			err = node.checkTask(ctx, spec)
		} else {
			result.Scanned, err = node.scanTask(ctx, spec)
		}
		if err != nil {
			result = taskResult{Error: outcome.WithoutValues(err)}
		}
		return node.endTask(ref, result, err)
	}

	// Each poll publishes the progress, and stops the task if its coordinator has lost the lease.
	stopPolling := node.stopWhen(func() bool {
		if progress := node.Progress.Snapshot().Share; progress != (outcome.Share{}) {
			text, _ := json.Marshal(progress)                       // cannot fail
			_ = state.Replace(node.taskFile(ref, "progress"), text) // advisory
		}
		lease, err := state.Lease(path.Join(node.Store.Dir, ref.Job, string(ref.Run)))
		return err == nil && lease != spec.Lease
	})
	defer stopPolling()

	var mu sync.Mutex
	err = node.stageTask(ctx, ref, spec, func(warnings ...message.Message) {
		mu.Lock()
		defer mu.Unlock()
		result.Warnings = append(result.Warnings, warnings...)
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}

	// Being stopped is not a failure: the coordinator gives the remaining work to a new task.
	stopped := errors.Is(err, publish.ErrStopped)
	if spec.Snapshot != nil {
		result.SplitRead = err == nil
		stopped = node.Stopped() // stopping interrupts the query, so err need not be ErrStopped
	}
	if err != nil && !stopped {
		result.setError(fmt.Errorf("worker %s: %w", node.Process.Host, err))
	}

	return node.endTask(ref, result, err)
}

// endTask stores the result of a task. failure is the task's error, or nil. endTask returns
// ErrDeclined if a worker with other settings or credentials might not have failed.
func (node *Node) endTask(ref TaskRef, result taskResult, failure error) error {
	if err := node.putJSON(node.taskFile(ref, "result"), result); err != nil {
		return err
	}

	if cause.OfProcess(failure) {
		return node.decline(failure)
	}
	return nil
}

// stageTask opens the source and the sinks, stages the task's ranges, and stores a unit file for
// each checkpoint. warn may be called concurrently.
func (node *Node) stageTask(ctx context.Context, ref TaskRef, spec taskSpec, warn func(...message.Message)) (err error) {
	if node.Stopped() || len(spec.Ranges) == 0 {
		return publish.ErrStopped
	}

	cfg := task.Config{
		Splits:   spec.Splits,
		Run:      ref.Run,
		Attempt:  spec.Attempt,
		Rejected: spec.Rejected,
		Workers:  node.Workers,
		Stop:     node.Stop,
		Now:      node.Retry.Now,
		Warn:     warn,
		Progress: func(_ int, bytes, rows int64) { node.Progress.Read(0, bytes, rows) },
	}

	if cfg.Plan, err = decodeSharedPlan(spec.Plan); err != nil {
		return err
	}
	cfg.Plan, err = node.WithEnv(cfg.Plan)
	if err != nil {
		return err
	}
	cfg.Plan.Vars = cfg.Plan.RunVars(spec.Key, ref.Run)

	// The task's plan has no URLs of databases or brokers. Loading the submission finds them, and
	// gives the destinations' credentials to node.Sinks.
	_, hasRecordSink := cfg.Plan.Records()
	if hasRecordSink || spec.Snapshot != nil {
		s, err := node.loadSubmission(spec.Submission)
		if err != nil {
			return err
		}
		cfg.Plan.Source.URL, cfg.Plan.Source.URLEnv = s.Plan.Source.URL, s.Plan.Source.URLEnv
	}

	if spec.Snapshot != nil {
		cfg.Source, err = node.importSplit(ctx, cfg.Plan, spec.Snapshot)
	} else { // the coordinator has already reported the source's warnings
		cfg.Source, err = node.Catalog.Sources().Reopen(ctx, cfg.Plan, spec.Source, spec.Splits, nil)
	}
	if err != nil {
		return err
	}
	defer source.Close(cfg.Source)

	var opened []*features.Sink
	defer func() { err = errors.Join(err, sinks.CloseAll(opened)) }()
	for i, id := range spec.Sinks {
		sink, err := node.Sinks.Reopen(ctx, cfg.Plan.Sinks[i].Place().Of(ref.Run), id)
		if err != nil {
			return fmt.Errorf("destination %s: %w", id.To, err)
		}
		if s := sink.ProbeSharer; s != nil {
			s.UseProbeResult(spec.Probes[i])
		}
		opened = append(opened, sink)
	}
	if cfg.Sinks, err = node.Sinks.WithStagers(cfg.Plan, ref.Run, opened, spec.Head); err != nil {
		return err
	}

	// The task's source has only the task's splits, numbered from 0. Shift the split numbers down
	// for reading, and back up in the units for the coordinator.
	first := spec.Ranges[0].Split
	cfg.Emit = func(u runstate.Unit) error {
		u.Ranges = streams.ShiftSplits(u.Ranges, first)
		defer node.Progress.Prepared()
		return node.putJSON(node.taskFile(ref, unitFile(u.Checkpoint)), u)
	}
	aggregates := runstore.AggregateFiles{FS: node.Store.FS, Dir: path.Join(node.Store.Dir, ref.Job, string(ref.Run))}
	cfg.Aggregated = func(u runstate.Unit, partials transform.Partials) error {
		return run.SaveAggregates(aggregates, cfg.Plan, u, partials)
	}
	assignment := task.Assignment{Subtask: ref.Subtask, Checkpoint: 1, Ranges: streams.ShiftSplits(spec.Ranges, -first)}
	return task.Run(ctx, cfg, []task.Assignment{assignment})
}
